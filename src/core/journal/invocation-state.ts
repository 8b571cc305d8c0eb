/** What an invocation does, or how it has ended, in one word. */
import type { State } from "#core/filter-words/index";
import type { CompletedStatus, InvocationStatus } from "#core/model/index";

/** What is known of the attempts of one that runs. */
interface AttemptFacts {
  readonly phase: "running" | "backing-off" | "ready";
  readonly retryCount: number;
  /** No attempt has got further since the last failure. */
  readonly isFailing?: boolean | undefined;
}

/** The word for users: pages, lists and commands have no others. */
export function stateOf(
  status: InvocationStatus,
  attempt: AttemptFacts | undefined,
  { isIdle }: { readonly isIdle: boolean },
): State {
  switch (status.kind) {
    case "scheduled":
    case "paused":
      return status.kind;
    case "inboxed":
      return "queued";
    case "suspended":
      return "waiting";
    case "completed":
      return endOf(status);
    case "invoked":
      if (attempt?.phase === "backing-off" || attempt?.isFailing === true) return "failing";
      if (attempt === undefined || attempt.phase === "ready") return "queued";
      return isIdle ? "waiting" : "running";
  }
}

/** The word of the original, for SQL and gRPC. */
export type OriginalStatus =
  | Exclude<InvocationStatus["kind"], "inboxed" | "invoked">
  | AttemptFacts["phase"]
  | "pending";

export function originalStatusOf(
  status: InvocationStatus,
  attempt: AttemptFacts | undefined,
): OriginalStatus {
  if (status.kind === "inboxed") return "pending";
  if (status.kind !== "invoked") return status.kind;
  const { phase = "ready", retryCount = 0 } = attempt ?? {};
  const hasRun = status.pin !== undefined || retryCount > 0;
  return phase === "ready" && !hasRun ? "pending" : phase;
}

/** Code of those that were cancelled or killed; handlers use it for other failures as well. */
const ENDED_CODE = 409;

function endOf({ result, wasCancelled }: CompletedStatus): State {
  if (result.kind === "success") return "succeeded";
  if (wasCancelled !== undefined) return wasCancelled ? "cancelled" : "failed";
  // It was killed, or ended before that was stored.
  const { code, message } = result.failure;
  if (code !== ENDED_CODE) return "failed";
  if (message === "killed") return "killed";
  return /^cancell?ed$/i.test(message) ? "cancelled" : "failed";
}
