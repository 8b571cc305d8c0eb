import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  type KeyObject,
  randomBytes,
} from "node:crypto";
import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import { compress, decompress } from "#compression";
import {
  addDueTimeToJson,
  COMPRESSED_KIND_BIT,
  concatBytes,
  concatJsonLists,
  decodeInputPayload,
  ENCRYPTED_BYTES_MIN,
  ENCRYPTED_KINDS,
  ENCRYPTED_MARK_BYTES,
  encryptedKindOf,
  isEncryptedText,
  markEncrypted,
  splitDueTime,
  unpackEncryptedParts,
} from "#core/model/index";
import { addPadding, removePadding } from "./compressed-contents.ts";
import { KEY_NUMBER_BYTES, type KeyRing } from "./key-ring.ts";
import { damagedDataError, keyDestroyedError, keysUnknownError } from "./problems.ts";

const CIPHER = "aes-256-gcm";
/**
 * Contents up to this size use ChaCha20-Poly1305. Longer contents use AES, whose fixed cost is
 * several times higher.
 */
const SHORT_BYTES_MAX = 512;
const HEAD_BYTES = ENCRYPTED_MARK_BYTES + KEY_NUMBER_BYTES;
const KIND_BYTE = ENCRYPTED_MARK_BYTES - 1;
const SESSION_BYTES = 8;
const NONCE_END = HEAD_BYTES + 12;
const TAG_BYTES = 16;
/**
 * The most nonces that are made by counting up under one random prefix, so that no nonce is used
 * twice.
 */
const NONCES_MAX = 2 ** 32;
/**
 * The number of recently encrypted contents to cache, since the same node decrypts most of them
 * within milliseconds.
 */
const RECENT_COUNT = 1_024;
const RECENT_BYTES_MAX = 1_024;
const CHUNK_BYTES = 8 * 1024;
const SHARED_BYTES_MAX = 1_024;

/** A separator byte that never occurs in UTF-8, so that it cannot be confused with text. */
const NO_TEXT = Uint8Array.of(0xff);

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
const TEXT_PREFIX = "sealed:";

/**
 * Encrypts and decrypts single values.
 *
 * A value is decrypted only as a whole, and only as the kind of content that the caller expects.
 * Plaintext from before the cluster began to encrypt may happen to begin with the prefix of
 * encrypted values. It lacks a valid authentication tag, and is returned unchanged.
 */
export class Encryptor {
  readonly #keys: KeyRing | undefined;
  readonly #recent: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  readonly #recentEncrypted: (Uint8Array | undefined)[] = new Array(RECENT_COUNT);
  /**
   * True if the cluster has no plaintext from before encryption, so every value with the prefix of
   * encrypted values must really be encrypted.
   */
  readonly #isAllEncrypted: boolean;
  readonly #head = new Uint8Array(HEAD_BYTES);
  /** The nonce: this session's random bytes, followed by a counter. */
  readonly #nonce = new Uint8Array(NONCE_END - HEAD_BYTES);
  readonly #mayCompress: () => boolean;
  #count = 0;

  /**
   * @param keys     undefined as long as the cluster has none
   * @param isActive whether the cluster encrypts new contents
   * @param mayCompress returns whether all nodes can read compressed contents
   */
  constructor(keys: KeyRing | undefined, isActive: boolean, mayCompress = () => false) {
    this.#mayCompress = mayCompress;
    this.#keys = keys;
    this.#isAllEncrypted = isActive && keys?.isFromStart === true;
    this.#nonce.set(randomBytes(SESSION_BYTES));
  }

  /**
   * False if the scope's key was destroyed, so that anything encrypted for the scope now would be
   * unreadable.
   */
  hasKey(scope: string | undefined): boolean {
    return this.#keys === undefined || this.#keys.ofScope(scope).key !== undefined;
  }

