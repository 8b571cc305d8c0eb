import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  type KeyObject,
  randomBytes,
} from "node:crypto";
import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import {
  isSealedText,
  markSealed,
  SEALED_BYTES_MIN,
  SEALED_KINDS,
  SEALED_MARK_BYTES,
  sealedKindOf,
  splitDueTime,
  withMember,
} from "#core/model/index";
import { KEY_NUMBER_BYTES, type KeyRing } from "./key-ring.ts";
import { lostKey, unknownKeys, unreadable } from "./problems.ts";

const CIPHER = "aes-256-gcm";
/** Longer contents are encrypted with AES, whose fixed cost is several times as large. */
const SHORT_BYTES_MAX = 512;
const HEAD_BYTES = SEALED_MARK_BYTES + KEY_NUMBER_BYTES;
const KIND_BYTE = SEALED_MARK_BYTES - 1;
const SESSION_BYTES = 8;
const NONCE_END = HEAD_BYTES + 12;
const TAG_BYTES = 16;
/** Nonces of one session, of which none may be used twice. */
const NONCES_MAX = 2 ** 32;
/** Contents that were sealed last, since the same node opens most of them within milliseconds. */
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
 * Seals and opens single contents.
 *
 * It opens a field as a whole, and only as the kind that the field holds. Users could store bytes
 * with the mark before the cluster encrypted; they lack a valid tag, and stay as they are.
 */
export class Sealer {
  readonly #keys: KeyRing | undefined;
  readonly #recent: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  readonly #recentSealed: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  /** Every content with the mark was sealed by this cluster. */
  readonly #isAllSealed: boolean;
  readonly #head = new Uint8Array(HEAD_BYTES);
  /** Random bytes of this session, and the count. */
  readonly #nonce = new Uint8Array(NONCE_END - HEAD_BYTES);
  #count = 0;

  /**
   * @param keys     undefined as long as the cluster has none
   * @param isActive whether the cluster seals new contents
   */
  constructor(keys: KeyRing | undefined, isActive: boolean) {
    this.#keys = keys;
    this.#isAllSealed = isActive && keys?.isFromStart === true;
    this.#nonce.set(randomBytes(SESSION_BYTES));
  }

  /** Whether new contents of a scope can be sealed so that they can be opened again. */
  hasKey(scope: string | undefined): boolean {
    return this.#keys === undefined || this.#keys.ofScope(scope).key !== undefined;
  }

  /**
   * Seals a value with the key of a scope. If that was destroyed, the value is lost: nobody can
   * open it, as if it had been sealed before.
   *
   * @param series the same value of one series becomes the same bytes, which shows that it repeats
   */
  seal(
    scope: string | undefined,
    plain: Uint8Array,
    kind: number = SEALED_KINDS.value,
    series?: string,
  ): Uint8Array {
    if (plain.length === 0 && kind === SEALED_KINDS.value) return plain;
    const { number, key } = this.#requireKeys().ofScope(scope);
    const sealed = allocate(SEALED_BYTES_MIN + plain.length);
    const head = this.#head;
    markSealed(head, kind);
    head.set(number, SEALED_MARK_BYTES);
    const nonce =
      series !== undefined && key
        ? nonceFrom(key.aes, series, plain)
        : this.#nextNonce(key && plain, sealed);
    sealed.set(head);
    sealed.set(nonce, HEAD_BYTES);
    if (plain.length <= SHORT_BYTES_MAX) {
      const chacha = key?.chacha ?? new Uint8Array(randomBytes(32));
      chacha20poly1305(chacha, nonce, head).encrypt(plain, sealed.subarray(NONCE_END));
      return sealed;
    }
    const cipher = createCipheriv(CIPHER, key?.aes ?? randomBytes(32), nonce);
    cipher.setAAD(head);
    sealed.set(cipher.update(plain), NONCE_END);
    cipher.final();
    sealed.set(cipher.getAuthTag(), NONCE_END + plain.length);
    return sealed;
  }

