import { WireFormatError } from "#base/byte-reader";
import type { AttemptEvent } from "#core/model/index";
import type { Command } from "#core/state-machine/index";
import { journalCommandPayloadOf, withJournalCommandPayload } from "./journal-command.ts";

/**
 * A journal command's value of at least this many bytes is stored only once in its log record. For
 * shorter values, that is not worth it.
 */
export const COMPACT_VALUE_BYTES_MIN = 1024;
const NOTHING = new Uint8Array();

type CommandEvent = Extract<AttemptEvent, { readonly kind: "command" }>;

/**
 * A compact form of a handler's command, whose value is stored only inside the wire body instead of
 * twice. `valueStart` and `valueLength` locate the value there.
 */
export interface CompactCommandEvent extends Omit<CommandEvent, "kind"> {
  readonly kind: "lean-command";
  readonly valueStart: number;
  readonly valueLength: number;
}

/**
 * Returns a copy of the command that holds each large value only once. Use it only for encoding.
 */
export function compactCommandValues(command: Command): Command {
  if (command.kind !== "attempt-event") return command;
  const events = command.events.map((event) =>
    event.kind === "command" ? leanEvent(event) : event,
  );
  return { ...command, events: events as readonly AttemptEvent[] };
}

/**
 * Converts a compact event, which stores its value only once, back to the full event. The value
 * becomes a view of the wire body.
 */
export function expandCompactEvent(event: AttemptEvent | CompactCommandEvent): AttemptEvent {
  if (event.kind !== "lean-command") return event;
  const { type, body, requiresAck, valueStart, valueLength } = event;
  if (valueStart + valueLength > body.length) {
    throw new WireFormatError("A value ends beyond the body that holds it");
  }
  const value = body.subarray(valueStart, valueStart + valueLength);
  return {
    kind: "command",
    type,
    body,
    requiresAck,
    command: withJournalCommandPayload(event.command, value),
  };
}

function leanEvent(event: CommandEvent): CommandEvent | CompactCommandEvent {
  const { type, body, requiresAck, command } = event;
  const value = journalCommandPayloadOf(command);
  if (
    value === undefined ||
    value.length < COMPACT_VALUE_BYTES_MIN ||
    value.buffer !== body.buffer
  ) {
    return event;
  }
  const valueStart = value.byteOffset - body.byteOffset;
  if (valueStart < 0 || valueStart + value.length > body.length) return event;
  return {
    kind: "lean-command",
    type,
    body,
    requiresAck,
    command: withJournalCommandPayload(command, NOTHING),
    valueStart,
    valueLength: value.length,
  };
}
