/** An attempt of a handler whose calls a running release shares between two deployments. */
import type { AttemptEvent, DeploymentId, InvocationId } from "#core/model/index";
import type { Release } from "#runtime/schema/release";
import { type Placement, placeOf, type Split } from "#runtime/schema/split";
import type { AttemptInput } from "./invoker-contract.ts";
import type { AttemptResult } from "./invoker-observer.ts";

export interface TrialFacts extends Placement {
  readonly release: Release;
  /** Such as `Cart/add`. */
  readonly handler: string;
  /** The first attempt of its invocation. */
  readonly isFirst: boolean;
  /** An attempt before it has failed, and the invocation has not suspended since. */
  readonly isRetry: boolean;
}

/** Follows one attempt. Its methods are cheap and do not throw. */
export interface Trial {
  /** The side with fewer calls waits for a connection more often, which is not its fault. */
  timeFromNow(): void;
  note(events: readonly AttemptEvent[]): void;
  end(result: AttemptResult | "abandoned"): void;
}

export interface Trials {
  begin(facts: TrialFacts): Trial | undefined;
}

/** What a release needs of `ActiveInvocation`. */
interface TrialInvocation {
  readonly invocationId: InvocationId;
  readonly attemptCount: number;
  readonly lastDeploymentId: DeploymentId | undefined;
  readonly lastFailure: unknown;
  trial: Trial | undefined;
}

/** Returns the side that takes the attempt unless it is pinned, and begins its trial. */
export function joinRelease(
  active: TrialInvocation,
  { target, runningAtMs = 0, pinnedDeploymentId, entries }: AttemptInput,
  split: Split,
  trials: Trials | undefined,
): DeploymentId {
  const { release, oldId } = split;
  const placement = placeOf(split, active.invocationId, target, runningAtMs);
  // This node may have made the first attempt before it heard of a change of the share.
  const { lastDeploymentId: lastId } = active;
  const sideId =
    lastId === oldId || lastId === release.deploymentId ? lastId : placement.deploymentId;
  // Only calls that the draw has placed are a fair sample.
  if (placement.step < 0 || (pinnedDeploymentId ?? sideId) !== placement.deploymentId)
    return sideId;
  active.trial = trials?.begin({
    ...placement,
    release,
    handler: `${target.service}/${target.handler}`,
    isFirst: active.attemptCount === 1 && entries.length === 1,
    isRetry: active.lastFailure !== undefined,
  });
  return sideId;
}