  /**
   * What a sealed value of this kind says; the same array if it is not sealed.
   *
   * @throws ServerError `KEY_DESTROYED`, `SEALED_DATA_DAMAGED`
   */
  open(bytes: Uint8Array, wanted: number = SEALED_KINDS.value): Uint8Array {
    const kind = sealedKindOf(bytes);
    if (kind === undefined || this.#keys === undefined) return bytes;
    const isNoted = kind === SEALED_KINDS.due && wanted === SEALED_KINDS.value;
    const noted = isNoted ? splitDueTime(bytes) : undefined;
    const sealed = noted?.sealed ?? bytes;
    const plain = this.#tryToOpen(sealed, wanted);
    if (plain !== undefined) return noted === undefined ? plain : withMember(plain, noted);
    if (this.#isAllSealed || this.#scopeOf(sealed) !== undefined) throw unreadable();
    return bytes;
  }

  sealText(scope: string | undefined, text: string, series?: string): string {
    if (text === "") return text;
    const sealed = asBuffer(this.seal(scope, encoder.encode(text), SEALED_KINDS.value, series));
    return TEXT_PREFIX + sealed.toString("base64url");
  }

  /** The same as `open` for a text. */
  openText(text: string): string {
    if (!isSealedText(text)) return text;
    const sealed = bytesOfText(text);
    const plain = this.open(sealed);
    return plain === sealed ? text : decoder.decode(plain);
  }

  /** A secret in base64, which opens only with `openSecret` and for the same purpose. */
  sealSecret(purpose: string, text: string): string {
    const plain = encoder.encode(JSON.stringify([purpose, text]));
    return asBuffer(this.seal(undefined, plain, SEALED_KINDS.secret)).toString("base64url");
  }

  /** @throws ServerError `KEYS_UNKNOWN`, `SEALED_DATA_DAMAGED` */
  openSecret(purpose: string, sealed: string): string {
    const plain = this.#tryToOpen(Buffer.from(sealed, "base64url"), SEALED_KINDS.secret);
    const [found, text = ""] = plain ? (JSON.parse(decoder.decode(plain)) as string[]) : [];
    if (found !== purpose) throw unreadable();
    return text;
  }

  /** Before format 5, secrets are sealed as texts without a scope. Other texts stay as they are. */
  openSecretText(text: string): string {
    const isSealed = isSealedText(text) && this.#scopeOf(bytesOfText(text)) === "";
    return isSealed ? this.openText(text) : text;
  }

  #scopeOf(sealed: Uint8Array): string | undefined {
    return this.#keys?.scopeOf(numberOf(sealed));
  }

  /** Undefined unless this cluster has sealed these bytes as that kind. */
  #tryToOpen(sealed: Uint8Array, kind: number): Uint8Array | undefined {
    if (sealedKindOf(sealed) !== kind) return undefined;
    return this.#findRecent(sealed) ?? this.#decrypt(asBuffer(sealed));
  }

  #requireKeys(): KeyRing {
    if (this.#keys === undefined) throw unknownKeys();
    return this.#keys;
  }

  #decrypt(sealed: Buffer): Uint8Array | undefined {
    const key = this.#requireKeys().ofNumber(sealed.subarray(SEALED_MARK_BYTES, HEAD_BYTES));
    if (key === undefined) throw lostKey();
    const tagStart = sealed.length - TAG_BYTES;
    if (tagStart - NONCE_END <= SHORT_BYTES_MAX) return openShort(key.chacha, sealed);
    const cipher = createDecipheriv(CIPHER, key.aes, sealed.subarray(HEAD_BYTES, NONCE_END));
    cipher.setAAD(sealed.subarray(0, HEAD_BYTES));
    cipher.setAuthTag(sealed.subarray(tagStart));
    const plain = cipher.update(sealed.subarray(NONCE_END, tagStart));
    try {
      cipher.final();
    } catch {
      return undefined;
    }
    return new Uint8Array(plain.buffer, plain.byteOffset, plain.length);
  }

  /** The next one, which counts until the following call; notes what is sealed with it. */
  #nextNonce(plain: Uint8Array | undefined, sealed: Uint8Array): Uint8Array {
    if (this.#count === NONCES_MAX) {
      this.#nonce.set(randomBytes(SESSION_BYTES));
      this.#count = 0;
    }
    const count = this.#count++;
    const nonce = this.#nonce;
    for (let i = 0; i < 4; i++) nonce[SESSION_BYTES + i] = count >>> (24 - 8 * i);
    const place = count % RECENT_COUNT;
    // A copy: it may be a small part of what a client has sent.
    const isKept = plain !== undefined && plain.length <= RECENT_BYTES_MAX;
    this.#recent[place] = isKept ? new Uint8Array(plain) : undefined;
    this.#recentSealed[place] = isKept ? sealed : undefined;
    return nonce;
  }

  /** Anyone can count nonces up, so the kind and the tag have to agree as well. */
  #findRecent(sealed: Uint8Array): Uint8Array | undefined {
    let count = 0;
    for (let i = NONCE_END - 4; i < NONCE_END; i++) count = count * 256 + (sealed[i] as number);
    const place = count % RECENT_COUNT;
    const known = this.#recentSealed[place];
    const { length } = sealed;
    if (known?.length !== length) return undefined;
    let difference = (known[KIND_BYTE] as number) ^ (sealed[KIND_BYTE] as number);
    for (let i = length - TAG_BYTES; i < length; i++) {
      difference |= (known[i] as number) ^ (sealed[i] as number);
    }
    return difference === 0 ? this.#recent[place] : undefined;
  }
}

function openShort(key: Uint8Array, sealed: Uint8Array): Uint8Array | undefined {
  const bytes = new Uint8Array(sealed);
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

function numberOf(sealed: Uint8Array): Buffer {
  return asBuffer(sealed).subarray(SEALED_MARK_BYTES, HEAD_BYTES);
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
