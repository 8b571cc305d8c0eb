const [QUOTE, COMMA, BACKSLASH] = [0x22, 0x2c, 0x5c];
const OPENING = new Set([0x5b, 0x7b]);
const CLOSING = new Set([0x5d, 0x7d]);
const SPACE = 0x20;

/** Splits an append of a JSON stream into its messages, without parsing them. */
export function splitJsonStreamMessages(data: Uint8Array): Uint8Array[] {
  const messages: Uint8Array[] = [];
  let [start, depth, isQuoted] = [0, 0, false];
  for (let at = 0; at < data.length; at++) {
    const byte = data[at] as number;
    if (byte === QUOTE) isQuoted = !isQuoted;
    else if (isQuoted) at += byte === BACKSLASH ? 1 : 0;
    else if (byte <= SPACE) start += at === start ? 1 : 0;
    else if (OPENING.has(byte)) depth++;
    else if (CLOSING.has(byte)) depth--;
    else if (byte === COMMA && depth === 0) {
      messages.push(data.subarray(start, at));
      start = at + 1;
    }
  }
  messages.push(data.subarray(start));
  return messages;
}
