/** Writes inputs and results that an operator has entered into the entries of a journal. */
import {
  COMMAND_TYPES,
  decodeInput,
  encodeCompletion,
  encodeInput,
  encodeSignal,
  type Header,
  isNotificationType,
  type JournalEntry,
  NOTIFICATION_TYPES,
  peekNotification,
  resultCompletionIdOf,
} from "#core/model/index";
import type { CommandOf, OperatorStepResult } from "./command.ts";
import { readNotificationHead } from "./notification-head.ts";

/**
 * Maps each journal command whose result an operator can replace to the type of the notification
 * that carries the result.
 */
const RESULT_TYPES: ReadonlyMap<number, number> = new Map([
  [COMMAND_TYPES.run, NOTIFICATION_TYPES.run],
  [COMMAND_TYPES.call, NOTIFICATION_TYPES.call],
]);

const PAYLOAD_HEADERS = /^content-(?:type|length|encoding)$/i;

/** Returns the journal with its input payload replaced. */
export function journalWithInput(
  entries: readonly JournalEntry[],
  { input, inputType }: Pick<CommandOf<"restart-invocation">, "input" | "inputType">,
): readonly JournalEntry[] {
  const [first] = entries;
  if (input === undefined || first === undefined) return entries;
  const headers = headersForNewInput(decodeInput(first.body).headers, inputType);
  return entries.with(0, { ...first, body: encodeInput(headers, input) });
}

/** Returns the headers of a call, without those that describe its old payload. */
export function headersForNewInput(
  headers: readonly Header[],
  contentType: string | undefined,
): readonly Header[] {
  const kept = headers.filter(([name]) => !PAYLOAD_HEADERS.test(name));
  return contentType === undefined ? kept : [...kept, ["content-type", contentType]];
}

/**
 * Returns the journal with a step's result set, or undefined if the step is not a run, call or
 * signal.
 */
export function journalWithStepResult(
  entries: readonly JournalEntry[],
  { index, result }: OperatorStepResult,
): readonly JournalEntry[] | undefined {
  const step = entries[index];
  if (step === undefined) return undefined;
  if (step.type === NOTIFICATION_TYPES.signal) {
    const { id } = peekNotification(step.body);
    if (id.kind !== "signal") return undefined;
    return entries.with(index, { ...step, body: encodeSignal(id.signal, result) });
  }
  const type = RESULT_TYPES.get(step.type);
  if (type === undefined) return undefined;
  const completionId = resultCompletionIdOf(step.body);
  const entry = { ...step, type, body: encodeCompletion(type, completionId, result) };
  const completionIndex = entries.findIndex(
    (each) => isNotificationType(each.type) && readNotificationHead(each.body).key === completionId,
  );
  return completionIndex < 0 ? [...entries, entry] : entries.with(completionIndex, entry);
}
