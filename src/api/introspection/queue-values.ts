/** Computes the values that the queue tables show for an invocation. */
import { lockNameOf, QUEUE_ID_PARTS } from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";

/** The failure code of invocations that an operator or a caller cancelled or killed. */
const ABORTED = 409;

/**
 * Returns the SQL that computes a queue's id from the columns with the invocation id and the queue
 * number.
 */
export function queueIdSql(id: string, number: string): string {
  const { keyStart, keyEnd, numberDigits } = QUEUE_ID_PARTS;
  const digits = `lpad(CAST(${number} AS VARCHAR), ${numberDigits}, '0')`;
  return `'vq_1' || substr(${id}, ${keyStart + 1}, ${keyEnd - keyStart}) || ${digits}`;
}

export const QUEUE_STAGES = ["inbox", "running", "suspended", "paused", "finished"] as const;

export function queueStageOf({ status }: InvocationRow): (typeof QUEUE_STAGES)[number] {
  switch (status) {
    case "pending":
    case "scheduled":
    case "backing-off":
      return "inbox";
    case "ready":
    case "running":
      return "running";
    case "completed":
      return "finished";
    default:
      return status;
  }
}

export const QUEUE_ENTRY_STATUSES = [
  "new",
  "scheduled",
  "started",
  "backing-off",
  "succeeded",
  "failed",
  "killed",
  "cancelled",
];

export function queueEntryStatusOf(row: InvocationRow): string {
  const { status, runningAtMs, completionFailure, wasCancelled } = row;
  if (status === "scheduled" || status === "backing-off") return status;
  if (status !== "completed") return runningAtMs === undefined ? "new" : "started";
  if (completionFailure === undefined) return "succeeded";
  if (completionFailure.code !== ABORTED || wasCancelled === false) return "failed";
  return completionFailure.message === "killed" ? "killed" : "cancelled";
}

export const WAIT_CAUSES = ["lock", "limit", "slot", "group"] as const;

/**
 * Returns what a queued invocation waits for, such as a lock or a limit, or undefined if it is
 * scheduled for later. For an invocation that has already started, the cause is inferred from its
 * target.
 */
export function waitCauseOf(row: InvocationRow): (typeof WAIT_CAUSES)[number] | undefined {
  if (row.status === "scheduled") return undefined;
  // Without a scope or a flow-control ticket, no limit applies to the invocation. So it must be
  // waiting because its queue is paused.
  const isPaused = row.waitsFor === "limit" && row.target.scope === undefined && !row.hasTicket;
  if (row.waitsFor !== undefined && !isPaused) return row.waitsFor;
  if (lockNameOf(row) !== undefined) return "lock";
  return row.target.scope === undefined ? "slot" : "limit";
}
