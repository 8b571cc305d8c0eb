/** The retries of a running invocation, as its partition stores them. */
import type { DeploymentId, InvocationId } from "./ids/id-types.ts";
import type { AttemptFailure } from "./journal/attempt-event.ts";

/** The attempts that an invocation leaves out while its deployment is down for many. */
export interface SkippedAttempts {
  /** They count against the retry policy only for the time in which a node saw the outage. */
  readonly count: number;
  readonly sinceMs: number;
  readonly untilMs: number;
}

/** The attempts in a row that have lost their worker. It ends when the journal grows. */
export interface Suspicion {
  readonly losses: number;
  readonly lostAtMs: number;
  /** The duration of the longest of them, from the second on. */
  readonly lifetimeMs: number;
  /** Only 0.6.0 reads this field and the following ones. All replicas must store the same row. */
  readonly isMute: boolean;
  readonly series: Readonly<Record<"trials" | "crashes" | "minMs" | "maxMs" | "spanMs", number>>;
  readonly trialAtMs: number;
  readonly windowEndMs: number;
}

/**
 * The counts from which any leader continues. They begin anew when the invocation suspends or is
 * paused. Times are milliseconds since the Unix epoch.
 */
export interface StoredRetry {
  readonly attemptCount: number;
  /** The failed attempts that count against the retry policy. */
  readonly budgetUsed: number;
  /** The failed attempts since the journal's last entry. SDKs count the retries of a step by it. */
  readonly failuresSinceEntry: number;
  /** Those of them that ended without the SDK's word while a step ran. */
  readonly lostCount?: number | undefined;
  /** Those of them whose delay the handler has chosen. The libraries bound these. */
  readonly ownFailures?: number | undefined;
  /** True once a missed ping has ended an attempt. Later attempts outlast missed pings. */
  readonly isPatient?: boolean | undefined;
  readonly suspicion?: Suspicion | undefined;
  /** The back-off errors, such as 429, in the current series of failures. */
  readonly rejectionCount: number;
  /** The start of the first attempt in the current series of failures. */
  readonly failingSinceMs: number;
  readonly lastStartAtMs: number;
  readonly deploymentId: DeploymentId | undefined;
  readonly server: string | undefined;
  /** The time of the next attempt. Undefined once a later attempt has added to the journal. */
  readonly dueAtMs: number | undefined;
  /** The last failure, while there is a `dueAtMs`. The state machine copies it from the event. */
  readonly cause: AttemptFailure | undefined;
  readonly skipped: SkippedAttempts | undefined;
  /** The end of a back-off that is cut short once the deployment is back. It skips no attempt. */
  readonly watchedUntilMs?: number | undefined;
  /** Only 0.6.0 sets this. Such a retry has its own range, and starts at its due time. */
  readonly awaitsSuccess?: boolean | undefined;
  /** True while the invocation waits in the table of retries, and no invoker has it. */
  readonly isQueued: boolean;
}

/** An entry of the table of retries. */
export interface QueuedRetry {
  readonly invocationId: InvocationId;
  readonly dueAtMs: number;
}

/** The retries of one service at one deployment. The table of retries sorts them by due time. */
export interface RetryRange {
  readonly name: string;
  readonly service: string;
  readonly deploymentId: DeploymentId | undefined;
  /** True for the invocations that start as soon as the deployment is back. */
  readonly waits: boolean;
  /** True if they skip attempts until then. */
  readonly skips: boolean;
  readonly isPinned: boolean;
}

/**
 * Pinned invocations have their own range during an outage, since the others can be released by a
 * new registration.
 */
export function retryRangeNameOf(
  service: string,
  retry: Pick<StoredRetry, "deploymentId" | "skipped" | "watchedUntilMs" | "awaitsSuccess">,
  isPinned: boolean,
): string {
  let kind = "due";
  if (retry.skipped !== undefined) kind = isPinned ? "pinned" : "down";
  else if (retry.watchedUntilMs !== undefined)
    kind = `watched${retry.awaitsSuccess ? "-failing" : ""}${isPinned ? "-pinned" : ""}`;
  return `${kind}/${retry.deploymentId ?? ""}/${service}`;
}

export function parseRetryRange(name: string): RetryRange {
  const [kind = "", id, ...service] = name.split("/");
  const deploymentId = (id || undefined) as DeploymentId | undefined;
  const skips = kind === "down" || kind === "pinned";
  const waits = skips || kind === "watched" || kind === "watched-pinned";
  const isPinned = kind.endsWith("pinned");
  return { name, service: service.join("/"), deploymentId, waits, skips, isPinned };
}
