/**
 * Part of the replay check: if the new code waits after the last recorded step, checks that it
 * waits for the same signals as the recorded call did.
 */
import { isDeepStrictEqual } from "node:util";
import {
  CANCEL_SIGNAL,
  COMMAND_TYPES,
  decodeNotification,
  encodeSignal,
  failureOf,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  type SignalId,
} from "#core/model/index";
import type { RecordedCall } from "./recorded-call.ts";

/** The most signals to check for one call. Each signal costs a replay. */
const SIGNALS_MAX = 8;
/**
 * The signal result that is injected to test whether a handler reacts. It is a failure, since no
 * value would be valid for every handler.
 */
const PROBE = { kind: "failure", failure: failureOf(409, "sent by a replay check") } as const;

/**
 * Finds a signal that the new code ignores, although the call waits for it or ended right after it.
 * SDKs have no common way to report what they wait for, so this replays the journal with and
 * without each signal. A handler that stops in exactly the same way both times ignores the signal.
 *
 * @param stop how the handler stops with the recorded journal
 */
export async function findIgnoredSignal<Stop>(
  call: RecordedCall,
  stop: Stop,
  stopWith: (entries: readonly JournalEntry[]) => Promise<Stop>,
): Promise<SignalId | undefined> {
  const { entries } = call;
  const signals = [...awaitedSignals(call), ...endingSignals(entries)];
  for (const signal of new Set(signals.slice(0, SIGNALS_MAX))) {
    const body = encodeSignal(signal, PROBE);
    const other = call.hasEnded
      ? entries.toSpliced(
          entries.findLastIndex((each) => signalOf(each) === signal),
          1,
        )
      : [...entries, { type: NOTIFICATION_TYPES.signal, body, appendedAtMs: 0 }];
    if (isDeepStrictEqual(await stopWith(other), stop)) return signal;
  }
  return undefined;
}

function awaitedSignals({ awaiting, entries }: RecordedCall): readonly SignalId[] {
  // If the journal has grown since `awaiting` was read, `awaiting` is out of date.
  if (awaiting === undefined || awaiting.journalLength !== entries.length) return [];
  const signals = awaiting.signals.filter((signal) => signal !== CANCEL_SIGNAL);
  if (signals.length === 0) return [];
  const ids = entries
    .filter(({ type }) => isNotificationType(type))
    .map(({ body }) => decodeNotification(body).id);
  const arrived = new Set(ids.flatMap((id) => (id.kind === "signal" ? id.signal : [])));
  if (awaiting.isSuspended) {
    // A named signal may be sent many times, so it counts as arrived only if it follows the last
    // step in the journal.
    const latest = new Set(signalsBehindSteps(entries));
    return signals.filter((signal) => !(typeof signal === "string" ? latest : arrived).has(signal));
  }
  // A running handler may have moved on, without reporting it, once something that it awaited has
  // arrived. Its awaited signals are then unknown, so return none.
  const hasArrived =
    signals.some((signal) => arrived.has(signal)) ||
    ids.some((id) => id.kind !== "signal" && awaiting.completions.includes(id.completionId));
  return hasArrived ? [] : signals;
}

/** For a call that has returned, returns the signal that directly precedes its output, if any. */
function endingSignals(entries: readonly JournalEntry[]): readonly SignalId[] {
  const end = entries.findIndex(({ type }) => type === COMMAND_TYPES.output);
  const signal = signalOf(entries[end - 1]);
  return signal === undefined || signal === CANCEL_SIGNAL ? [] : [signal];
}

function signalsBehindSteps(entries: readonly JournalEntry[]): readonly SignalId[] {
  const last = entries.findLastIndex(({ type }) => !isNotificationType(type));
  return entries.slice(last + 1).flatMap((entry) => signalOf(entry) ?? []);
}

function signalOf(entry: JournalEntry | undefined): SignalId | undefined {
  if (entry?.type !== NOTIFICATION_TYPES.signal) return undefined;
  const { id } = decodeNotification(entry.body);
  return id.kind === "signal" ? id.signal : undefined;
}
