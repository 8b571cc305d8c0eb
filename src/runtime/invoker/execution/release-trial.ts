/**
 * Assigns an attempt to one of the two deployments of a running gradual release, and tracks its
 * outcome.
 */
import {
  type AttemptEvent,
  type BlockingCaller,
  COMMAND_TYPES,
  type DeploymentId,
  decodeOutput,
  type InvocationId,
  type InvocationResult,
  isExclusive,
  type ReleaseSide,
  SINGLETON_MODES,
} from "#core/model/index";
import type { SchemaView } from "#runtime/schema/index";
import { type Release, releaseNameOf } from "#runtime/schema/release";
import {
  chooseReleaseSide,
  inheritReleaseSide,
  type ReleaseSideAssignment,
  type ReleaseSplit,
} from "#runtime/schema/split";
import type { AttemptInput } from "../invoker-contract.ts";
import type { AttemptResult, FailureAction } from "../invoker-observer.ts";

/**
 * The time within which a node is assumed to learn of a new gradual release. Only a disconnected
 * node, which leads no partition, takes longer.
 */
const REGISTRY_LAG_MS = 60_000;

export interface ReleaseTrialInfo extends ReleaseSideAssignment {
  readonly invocationId: InvocationId;
  readonly release: Release;
  /** The name of service and handler, such as `Cart/add`. */
  readonly handler: string;
  /** True for the first attempt of an invocation. */
  readonly isFirst: boolean;
  /** True if an earlier attempt failed, and the invocation has not suspended since. */
  readonly isRetry: boolean;
  /** The result that an earlier attempt has recorded. */
  readonly output?: InvocationResult | undefined;
  /** For a batch, the number of result items that each call gets. */
  readonly parts?: readonly number[] | undefined;
  /**
   * The invocation whose key lock or singleton stays held while this attempt runs, and so blocks
   * other calls. It is this invocation, or a caller that waits for it.
   */
  readonly blocker?: BlockingCaller | undefined;
}

export interface ReleaseTrialFailure {
  readonly next: FailureAction;
  /** Start time of the first of the consecutive failed attempts. */
  readonly sinceMs: number;
}

/** Tracks one attempt for a gradual release. Its methods are cheap and do not throw. */
export interface ReleaseTrial {
  /**
   * Restarts the attempt's latency measurement once the request has a connection. The deployment
   * with less traffic waits for connections more often, which must not count against it.
   */
  timeFromNow(): void;
  note(events: readonly AttemptEvent[]): void;
  /**
   * Records the attempt's outcome for the gradual release.
   * @param failure set if the attempt has failed
   */
  end(result: AttemptResult | "abandoned", failure?: ReleaseTrialFailure): void;
}

export interface ReleaseTrialTracker {
  begin(info: ReleaseTrialInfo): ReleaseTrial | undefined;
}

/** The fields of `ActiveInvocation` that a gradual release needs. */
interface TrialInvocation {
  readonly invocationId: InvocationId;
  readonly attemptCount: number;
  readonly lastDeploymentId: DeploymentId | undefined;
  readonly lastFailure: unknown;
  trial: ReleaseTrial | undefined;
}

export interface ReleaseAssignment {
  /** The deployment that runs the attempt, unless the invocation is pinned. */
  readonly deploymentId: DeploymentId;
  /**
   * The side of the release (old or new) that the attempt's own calls inherit. Undefined if the
   * release does not count the attempt.
   */
  readonly side?: ReleaseSide;
}

/**
 * Chooses the old or the new deployment of a gradual release for an attempt, and starts tracking
 * the attempt's outcome.
 */
export function assignReleaseSide(
  active: TrialInvocation,
  input: AttemptInput,
  split: ReleaseSplit,
  trials: ReleaseTrialTracker | undefined,
): ReleaseAssignment {
  const { target, runningAtMs = 0, pinnedDeploymentId, entries } = input;
  const { release, oldId } = split;
  const [name, stored] = [releaseNameOf(release), givenSideOf(input)];
  const given = stored?.release === name ? stored : undefined;
  const placement = given
    ? inheritReleaseSide(split, given)
    : chooseReleaseSide(split, active.invocationId, target, runningAtMs);
  const { step, group } = placement;
  // Keep the previous attempt's deployment: this node may have chosen it before it learned of a new
  // traffic percentage.
  const { lastDeploymentId: lastId } = active;
  const deploymentId =
    lastId === oldId || lastId === release.deploymentId ? lastId : placement.deploymentId;
  // Count only attempts that run on the deployment that the traffic split drew for them. Others
  // would bias the comparison.
  if (step < 0 || (pinnedDeploymentId ?? deploymentId) !== placement.deploymentId)
    return { deploymentId };
  const handler = `${target.service}/${target.handler}`;
  const blocks = blockedBy(input);
  const blocker = blocks === undefined ? given?.blocker : { handler, blocks };
  const output =
    input.long?.output ?? entries.findLast(({ type }) => type === COMMAND_TYPES.output);
  active.trial = trials?.begin({
    ...placement,
    invocationId: active.invocationId,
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

/**
 * Whether the call was recently assigned to the new deployment of a gradual release that this
 * node's registry does not have yet.
 */
export function mayBeUnawareOfRelease(
  input: AttemptInput,
  schema: SchemaView,
  nowMs: number,
): boolean {
  const side = givenSideOf(input);
  if (side?.isNew !== true || nowMs > input.createdAtMs + REGISTRY_LAG_MS) return false;
  const split = schema.splitOf?.(input.target.service, input.target.handler);
  return split === undefined || releaseNameOf(split.release) !== side.release;
}

function givenSideOf({ invokedBy }: AttemptInput): ReleaseSide | undefined {
  return invokedBy?.kind === "service" ? invokedBy.side : undefined;
}

/**
 * Returns what a running invocation holds that blocks other calls: a singleton, a key or nothing.
 * A `replace` singleton blocks nothing, since the next call ends it.
 */
function blockedBy({ group, target }: AttemptInput): BlockingCaller["blocks"] | undefined {
  if (group?.mode === "replace") return undefined;
  if (SINGLETON_MODES.some((mode) => mode === group?.mode)) return "singleton";
  return isExclusive(target) ? "key" : undefined;
}