  /**
   * Encrypts a value with the key of a scope. If that key was destroyed, it uses a throwaway key,
   * so the value is unreadable like the scope's earlier values.
   *
   * @param series makes encryption deterministic: equal values with the same series name encrypt to
   *   equal bytes, which reveals that a value repeats
   */
  encrypt(
    scope: string | undefined,
    plain: Uint8Array,
    kind: number = ENCRYPTED_KINDS.value,
    series?: string,
  ): Uint8Array {
    if (plain.length === 0 && kind === ENCRYPTED_KINDS.value) return plain;
    // Deterministic bytes must not depend on the version of zstd.
    const compressed = series === undefined && this.#mayCompress() ? compress(plain) : undefined;
    if (compressed === undefined) return this.#encipher(scope, plain, kind, series);
    return addPadding(this.#encipher(scope, compressed, kind | COMPRESSED_KIND_BIT), plain.length);
  }

  #encipher(scope: string | undefined, plain: Uint8Array, kind: number, series?: string) {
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
   * Decrypts a value of the wanted kind. Returns the same array if it is not encrypted.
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
    if (plain !== undefined) return noted === undefined ? plain : addDueTimeToJson(plain, noted);
    if (this.#isAllEncrypted || this.#scopeOf(encrypted) !== undefined) throw damagedDataError();
    return bytes;
  }

  /**
   * Decrypts a value whose parts were encrypted separately: a batch's input or result, or a
   * stream's page.
   */
  #decryptParts(kind: number, bytes: Uint8Array): Uint8Array | undefined {
    const { joined, divided, spliced, input } = ENCRYPTED_KINDS;
    const isPacked = (each: number | undefined) =>
      each === joined || each === divided || each === spliced;
    const parts = isPacked(kind) ? unpackEncryptedParts(kind, bytes) : undefined;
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
    return concatJsonLists(parts.map(listOf));
  }

  encryptText(scope: string | undefined, text: string, series?: string): string {
    if (text === "") return text;
    const encrypted = asBuffer(
      this.#encipher(scope, encoder.encode(text), ENCRYPTED_KINDS.value, series),
    );
    return TEXT_PREFIX + encrypted.toString("base64url");
  }

  /** Decrypts a text. Returns the same text if it is not encrypted. */
  decryptText(text: string): string {
    if (!isEncryptedText(text)) return text;
    const encrypted = bytesOfText(text);
    const plain = this.decrypt(encrypted);
    return plain === encrypted ? text : decoder.decode(plain);
  }

  /**
   * Encrypts a secret and returns it in base64. Only `decryptSecret` with the same purpose can
   * decrypt it.
   */
  encryptSecret(purpose: string, text: string): string {
    const plain = encoder.encode(JSON.stringify([purpose, text]));
    return asBuffer(this.#encipher(undefined, plain, ENCRYPTED_KINDS.secret)).toString("base64url");
  }

  /**
   * Decrypts a secret that `encryptSecret` encrypted with the same purpose.
   * @throws ServerError `KEYS_UNKNOWN`, `SEALED_DATA_DAMAGED`
   */
  decryptSecret(purpose: string, encrypted: string): string {
    const plain = this.#tryToDecrypt(Buffer.from(encrypted, "base64url"), ENCRYPTED_KINDS.secret);
    const [found, text = ""] = plain ? (JSON.parse(decoder.decode(plain)) as string[]) : [];
    if (found !== purpose) throw damagedDataError();
    return text;
  }

  /**
   * Decrypts a secret from before format 5, when secrets were encrypted as texts without a scope.
   * Returns other texts unchanged.
   */
  decryptSecretText(text: string): string {
    const isEncrypted = isEncryptedText(text) && this.#scopeOf(bytesOfText(text)) === "";
    return isEncrypted ? this.decryptText(text) : text;
  }

  #scopeOf(encrypted: Uint8Array): string | undefined {
    return this.#keys?.scopeOf(numberOf(encrypted));
  }

