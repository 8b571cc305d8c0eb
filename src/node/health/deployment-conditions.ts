/** Detects deployments that are unreachable, or whose invocations make no progress. */
import type { ConditionCode, Conditions } from "#core/conditions/condition-table";
import { adviceForAttempt } from "#core/errors/index";
import type {
  AttemptFailure,
  DecryptedContentCaches,
  DeploymentId,
  InvocationId,
} from "#core/model/index";
import type { FinishedAttempt, InvokerObserver } from "#runtime/invoker/index";
import { CrashConditions } from "./crash-conditions.ts";
import { TimeoutConditions } from "./timeout-conditions.ts";

/**
 * Maps the error codes of failures that lie with the deployment, such as being unreachable, to the
 * health condition that each raises.
 */
const CODES: ReadonlyMap<string | undefined, ConditionCode> = new Map([
  ["RT0010", "DEPLOYMENT_UNREACHABLE"],
  ["RT0012", "DEPLOYMENT_REFUSES"],
  ["RT0013", "DEPLOYMENT_REFUSES"],
  ["RT0014", "DEPLOYMENT_REFUSES"],
  ["RT0015", "DEPLOYMENT_REFUSES"],
  ["RT0016", "DEPLOYMENT_REFUSES"],
  ["ID_TOKEN_FAILED", "DEPLOYMENT_AUTH_FAILING"],
]);
/**
 * An invocation "keeps failing" from this attempt on: about 15 minutes with default retry
 * intervals.
 */
const ATTEMPTS_MANY = 20;
/** The condition follows this many such invocations. When they end, another failure raises it. */
const FOLLOWED_MAX = 1_000;
const UNANSWERED_CODES: ReadonlySet<string | undefined> = new Set(["RT0006", "RT0023"]);
const TEXT_LENGTH_MAX = 200;
const UNANSWERED = "it does not answer GET /health";
const REMOVED = "it was removed; pause what has begun there, and resume it on another one. ";

export interface DeploymentObserver extends InvokerObserver {
  /** Called when a probe fails while calls wait for the deployment, and may make no attempts. */
  onAwaited(deployment: DeploymentId): void;
}

/**
 * Wraps an invoker observer: forwards all events to it, and also reports or clears conditions of
 * deployments according to the outcome of attempts.
 */
