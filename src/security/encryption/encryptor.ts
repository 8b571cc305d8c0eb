import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  type KeyObject,
  randomBytes,
} from "node:crypto";
import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import {
  concatBytes,
  decodeInputPayload,
  ENCRYPTED_BYTES_MIN,
  ENCRYPTED_KINDS,
  ENCRYPTED_MARK_BYTES,
  encryptedKindOf,
  isEncryptedText,
  joinLists,
  markEncrypted,
  splitDueTime,
  unpackParts,
  withMember,
} from "#core/model/index";
import { KEY_NUMBER_BYTES, type KeyRing } from "./key-ring.ts";
import { lostKey, unknownKeys, unreadable } from "./problems.ts";

const CIPHER = "aes-256-gcm";
/** Longer contents are encrypted with AES, whose fixed cost is several times as large. */
const SHORT_BYTES_MAX = 512;
const HEAD_BYTES = ENCRYPTED_MARK_BYTES + KEY_NUMBER_BYTES;
const KIND_BYTE = ENCRYPTED_MARK_BYTES - 1;
const SESSION_BYTES = 8;
const NONCE_END = HEAD_BYTES + 12;
const TAG_BYTES = 16;
/** Nonces of one session, of which none may be used twice. */
const NONCES_MAX = 2 ** 32;
/**
 * Contents that were encrypted last, since the same node decrypts most of them within milliseconds.
 */
const RECENT_COUNT = 1_024;
const RECENT_BYTES_MAX = 1_024;
const CHUNK_BYTES = 8 * 1024;
const SHARED_BYTES_MAX = 1_024;

/** A byte that no text in UTF-8 has. */
const NO_TEXT = Uint8Array.of(0xff);

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const TEXT_PREFIX = "sealed:";

/**
 * Encrypts and decrypts single contents.
 *
 * It decrypts a field as a whole, and only as the kind that the field holds. Users could store
 * bytes with the mark before the cluster encrypted; they lack a valid tag, and stay as they are.
 */
export class Encryptor {
  readonly #keys: KeyRing | undefined;
  readonly #recent: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  readonly #recentEncrypted: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  /** Every content with the mark was encrypted by this cluster. */
  readonly #isAllEncrypted: boolean;
  readonly #head = new Uint8Array(HEAD_BYTES);
  /** Random bytes of this session, and the count. */
  readonly #nonce = new Uint8Array(NONCE_END - HEAD_BYTES);
  #count = 0;

  /**
   * @param keys     undefined as long as the cluster has none
   * @param isActive whether the cluster encrypts new contents
   */
  constructor(keys: KeyRing | undefined, isActive: boolean) {
    this.#keys = keys;
    this.#isAllEncrypted = isActive && keys?.isFromStart === true;
    this.#nonce.set(randomBytes(SESSION_BYTES));
  }

  /** Whether new contents of a scope can be encrypted so that they can be decrypted again. */
  hasKey(scope: string | undefined): boolean {
    return this.#keys === undefined || this.#keys.ofScope(scope).key !== undefined;
  }

  /**
   * Encrypts a value with the key of a scope. If that was destroyed, the value is lost: nobody can
   * decrypt it, as if it had been encrypted before.
   *
   * @param series the same value of one series becomes the same bytes, which shows that it repeats
   */
  encrypt(
    scope: string | undefined,
    plain: Uint8Array,
    kind: number = ENCRYPTED_KINDS.value,
    series?: string,
  ): Uint8Array {
    if (plain.length === 0 && kind === ENCRYPTED_KINDS.value) return plain;
    const { number, key } = this.#requireKeys().ofScope(scope);
    const encrypted = allocate(ENCRYPTED_BYTES_MIN + plain.length);
    const head = this.#head;
    markEncrypted(head, kind);
    head.set(number, ENCRYPTED_MARK_BYTES);
    const nonce =
      series !== undefined && key
        ? nonceFrom(key.aes, series, plain)
        : this.#nextNonce(key && recentForm(plain, kind), encrypted);
    encrypted.set(head);
    encrypted.set(nonce, HEAD_BYTES);
    if (plain.length <= SHORT_BYTES_MAX) {
      const chacha = key?.chacha ?? new Uint8Array(randomBytes(32));
      chacha20poly1305(chacha, nonce, head).encrypt(plain, encrypted.subarray(NONCE_END));
      return encrypted;
    }
    const cipher = createCipheriv(CIPHER, key?.aes ?? randomBytes(32), nonce);
    cipher.setAAD(head);
    encrypted.set(cipher.update(plain), NONCE_END);
    cipher.final();
    encrypted.set(cipher.getAuthTag(), NONCE_END + plain.length);
    return encrypted;
  }