  /** Returns the plaintext, or undefined unless this cluster encrypted these bytes as `kind`. */
  #tryToDecrypt(encrypted: Uint8Array, kind: number): Uint8Array | undefined {
    if (encryptedKindOf(encrypted) !== kind) return undefined;
    if (encrypted[KIND_BYTE] === kind) {
      return this.#findRecent(encrypted) ?? this.#decipher(asBuffer(encrypted));
    }
    const unpadded = removePadding(encrypted);
    const compressed = unpadded && this.#decipher(asBuffer(unpadded));
    return compressed && decompress(compressed);
  }

  #requireKeys(): KeyRing {
    if (this.#keys === undefined) throw keysUnknownError();
    return this.#keys;
  }

  #decipher(encrypted: Buffer): Uint8Array | undefined {
    const key = this.#requireKeys().ofNumber(encrypted.subarray(ENCRYPTED_MARK_BYTES, HEAD_BYTES));
    if (key === undefined) throw keyDestroyedError();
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

  /**
   * Returns the next nonce, in a buffer that the next call overwrites. Also caches the value that
   * is encrypted with it.
   */
  #nextNonce(plain: Uint8Array | undefined, encrypted: Uint8Array): Uint8Array {
    if (this.#count === NONCES_MAX) {
      this.#nonce.set(randomBytes(SESSION_BYTES));
      this.#count = 0;
    }
    const count = this.#count++;
    const nonce = this.#nonce;
    for (let i = 0; i < 4; i++) nonce[SESSION_BYTES + i] = count >>> (24 - 8 * i);
    const slot = count % RECENT_COUNT;
    this.#recent[slot] = plain;
    this.#recentEncrypted[slot] = plain && encrypted;
    return nonce;
  }

  /**
   * Returns the cached plaintext of a recently encrypted value, found by the counter in its nonce.
   * The counter is predictable, so the kind and the authentication tag must match too.
   */
  #findRecent(encrypted: Uint8Array): Uint8Array | undefined {
    let count = 0;
    for (let i = NONCE_END - 4; i < NONCE_END; i++) count = count * 256 + (encrypted[i] as number);
    const slot = count % RECENT_COUNT;
    const known = this.#recentEncrypted[slot];
    const { length } = encrypted;
    if (known?.length !== length) return undefined;
    let difference = (known[KIND_BYTE] as number) ^ (encrypted[KIND_BYTE] as number);
    for (let i = length - TAG_BYTES; i < length; i++) {
      difference |= (known[i] as number) ^ (encrypted[i] as number);
    }
    return difference === 0 ? this.#recent[slot] : undefined;
  }
}

/**
 * Returns the plaintext to cache for a recently encrypted value, or undefined if it is too large.
 */
function recentForm(plain: Uint8Array, kind: number): Uint8Array | undefined {
  if (plain.length > RECENT_BYTES_MAX) return undefined;
  // A call's input needs no copy, since its buffer was created only for this encryption. Other
  // values are copied, since they may be a small view of a large request.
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
 * Allocates short values from a shared chunk, since they are soon copied into a record. It avoids
 * `Buffer`, because code that reads bytes slows down once it has seen both array types.
 */
function allocate(length: number): Uint8Array {
  if (length > SHARED_BYTES_MAX) return new Uint8Array(length);
  if (chunk.length < length) chunk = new Uint8Array(CHUNK_BYTES);
  const allocated = chunk.subarray(0, length);
  // Keep the next value aligned, since the cipher then writes four bytes at a time.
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

/**
 * Derives a nonce from a value by HMAC, for deterministic encryption: equal values with the same
 * `series` label get the same nonce, and others do not. Only texts may use the empty label.
 */
function nonceFrom(key: KeyObject, series: string, plain: Uint8Array): Uint8Array {
  const hmac = createHmac("sha256", key);
  if (series !== "") hmac.update(NO_TEXT).update(series).update(NO_TEXT);
  const hash = hmac.update(plain).digest();
  return new Uint8Array(hash.subarray(0, NONCE_END - HEAD_BYTES));
}
