/** Sums up in one word what an invocation is doing or how it ended. */
import type { InvocationDisplayState } from "#core/filter-words/index";
import type { CompletedStatus, InvocationStatus } from "#core/model/index";

/** The invoker's status of the attempts of a running invocation. */
interface AttemptProgress {
  readonly phase: "running" | "backing-off" | "ready";
  readonly retryCount: number;
  /** True if no attempt has made progress since the last failure. */
  readonly isFailing?: boolean | undefined;
}

/** Returns the state that users see in the console, in lists and on the command line. */
export function displayStateOf(
  status: InvocationStatus,
  attempt: AttemptProgress | undefined,
  { isIdle }: { readonly isIdle: boolean },
): InvocationDisplayState {
  switch (status.kind) {
    case "scheduled":
    case "paused":
      return status.kind;
    case "inboxed":
      return "queued";
    case "suspended":
      return "waiting";
    case "completed":
      return endStateOf(status);
    case "invoked":
      if (attempt?.phase === "backing-off" || attempt?.isFailing === true) return "failing";
      if (attempt === undefined || attempt.phase === "ready") return "queued";
      return isIdle ? "waiting" : "running";
  }
}

/** The status in Restate's terms, which SQL and gRPC report. */
export type RestateStatus =
  Exclude<InvocationStatus["kind"], "inboxed" | "invoked"> | AttemptProgress["phase"] | "pending";

export function restateStatusOf(
  status: InvocationStatus,
  attempt: AttemptProgress | undefined,
): RestateStatus {
  if (status.kind === "inboxed") return "pending";
  if (status.kind !== "invoked") return status.kind;
  const { phase = "ready", retryCount = 0 } = attempt ?? {};
  const hasRun = status.pin !== undefined || retryCount > 0;
  return phase === "ready" && !hasRun ? "pending" : phase;
}

/**
 * The failure code of cancelled and killed invocations. Handlers also use it for other failures.
 */
const ENDED_CODE = 409;

export function endStateOf({
  result,
  wasCancelled,
}: Pick<CompletedStatus, "result" | "wasCancelled">): InvocationDisplayState {
  if (result.kind === "success") return "succeeded";
  if (wasCancelled !== undefined) return wasCancelled ? "cancelled" : "failed";
  // `wasCancelled` is missing if the invocation was killed, or was ended by an older version. Infer
  // the state from the failure's code and message.
  const { code, message } = result.failure;
  if (code !== ENDED_CODE) return "failed";
  if (message === "killed") return "killed";
  return /^cancell?ed$/i.test(message) ? "cancelled" : "failed";
}