  /**
   * What an encrypted value of this kind says; the same array if it is not encrypted.
   *
   * @throws ServerError `KEY_DESTROYED`, `SEALED_DATA_DAMAGED`
   */
  decrypt(bytes: Uint8Array, wanted: number = ENCRYPTED_KINDS.value): Uint8Array {
    const kind = encryptedKindOf(bytes);
    if (kind === undefined || this.#keys === undefined) return bytes;
    const whole = wanted === ENCRYPTED_KINDS.value ? this.#decryptParts(kind, bytes) : undefined;
    if (whole !== undefined) return whole;
    const isNoted = kind === ENCRYPTED_KINDS.due && wanted === ENCRYPTED_KINDS.value;
    const noted = isNoted ? splitDueTime(bytes) : undefined;
    const encrypted = noted?.encrypted ?? bytes;
    const plain = this.#tryToDecrypt(encrypted, wanted);
    if (plain !== undefined) return noted === undefined ? plain : withMember(plain, noted);
    if (this.#isAllEncrypted || this.#scopeOf(encrypted) !== undefined) throw unreadable();
    return bytes;
  }

  /** A batch's input or result, or a stream's page, whose parts were encrypted one by one. */
  #decryptParts(kind: number, bytes: Uint8Array): Uint8Array | undefined {
    const { joined, divided, spliced, input } = ENCRYPTED_KINDS;
    const isPacked = (each: number | undefined) =>
      each === joined || each === divided || each === spliced;
    const parts = isPacked(kind) ? unpackParts(kind, bytes) : undefined;
    if (parts === undefined || parts.map(encryptedKindOf).some(isPacked)) return undefined;
    if (kind === spliced) {
      const plain = parts.map((part) => this.decrypt(part));
      return plain.some((part, i) => part !== parts[i]) ? concatBytes(plain) : undefined;
    }
    if (kind === divided) return this.decrypt(parts[0] as Uint8Array);
    const listOf = (part: Uint8Array) =>
      encryptedKindOf(part) === input
        ? decodeInputPayload(this.decrypt(part, input))
        : this.decrypt(part);
    return joinLists(parts.map(listOf));
  }

  encryptText(scope: string | undefined, text: string, series?: string): string {
    if (text === "") return text;
    const encrypted = asBuffer(
      this.encrypt(scope, encoder.encode(text), ENCRYPTED_KINDS.value, series),
    );
    return TEXT_PREFIX + encrypted.toString("base64url");
  }

  /** The same as `open` for a text. */
  decryptText(text: string): string {
    if (!isEncryptedText(text)) return text;
    const encrypted = bytesOfText(text);
    const plain = this.decrypt(encrypted);
    return plain === encrypted ? text : decoder.decode(plain);
  }

  /** A secret in base64, which decrypts only with `decryptSecret` and for the same purpose. */
  encryptSecret(purpose: string, text: string): string {
    const plain = encoder.encode(JSON.stringify([purpose, text]));
    return asBuffer(this.encrypt(undefined, plain, ENCRYPTED_KINDS.secret)).toString("base64url");
  }

  /** @throws ServerError `KEYS_UNKNOWN`, `SEALED_DATA_DAMAGED` */
  decryptSecret(purpose: string, encrypted: string): string {
    const plain = this.#tryToDecrypt(Buffer.from(encrypted, "base64url"), ENCRYPTED_KINDS.secret);
    const [found, text = ""] = plain ? (JSON.parse(decoder.decode(plain)) as string[]) : [];
    if (found !== purpose) throw unreadable();
    return text;
  }

  /**
   * Before format 5, secrets are encrypted as texts without a scope. Other texts stay as they are.
   */
  decryptSecretText(text: string): string {
    const isEncrypted = isEncryptedText(text) && this.#scopeOf(bytesOfText(text)) === "";
    return isEncrypted ? this.decryptText(text) : text;
  }

  #scopeOf(encrypted: Uint8Array): string | undefined {
    return this.#keys?.scopeOf(numberOf(encrypted));
  }

