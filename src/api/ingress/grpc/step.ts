/** Converts journal entries to the `Step` messages that `Follow` streams. */
import { decodeEntryDetails } from "#core/journal/index";
import {
  entryTypeName,
  type InvocationId,
  isNotificationType,
  type JournalEntry,
} from "#core/model/index";
import { eventResultFieldsOf } from "./outcome.ts";
import { formatTime } from "./status.ts";

/** Describes a journal entry, with the field names of the message `Step`. */
export function toStepMessage(id: InvocationId, index: number, entry: JournalEntry) {
  const { name, input, result, failure, untilMs, ...details } = decodeEntryDetails(id, entry);
  const value = result ?? input;
  return {
    index,
    time: formatTime(entry.appendedAtMs),
    type: entryTypeName(entry.type).replace(/^.*: /, ""),
    isResult: isNotificationType(entry.type),
    name: name === "" ? undefined : name,
    until: untilMs === undefined ? undefined : formatTime(untilMs),
    ...details,
    ...eventResultFieldsOf(
      failure ? { kind: "failure", failure } : value && { kind: "success", value },
    ),
  };
}
