/**
 * One entry of a journal, exactly as it is sent on the wire.
 *
 * The body is opaque here. SDKs compare each replayed command with the one that the handler issues,
 * so the body is stored and sent unchanged.
 */
export interface JournalEntry {
  /** Message type code: 0x0400-0x7FFF commands, 0x8000-0xFBFF notifications. */
  readonly type: number;
  /** Protobuf body, without the frame header. It is shared and must not be modified. */
  readonly body: Uint8Array;
  /** Milliseconds since the Unix epoch, from the log record. */
  readonly appendedAtMs: number;
}

/** True if the wire type is a notification. */
export function isNotificationType(type: number): boolean {
  return type >= 0x8000;
}

/** A request or response header. */
export type Header = readonly [name: string, value: string];
