/** Applies resets, which remove the messages that failed runs of a step have written. */

/**
 * A message that tells readers to drop the last `drop` messages. It also has the members from the
 * step's `reset` option.
 */
export interface Reset {
  readonly stet: "reset";
  readonly drop: number;
}

export function isReset(message: unknown): message is Reset {
  return (message as Partial<Reset> | null | undefined)?.stet === "reset";
}

/**
 * Returns the messages to show: `before` plus the newly received ones, minus those that resets
 * retract. Changes neither argument. If a reset retracts more messages than the reader has, the
 * list is emptied.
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
