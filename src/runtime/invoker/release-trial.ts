/** An attempt of a handler whose calls a running release shares between two deployments. */
import {
  type AttemptEvent,
  COMMAND_TYPES,
  type DeploymentId,
  decodeOutput,
  type InvocationId,
  type InvocationResult,
  isExclusive,
  type ReleaseBlocker,
  type ReleaseSide,
  SINGLETON_MODES,
} from "#core/model/index";
import type { SchemaView } from "#runtime/schema/index";
import { type Release, releaseNameOf } from "#runtime/schema/release";
import { type Placement, placeOf, placeOn, type Split } from "#runtime/schema/split";
import type { AttemptInput } from "./invoker-contract.ts";
import type { AfterFailure, AttemptResult } from "./invoker-observer.ts";

/** A node hears of a release within this time, or it is cut off and leads no partition. */
const REGISTRY_LAG_MS = 60_000;

export interface TrialFacts extends Placement {
  readonly release: Release;
  /** Such as `Cart/add`. */
  readonly handler: string;
  /** The first attempt of its invocation. */
  readonly isFirst: boolean;
  /** An attempt before it has failed, and the invocation has not suspended since. */
  readonly isRetry: boolean;
  /** The result that an earlier attempt has recorded. */
  readonly output?: InvocationResult | undefined;
  /** Of a batch: how many items of its result each call gets. */
  readonly parts?: readonly number[] | undefined;
  /** The invocation itself, or a caller that waits for it. */
  readonly blocker?: ReleaseBlocker | undefined;
}

export interface TrialFailure {
  readonly next: AfterFailure;
  /** When the first of the attempts began that have failed in a row. */
  readonly sinceMs: number;
}

/** Follows one attempt. Its methods are cheap and do not throw. */
export interface Trial {
  /** The side with fewer calls waits for a connection more often, which is not its fault. */
  timeFromNow(): void;
  note(events: readonly AttemptEvent[]): void;
  /** @param failure is there if the attempt has failed */
  end(result: AttemptResult | "abandoned", failure?: TrialFailure): void;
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

export interface Joined {
  /** It takes the attempt unless that is pinned. */
  readonly deploymentId: DeploymentId;
  /** For the calls that the attempt makes; undefined if the release does not count it. */
  readonly side?: ReleaseSide;
}

/** Chooses the side of an attempt, and begins its trial. */
export function joinRelease(
  active: TrialInvocation,
  input: AttemptInput,
  split: Split,
  trials: Trials | undefined,
): Joined {
  const { target, runningAtMs = 0, pinnedDeploymentId, entries } = input;
  const { release, oldId } = split;
  const [name, stored] = [releaseNameOf(release), givenSideOf(input)];
  const given = stored?.release === name ? stored : undefined;
  const placement = given
    ? placeOn(split, given)
    : placeOf(split, active.invocationId, target, runningAtMs);
  const { step, group } = placement;
  // This node may have made the first attempt before it heard of a change of the share.
  const { lastDeploymentId: lastId } = active;
  const deploymentId =
    lastId === oldId || lastId === release.deploymentId ? lastId : placement.deploymentId;
  // Only calls that the draw has placed are a fair sample.
  if (step < 0 || (pinnedDeploymentId ?? deploymentId) !== placement.deploymentId)
    return { deploymentId };
  const handler = `${target.service}/${target.handler}`;
  const blocks = blockedBy(input);
  const blocker = blocks === undefined ? given?.blocker : { handler, blocks };
  const output = entries.findLast(({ type }) => type === COMMAND_TYPES.output);
  active.trial = trials?.begin({
    ...placement,
    release,
    handler,
    isFirst: active.attemptCount === 1 && entries.length === 1,
    isRetry: active.lastFailure !== undefined,
    output: output && decodeOutput(output.body),
    parts: input.group?.parts,
    blocker,
  });
  const isNew = placement.deploymentId === release.deploymentId;
  return { deploymentId, side: { release: name, isNew, draw: { step, group }, blocker } };
}

/** Whether the caller's node may have heard of the call's release before this one has. */
export function mayLackRelease(input: AttemptInput, schema: SchemaView, nowMs: number): boolean {
  const side = givenSideOf(input);
  if (side?.isNew !== true || nowMs > input.createdAtMs + REGISTRY_LAG_MS) return false;
  const split = schema.splitOf?.(input.target.service, input.target.handler);
  return split === undefined || releaseNameOf(split.release) !== side.release;
}

function givenSideOf({ invokedBy }: AttemptInput): ReleaseSide | undefined {
  return invokedBy?.kind === "service" ? invokedBy.side : undefined;
}

/** The run of a `replace` singleton holds up no call, since the next one ends it. */
function blockedBy({ group, target }: AttemptInput): ReleaseBlocker["blocks"] | undefined {
  if (group?.mode === "replace") return undefined;
  if (SINGLETON_MODES.some((mode) => mode === group?.mode)) return "singleton";
  return isExclusive(target) ? "key" : undefined;
}