export function withDeploymentConditions(
  conditions: Conditions,
  observer: InvokerObserver,
  isRegistered: (deployment: DeploymentId) => boolean = () => true,
  caches?: DecryptedContentCaches,
): DeploymentObserver {
  /**
   * Deployments that are unreachable or refuse requests, with their last failure to reach them.
   * While this is empty, a successful attempt has no health condition to clear.
   */
  const unhealthy = new Map<string, string>();
  /** Invocations that keep failing, with their partitions, by deployment. */
  const keepFailing = new Map<string, Map<InvocationId, number>>();
  const refusing = new Set<string>();
  const crashes = new CrashConditions(conditions);
  const timeouts = new TimeoutConditions(conditions);
  // These health conditions quote errors of handlers, which may contain user data. Remove the
  // quotes when the node drops its caches of decrypted data. The next failure adds new details.
  caches?.onDrop(() => {
    for (const deployment of refusing) conditions.report("DEPLOYMENT_REFUSES", { deployment });
    // Further reports without a failure would bring back a condition that has ended.
    refusing.clear();
    for (const deployment of keepFailing.keys()) {
      conditions.report("INVOCATIONS_KEEP_FAILING", { deployment });
    }
  });
  const noteAnswer = (deployment: DeploymentId): void => {
    if (!unhealthy.delete(deployment)) return;
    refusing.delete(deployment);
    conditions.clear("DEPLOYMENT_UNREACHABLE", { deployment });
    conditions.clear("DEPLOYMENT_REFUSES", { deployment });
    conditions.clear("DEPLOYMENT_AUTH_FAILING", { deployment });
  };
  const forget = (invocationId: InvocationId): void => {
    crashes.forget(invocationId);
    timeouts.forget(invocationId);
    for (const [deployment, ids] of keepFailing) {
      if (!ids.delete(invocationId) || ids.size > 0) continue;
      keepFailing.delete(deployment);
      conditions.clear("INVOCATIONS_KEEP_FAILING", { deployment });
    }
  };
  const note = (
    partitionId: number,
    { deploymentId, cause, ...attempt }: FinishedAttempt,
    isCrash: boolean,
  ): void => {
    if (deploymentId === undefined) return;
    const subject = { deployment: deploymentId };
    // A worker that crashes has taken the call, so it was reachable.
    const code = isCrash ? undefined : CODES.get(cause?.documentedCode);
    // An outcome that is not in `CODES`, even a failure, shows that the deployment has responded,
    // unless the node itself could not start the attempt, or a proxy may have sent the 503.
    if (code === undefined && !UNANSWERED_CODES.has(cause?.documentedCode))
      noteAnswer(deploymentId);
    if (cause === undefined) return;
    const removed = isRegistered(deploymentId) ? "" : REMOVED;
    const text = removed + cause.failure.message.slice(0, TEXT_LENGTH_MAX);
    // After a cut, only the next attempt or a probe shows whether the deployment is reachable.
    if (code !== undefined && !attempt.isCutOff) {
      unhealthy.set(deploymentId, code === "DEPLOYMENT_UNREACHABLE" ? text : UNANSWERED);
      if (code === "DEPLOYMENT_REFUSES") refusing.add(deploymentId);
      conditions.report(code, { ...subject, detail: text + remedyOf(cause) });
    }
    if (attempt.attempt >= ATTEMPTS_MANY && attempt.isTransient) {
      const detail = `${attempt.invocationId}, attempt ${attempt.attempt}: ${text}`;
      conditions.report("INVOCATIONS_KEEP_FAILING", { ...subject, detail });
      const known = keepFailing.get(deploymentId) ?? new Map<InvocationId, number>();
      if (known.size < FOLLOWED_MAX) known.set(attempt.invocationId, partitionId);
      keepFailing.set(deploymentId, known);
    }
  };
  return {
    ...observer,
    onAwaited: (deployment) => {
      const detail = unhealthy.get(deployment) ?? UNANSWERED;
      unhealthy.set(deployment, detail);
      conditions.report("DEPLOYMENT_UNREACHABLE", { deployment, detail });
    },
    onLeft: (invocationId) => {
      observer.onLeft?.(invocationId);
      forget(invocationId);
    },
    onPartitionLeft: (partitionId) => {
      observer.onPartitionLeft?.(partitionId);
      crashes.onPartitionLeft(partitionId);
      timeouts.onPartitionLeft(partitionId);
      const all = [...keepFailing.values()].flatMap((ids) => [...ids]);
      for (const [id, each] of all) if (each === partitionId) forget(id);
    },
    onRecovered: (invocationId, deploymentId) => {
      observer.onRecovered?.(invocationId, deploymentId);
      if (deploymentId !== undefined) noteAnswer(deploymentId);
      forget(invocationId);
    },
    onAttemptFinished: (partitionId, attempt) => {
      observer.onAttemptFinished?.(partitionId, attempt);
      if (attempt.cause !== undefined) timeouts.noteFailure(partitionId, attempt);
      const isCrash = attempt.cause !== undefined && crashes.note(partitionId, attempt);
      if (unhealthy.size > 0 || attempt.cause !== undefined) note(partitionId, attempt, isCrash);
    },
  };
}

/** Unlike the other codes, RT0012 has many causes, which the condition's own advice cannot list. */
function remedyOf({ documentedCode: code, failure }: AttemptFailure): string {
  return code === "RT0012" ? `. ${adviceForAttempt(code, failure.message)}` : "";
}
