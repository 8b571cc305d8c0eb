/**
 * Reads and builds the messages of streams. JSON messages are kept as bytes, so that large numbers
 * and formatting do not change.
 */

/** The messages that one append adds. */
export interface StreamMessages {
  /** In a JSON stream, the messages with commas between them. Other streams have one message. */
  readonly data: Uint8Array;
  readonly count: number;
}

export const JSON_STREAM_TYPE = "application/json";

const strictDecoder = new TextDecoder("utf-8", { fatal: true });
const encoder = new TextEncoder();

/** Strips the parameters from a content type. Streams compare content types in this form. */
export function mediaTypeOf(contentType: string): string {
  if (contentType === JSON_STREAM_TYPE) return contentType;
  return (contentType.split(";", 1)[0] as string).trim().toLowerCase();
}

export function isJsonStream(contentType: string): boolean {
  return mediaTypeOf(contentType) === JSON_STREAM_TYPE;
}

export function isTextStream(contentType: string): boolean {
  return mediaTypeOf(contentType).startsWith("text/");
}

/**
 * Reads a message, or a list of them, which may be empty. The result has no line breaks.
 *
 * @returns the messages, or else an error message that does not quote the body
 */
export function readJsonMessages(body: Uint8Array): StreamMessages | string {
  let text: string;
  let value: unknown;
  try {
    text = strictDecoder.decode(body);
    value = JSON.parse(text);
  } catch {
    return "a JSON stream takes only valid JSON in UTF-8";
  }
  const messages: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (messages.some(isReset)) return 'only Stet can append a message with "stet": "reset"';
  const inside = Array.isArray(value) ? text.trim().slice(1, -1).trim() : text.trim();
  // Removing line breaks is safe, since valid JSON has them only between tokens.
  const line = inside.replace(/[\r\n]\s*/g, "");
  const bracket = Array.isArray(value) ? 1 : 0;
  const isIntact = line.length === text.length - 2 * bracket && body[0] !== BYTE_ORDER_MARK_START;
  const data = isIntact ? body.subarray(bracket, body.length - bracket) : encoder.encode(line);
  return { data, count: messages.length };
}

const BYTE_ORDER_MARK_START = 0xef;

function isReset(message: unknown): boolean {
  return (message as { readonly stet?: unknown } | null)?.stet === "reset";
}

/**
 * Builds the message that tells readers to discard the last `drop` messages.
 *
 * @param members further JSON members without their braces; may be empty
 */
export function encodeResetMessage(drop: number, members: Uint8Array): Uint8Array {
  const start = `{"stet":"reset","drop":${drop}${members.length === 0 ? "" : ","}`;
  return concatBytes([encoder.encode(start), members, encoder.encode("}")]);
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
