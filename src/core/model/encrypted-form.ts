/**
 * How encrypted contents look. The state machine keeps them as they are: only
 * `src/security/encryption` makes and decrypts them.
 *
 * An encrypted value is the mark with its kind (6 bytes), the key's number (10), a nonce (12), the
 * ciphertext, and its tag (16).
 */
import { GROUP_CALLS_MAX } from "./group.ts";

/** What stands before all encrypted values, and before no text in UTF-8: `SEAL` behind a byte. */
const MARK = [0xf5, 0x53, 0x45, 0x41, 0x4c] as const;
/** Bytes of the mark and the kind. */
export const ENCRYPTED_MARK_BYTES = 6;

/** What is in an encrypted value: the byte behind the mark. */
export const ENCRYPTED_KINDS = {
  /** A value. */
  value: 0x54,
  /** The body of an Input: headers and payload of a call. */
  input: 0x49,
  /** An encrypted value that gets the due time of a schedule; see `withDueTime`. */
  due: 0x44,
  /** The lists of a batch, each encrypted by itself. They decrypt as one list. */
  joined: 0x4a,
  /** The result of a batch, and behind it each call's part. It decrypts as the whole. */
  divided: 0x50,
  /** What a handler has read of a stream: plain and encrypted parts. They decrypt as one text. */
  spliced: 0x43,
  /** A password or the like, in a document of the metadata. It never decrypts as a content. */
  secret: 0x53,
} as const;

/** Shortest encrypted value: of an empty one. */
export const ENCRYPTED_BYTES_MIN = 44;

/** What encrypted texts begin with: the mark in URL-safe base64, behind a word for people. */
export const ENCRYPTED_TEXT = "sealed:9VNFQUxU";
const WHOLE_TEXT = new RegExp(`^${ENCRYPTED_TEXT}[\\w-]+$`);

/** Whether a text as a whole has the form of an encrypted one. A part of a text never counts. */
export function isEncryptedText(text: string): boolean {
  return text.startsWith(ENCRYPTED_TEXT) && WHOLE_TEXT.test(text);
}

/** The invocation whose reports are encrypted. */
export interface ContentOwner {
  /** Whose key encrypts them. */
  readonly scope: string | undefined;
  /**
   * The ids of events depend on their stored contents. So within one lineage, equal contents of
   * events become equal bytes.
   */
  readonly lineage?: string | undefined;
  /** A rule puts its result into an event. */
  readonly sendsResult?: boolean | undefined;
  /** Of a batch: the lengths of the lists into which its result is divided. */
  readonly parts?: readonly number[] | undefined;
}

/** Behind the length of the note. */
const NOTE_START = ENCRYPTED_MARK_BYTES + 2;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Kind of an encrypted value; undefined if it is not encrypted. */
export function encryptedKindOf(bytes: Uint8Array): number | undefined {
  // Most values end here.
  if (bytes[0] !== MARK[0] || bytes.length < ENCRYPTED_BYTES_MIN) return undefined;
  return MARK.every((byte, i) => bytes[i] === byte) ? bytes[MARK.length] : undefined;
}

/** Writes the first bytes. */
export function markEncrypted(bytes: Uint8Array, kind: number): void {
  bytes.set(MARK);
  bytes[MARK.length] = kind;
}

/** The due time that an encrypted JSON object gets as a member when it is decrypted. */
export interface DueTime {
  readonly member: string;
  readonly due: string;
}

/** Notes a due time before an encrypted payload, which cannot be changed. */
export function withDueTime(encrypted: Uint8Array, time: DueTime): Uint8Array {
  const note = encoder.encode(JSON.stringify([time.member, time.due]));
  const noted = new Uint8Array(NOTE_START + note.length + encrypted.length);
  markEncrypted(noted, ENCRYPTED_KINDS.due);
  noted[ENCRYPTED_MARK_BYTES] = note.length >> 8;
  noted[ENCRYPTED_MARK_BYTES + 1] = note.length & 0xff;
  noted.set(note, NOTE_START);
  noted.set(encrypted, NOTE_START + note.length);
  return noted;
}

/** What `withDueTime` has put together; undefined if these bytes only begin like that. */
export function splitDueTime(
  noted: Uint8Array,
): (DueTime & { readonly encrypted: Uint8Array }) | undefined {
  const [high = 0, low = 0] = noted.subarray(ENCRYPTED_MARK_BYTES);
  const end = NOTE_START + high * 256 + low;
  try {
    const note = decoder.decode(noted.subarray(NOTE_START, end));
    const [member, due] = JSON.parse(note) as [string, string];
    return { member, due, encrypted: noted.subarray(end) };
  } catch {
    return undefined;
  }
}

/** Several encrypted values as one: the mark, and each behind its length in four bytes. */
export function packParts(kind: number, parts: readonly Uint8Array[]): Uint8Array {
  const size = parts.reduce((sum, { length }) => sum + 4 + length, ENCRYPTED_MARK_BYTES);
  const packed = new Uint8Array(size);
  const view = new DataView(packed.buffer);
  markEncrypted(packed, kind);
  let at = ENCRYPTED_MARK_BYTES;
  for (const part of parts) {
    view.setUint32(at, part.length);
    packed.set(part, at + 4);
    at += 4 + part.length;
  }
  return packed;
}

/** What `packParts` has put together as this kind; undefined for all other bytes. */
export function unpackParts(kind: number, packed: Uint8Array): readonly Uint8Array[] | undefined {
  if (encryptedKindOf(packed) !== kind) return undefined;
  const view = new DataView(packed.buffer, packed.byteOffset, packed.length);
  const parts: Uint8Array[] = [];
  let at = ENCRYPTED_MARK_BYTES;
  while (at + 4 <= packed.length && parts.length <= GROUP_CALLS_MAX) {
    const start = at + 4;
    at = start + view.getUint32(at);
    parts.push(packed.subarray(start, at));
  }
  return at === packed.length ? parts : undefined;
}
