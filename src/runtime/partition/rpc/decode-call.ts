import { COMMAND_TYPES, type JournalEntry } from "#core/model/index";
import { decodeCommand } from "#core/service-protocol/index";

/** Decodes a journal entry that is a call or a send. Other entries give undefined. */
export function decodeCallEntry({ type, body }: JournalEntry) {
  if (type !== COMMAND_TYPES.call && type !== COMMAND_TYPES.oneWayCall) return undefined;
  const command = decodeCommand(type, body);
  return command?.kind === "call" || command?.kind === "one-way-call" ? command : undefined;
}
