/**
 * The byte layout of encrypted contents. The state machine stores them unchanged: only
 * `src/security/encryption` encrypts and decrypts.
 *
 * An encrypted value consists of the mark with its kind (6 bytes), the key's number (10), a nonce
 * (12), the ciphertext, and its tag (16).
 */
import { GROUP_CALLS_MAX } from "../flow/group.ts";

/** The prefix of every encrypted value: a byte that never occurs in UTF-8, then `SEAL`. */
const MARK = [0xf5, 0x53, 0x45, 0x41, 0x4c] as const;
/** The size of the header of an encrypted value: the magic prefix and the kind byte. */
export const ENCRYPTED_MARK_BYTES = 6;

/** The kinds of encrypted values. The kind is the byte after the mark. */
export const ENCRYPTED_KINDS = {
  /** An ordinary value, encrypted as a whole. */
  value: 0x54,
  /** The body of an Input command: the headers and payload of a call. */
  input: 0x49,
  /**
   * An encrypted payload of a schedule, to which the due time is added on decryption; see
   * `withDueTime`.
   */
  due: 0x44,
  /**
   * The input lists of a batch's calls, each encrypted separately. They decrypt to one concatenated
   * list.
   */
  joined: 0x4a,
  /**
   * An encrypted batch result that also holds each batched call's share separately. Decrypting it
   * gives the whole result.
   */
  divided: 0x50,
  /**
   * The result of a handler's read from a stream, stored as a mix of plain and encrypted parts.
   * Decryption joins them into one text.
   */
  spliced: 0x43,
  /** A password or similar secret in a metadata document. It is never decrypted as user content. */
  secret: 0x53,
} as const;

/** A `value` or `input` has this bit in its kind byte if it was compressed before encryption. */
export const COMPRESSED_KIND_BIT = 0x80;

/** The size of an encrypted empty value, which is the smallest possible. */
export const ENCRYPTED_BYTES_MIN = 44;

/** Readers get this text in place of a content whose key was destroyed. */
export const DESTROYED_TEXT = "(encrypted, and its key was destroyed)";

/** The prefix of encrypted texts: a readable word, then the mark in URL-safe base64. */
export const ENCRYPTED_TEXT_PREFIX = "sealed:9VNFQUxU";
const WHOLE_TEXT = new RegExp(`^${ENCRYPTED_TEXT_PREFIX}[\\w-]+$`);

/** Returns whether the whole text has the encrypted form. An encrypted substring does not count. */
export function isEncryptedText(text: string): boolean {
  return text.startsWith(ENCRYPTED_TEXT_PREFIX) && WHOLE_TEXT.test(text);
}

/** Describes the invocation whose attempt events are being encrypted. */
export interface EncryptionContext {
  /** The scope whose key encrypts the contents. */
  readonly scope: string | undefined;
  /**
   * The invocation's lineage: a name that it keeps if it is repeated after a restore. Within a
   * lineage, equal events must encrypt to equal bytes, since event ids are derived from those
   * bytes.
   */
  readonly lineage?: string | undefined;
  /** An event rule puts the invocation's result into an outgoing event. */
  readonly sendsResult?: boolean | undefined;
  /** For a batch: the number of result items that each batched call gets. */
  readonly parts?: readonly number[] | undefined;
}

/**
 * In an encrypted schedule payload, the offset of the due time's JSON: after the header and a
 * two-byte length.
 */
const NOTE_START = ENCRYPTED_MARK_BYTES + 2;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Returns the kind of an encrypted value, or undefined if the bytes are not encrypted. */
export function encryptedKindOf(bytes: Uint8Array): number | undefined {
  // Most values fail this first, cheap check.
  if (bytes[0] !== MARK[0] || bytes.length < ENCRYPTED_BYTES_MIN) return undefined;
  if (!MARK.every((byte, i) => bytes[i] === byte)) return undefined;
  const kind = (bytes[MARK.length] as number) & ~COMPRESSED_KIND_BIT;
  return kind === ENCRYPTED_KINDS.value || kind === ENCRYPTED_KINDS.input
    ? kind
    : bytes[MARK.length];
}

/** Writes the mark and the kind at the start of `bytes`. */
export function markEncrypted(bytes: Uint8Array, kind: number): void {
  bytes.set(MARK);
  bytes[MARK.length] = kind;
}

/**
 * A schedule's due time, and the name of the member under which it is added to an encrypted JSON
 * payload on decryption.
 */
export interface DueTimeJsonMember {
  readonly member: string;
  readonly due: string;
}

/** Prefixes an encrypted payload with a due time, since the payload itself cannot be changed. */
export function withDueTime(encrypted: Uint8Array, time: DueTimeJsonMember): Uint8Array {
  const note = encoder.encode(JSON.stringify([time.member, time.due]));
  const noted = new Uint8Array(NOTE_START + note.length + encrypted.length);
  markEncrypted(noted, ENCRYPTED_KINDS.due);
  noted[ENCRYPTED_MARK_BYTES] = note.length >> 8;
  noted[ENCRYPTED_MARK_BYTES + 1] = note.length & 0xff;
  noted.set(note, NOTE_START);
  noted.set(encrypted, NOTE_START + note.length);
  return noted;
}

/** Reverses `withDueTime`. Returns undefined if the bytes have its prefix but are malformed. */
export function splitDueTime(
  noted: Uint8Array,
): (DueTimeJsonMember & { readonly encrypted: Uint8Array }) | undefined {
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

/**
 * Packs several values, encrypted or plain, into one encrypted value: the mark and the kind, then
 * each part after its four-byte length.
 */
export function packEncryptedParts(kind: number, parts: readonly Uint8Array[]): Uint8Array {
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

/**
 * Reverses `packEncryptedParts`. Returns undefined if the bytes are not packed parts of this kind.
 */
export function unpackEncryptedParts(
  kind: number,
  packed: Uint8Array,
): readonly Uint8Array[] | undefined {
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
