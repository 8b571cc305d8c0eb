/** Whether new code that waits behind the last step waits for the signals of the recorded call. */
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

/** Each costs a replay. */
const SIGNALS_MAX = 8;
/** A rejection, since no value would fit every handler. */
const PROBE = { kind: "failure", failure: failureOf(409, "sent by a replay check") } as const;

/**
 * A signal that the call waits for, or that has let it end, and that the new code ignores. SDKs
 * have no common way to name what they wait for, so this replays the journal with and without each
 * signal: a handler that stops in the very same way has not noticed it.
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
  // It has got further since the cluster said what it waits for.
  if (awaiting === undefined || awaiting.journalLength !== entries.length) return [];
  const signals = awaiting.signals.filter((signal) => signal !== CANCEL_SIGNAL);
  if (signals.length === 0) return [];
  const ids = entries
    .filter(({ type }) => isNotificationType(type))
    .map(({ body }) => decodeNotification(body).id);
  const arrived = new Set(ids.flatMap((id) => (id.kind === "signal" ? id.signal : [])));
  if (awaiting.isSuspended) {
    // A name may be sent many times.
    const latest = new Set(signalsBehindSteps(entries));
    return signals.filter((signal) => !(typeof signal === "string" ? latest : arrived).has(signal));
  }
  // A running handler may have gone on without saying so.
  const hasNews =
    signals.some((signal) => arrived.has(signal)) ||
    ids.some((id) => id.kind !== "signal" && awaiting.completions.includes(id.completionId));
  return hasNews ? [] : signals;
}

/** Of a call that has returned, the signal that came last before, if no step lies in between. */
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