  /** Undefined unless this cluster has encrypted these bytes as that kind. */
  #tryToDecrypt(encrypted: Uint8Array, kind: number): Uint8Array | undefined {
    if (encryptedKindOf(encrypted) !== kind) return undefined;
    return this.#findRecent(encrypted) ?? this.#decipher(asBuffer(encrypted));
  }

  #requireKeys(): KeyRing {
    if (this.#keys === undefined) throw unknownKeys();
    return this.#keys;
  }

  #decipher(encrypted: Buffer): Uint8Array | undefined {
    const key = this.#requireKeys().ofNumber(encrypted.subarray(ENCRYPTED_MARK_BYTES, HEAD_BYTES));
    if (key === undefined) throw lostKey();
    const tagStart = encrypted.length - TAG_BYTES;
    if (tagStart - NONCE_END <= SHORT_BYTES_MAX) return decryptShort(key.chacha, encrypted);
    const cipher = createDecipheriv(CIPHER, key.aes, encrypted.subarray(HEAD_BYTES, NONCE_END));
    cipher.setAAD(encrypted.subarray(0, HEAD_BYTES));
    cipher.setAuthTag(encrypted.subarray(tagStart));
    const plain = cipher.update(encrypted.subarray(NONCE_END, tagStart));
    try {
      cipher.final();
    } catch {
      return undefined;
    }
    return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
  }

  /** The next one, which counts until the following call; notes what is encrypted with it. */
  #nextNonce(plain: Uint8Array | undefined, encrypted: Uint8Array): Uint8Array {
    if (this.#count === NONCES_MAX) {
      this.#nonce.set(randomBytes(SESSION_BYTES));
      this.#count = 0;
    }
    const count = this.#count++;
    const nonce = this.#nonce;
    for (let i = 0; i < 4; i++) nonce[SESSION_BYTES + i] = count >>> (24 - 8 * i);
    const place = count % RECENT_COUNT;
    this.#recent[place] = plain;
    this.#recentEncrypted[place] = plain && encrypted;
    return nonce;
  }

  /** Anyone can count nonces up, so the kind and the tag have to agree as well. */
  #findRecent(encrypted: Uint8Array): Uint8Array | undefined {
    let count = 0;
    for (let i = NONCE_END - 4; i < NONCE_END; i++) count = count * 256 + (encrypted[i] as number);
    const place = count % RECENT_COUNT;
    const known = this.#recentEncrypted[place];
    const { length } = encrypted;
    if (known?.length !== length) return undefined;
    let difference = (known[KIND_BYTE] as number) ^ (encrypted[KIND_BYTE] as number);
    for (let i = length - TAG_BYTES; i < length; i++) {
      difference |= (known[i] as number) ^ (encrypted[i] as number);
    }
    return difference === 0 ? this.#recent[place] : undefined;
  }
}

/** What is kept of a content for the time in which it is likely to be decrypted. */
function recentForm(plain: Uint8Array, kind: number): Uint8Array | undefined {
  if (plain.length > RECENT_BYTES_MAX) return undefined;
  // An input was encoded just for this. Others may be a small part of what a client has sent.
  return kind === ENCRYPTED_KINDS.input ? plain : new Uint8Array(plain);
}

function decryptShort(key: Uint8Array, encrypted: Uint8Array): Uint8Array | undefined {
  const bytes = new Uint8Array(encrypted);
  const head = bytes.subarray(0, HEAD_BYTES);
  const cipher = chacha20poly1305(key, bytes.subarray(HEAD_BYTES, NONCE_END), head);
  try {
    return cipher.decrypt(bytes.subarray(NONCE_END));
  } catch {
    return undefined;
  }
}

let chunk = new Uint8Array(0);

/**
 * Short values share their memory, as they are copied into a record soon. No `Buffer`: code that
 * reads bytes is slower once it has met both.
 */
function allocate(length: number): Uint8Array {
  if (length > SHARED_BYTES_MAX) return new Uint8Array(length);
  if (chunk.length < length) chunk = new Uint8Array(CHUNK_BYTES);
  const allocated = chunk.subarray(0, length);
  // The cipher writes four bytes at a time where they are aligned.
  chunk = chunk.subarray(length + (-length & 3));
  return allocated;
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

function numberOf(encrypted: Uint8Array): Buffer {
  return asBuffer(encrypted).subarray(ENCRYPTED_MARK_BYTES, HEAD_BYTES);
}

function bytesOfText(text: string): Buffer {
  return Buffer.from(text.slice(TEXT_PREFIX.length), "base64url");
}

/** No other value of this key has the same. The series "" is for texts alone. */
function nonceFrom(key: KeyObject, series: string, plain: Uint8Array): Uint8Array {
  const hmac = createHmac("sha256", key);
  if (series !== "") hmac.update(NO_TEXT).update(series).update(NO_TEXT);
  const hash = hmac.update(plain).digest();
  return new Uint8Array(hash.subarray(0, NONCE_END - HEAD_BYTES));
}
