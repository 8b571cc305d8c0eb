/** Removes what failed runs of a step have written. */

/** Tells readers to forget the last messages. It also has the members that the step has chosen. */
export interface Reset {
  readonly stet: "reset";
  readonly drop: number;
}

export function isReset(message: unknown): message is Reset {
  return (message as Partial<Reset> | null | undefined)?.stet === "reset";
}

/**
 * Returns the messages that remain when new ones follow those of an earlier call. It changes
 * neither list. A reader that began in the middle of a draft loses all that it has of it.
 */
export function applyResets<Message>(
  before: readonly Message[],
  received: readonly (Message | Reset)[],
): Message[] {
  const messages = [...before];
  for (const message of received) {
    if (isReset(message)) messages.length = Math.max(0, messages.length - message.drop);
    else messages.push(message);
  }
  return messages;
}
