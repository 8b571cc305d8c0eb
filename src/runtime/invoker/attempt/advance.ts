import { assertNever } from "#base/assert";
import { formatDuration } from "#base/duration";
import {
  CANCEL_SIGNAL,
  type JournalEntry,
  NOTIFICATION_TYPES,
  peekNotification,
} from "#core/model/index";
import { encodeCommandAck, encodeFrames, encodeRunAck } from "#core/service-protocol/index";
import {
  type Attempt,
  type AttemptAction,
  type AttemptInputEvent,
  hasRunningStep,
} from "./attempt.ts";
import { attemptFailureOf, ENDED_EARLY } from "./failure-cause.ts";
import { advanceOnResponseHead } from "./head.ts";
import { advanceOnCommand, advanceOnMessage } from "./message.ts";
import { failAttempt, halfClose, NO_ACTIONS } from "./transitions.ts";

/** An attempt keeps this much of the messages that it withholds. */
const WITHHELD_BYTES_MAX = 64 * 1024;

/** Applies one event, and returns the actions to carry out in order. Do not modify the list. */
export function advanceAttempt(
  attempt: Attempt,
  event: AttemptInputEvent,
): readonly AttemptAction[] {
  if (attempt.phase === "over") return NO_ACTIONS;
  switch (event.kind) {
    case "head":
      return advanceOnResponseHead(attempt, event);
    case "message":
      return advanceOnMessage(attempt, event.frame);
    case "looked-up":
      return advanceOnCommand(attempt, event.frame, event.resolved);
    case "end-of-stream":
      return failAttempt(attempt, ENDED_EARLY);
    case "stream-failed":
      return failAttempt(attempt, attemptFailureOf(event.code ?? "RT0010", event.message));
    case "replay-failed": {
      const cause = attemptFailureOf("RT0006", `error when reading the journal: ${event.message}`);
      return failAttempt(attempt, cause, { isReset: true });
    }
    case "suspension-wanted":
      return suspendBetweenSteps(attempt, event.withholds === true);
    case "stop-withholding":
      return stopWithholding(attempt, "wanted");
    case "close-request":
      return halfClose(attempt);
    case "abort-timeout":
      return abort(attempt);
    case "out-of-memory":
      return failAttempt(attempt, attemptFailureOf("RT0001", "the invoker is out of memory"), {
        isReset: true,
      });
    case "notification":
      if (isCancellation(event.entry)) return pushCancellation(attempt, event);
      countCallResult(attempt, event.entryIndex, event.entry);
      return push(attempt, event.entryIndex, () => encodeFrames([event.entry]));
    case "command-durable":
      return write(attempt, () => [encodeCommandAck(event.commandIndex)]);
    case "run-durable":
      return push(attempt, event.entryIndex, () => [encodeRunAck(event.completionId)]);
    default:
      return assertNever(event);
  }
}

function countCallResult(attempt: Attempt, entryIndex: number, { type }: JournalEntry): void {
  const isNewResult = type === NOTIFICATION_TYPES.call && entryIndex > attempt.lastEntryIndex;
  if (isNewResult && attempt.openCalls !== undefined) attempt.openCalls--;
}

function suspendBetweenSteps(attempt: Attempt, withholds: boolean): readonly AttemptAction[] {
  if (!hasRunningStep(attempt)) return halfClose(attempt);
  attempt.suspension ??= "wanted";
  if (withholds && attempt.suspension === "wanted") {
    attempt.suspension = attempt.context.version < 7 ? "last-steps" : "withholding";
  }
  return NO_ACTIONS;
}

/** A cancellation ends whatever the handler waits for, and has to reach its running steps. */
function pushCancellation(
  attempt: Attempt,
  { entryIndex, entry }: Extract<AttemptInputEvent, { readonly kind: "notification" }>,
): readonly AttemptAction[] {
  if (entryIndex <= attempt.lastEntryIndex) return NO_ACTIONS;
  attempt.missesCancellation = attempt.phase !== "live" || attempt.suspension === "behind";
  if (attempt.suspension === "behind") return halfClose(attempt);
  const earlier =
    attempt.suspension === undefined ? NO_ACTIONS : stopWithholding(attempt, "cancelled");
  attempt.awaitingOn = undefined;
  return [...earlier, ...push(attempt, entryIndex, () => encodeFrames([entry]))];
}

function stopWithholding(attempt: Attempt, next: "wanted" | "cancelled"): readonly AttemptAction[] {
  const { suspension, withheld } = attempt;
  if (suspension === undefined || suspension === "behind" || suspension === "cancelled") {
    return NO_ACTIONS;
  }
  attempt.suspension = next;
  attempt.withheld = undefined;
  return withheld === undefined ? NO_ACTIONS : write(attempt, () => withheld.buffers);
}

function isCancellation({ type, body }: JournalEntry): boolean {
  if (type !== NOTIFICATION_TYPES.signal) return false;
  const { id } = peekNotification(body);
  return id.kind === "signal" && id.signal === CANCEL_SIGNAL;
}

/** Sends the message for a journal entry, at most once and in order. */
function push(
  attempt: Attempt,
  entryIndex: number,
  encode: () => readonly Uint8Array[],
): readonly AttemptAction[] {
  // The entry was part of the replay, or was already sent.
  if (entryIndex <= attempt.lastEntryIndex) return NO_ACTIONS;
  attempt.lastEntryIndex = entryIndex;
  return write(attempt, encode);
}

function withhold(attempt: Attempt, buffers: readonly Uint8Array[]): readonly AttemptAction[] {
  const withheld = attempt.withheld ?? { buffers: [], bytes: 0 };
  withheld.buffers.push(...buffers);
  for (const { length } of buffers) withheld.bytes += length;
  attempt.withheld = withheld.bytes > WITHHELD_BYTES_MAX ? undefined : withheld;
  if (attempt.withheld === undefined) attempt.suspension = "behind";
  return NO_ACTIONS;
}

/** Sends a message, unless the request is half-closed. The next attempt then replays the entry. */
function write(attempt: Attempt, encode: () => readonly Uint8Array[]): readonly AttemptAction[] {
  if (attempt.phase !== "live") return NO_ACTIONS;
  if (attempt.suspension === "behind") return NO_ACTIONS;
  if (attempt.suspension === "withholding") return withhold(attempt, encode());
  attempt.isAwaiting = false;
  return [{ kind: "write", buffers: encode() }];
}

function abort(attempt: Attempt): readonly AttemptAction[] {
  const timeout = formatDuration(Math.floor(attempt.context.abortTimeoutMs));
  const message = `the invocation stream was closed after the 'abort timeout' (${timeout}) fired.`;
  return failAttempt(attempt, attemptFailureOf("RT0001", message), { isReset: true });
}
