import { createHmac, timingSafeEqual } from "node:crypto";
import type { Clock } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import type { Random } from "#base/random";
import { Secret } from "#base/secret";
import { ServerError } from "#core/errors/index";
import type { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import { SIGNED_TOKEN_PREFIX, type SignedGrant } from "./grant.ts";
import { decodeShortGrant, encodeShortGrant } from "./short-grant.ts";

const DOCUMENT_NAME = "access/signing-keys";
const KEY_BYTES = 32;
const SIGNATURE_BYTES = 18;
/** Captures a token's key generation, grant and signature. */
const TOKEN = /^stet_signed\.(\d{1,9})\.([\w-]{1,4000})\.([\w-]{24})$/;
/**
 * The most verified tokens to cache. A handler's step sends the same token with each append to a
 * stream.
 */
const CHECKED_MAX = 10_000;

interface Keys {
  /** Starts at 1, and increases with each rotation. */
  readonly generation: number;
  readonly rotatedAtMs: number;
  /** The key that signs the tokens that expire. A rotation replaces it. */
  readonly shared: Secret;
  /**
   * The key that signs the URL paths through which handlers' steps write to streams, and the
   * handles of tool calls. It is never rotated, since running calls need these to finish.
   */
  readonly steps: Secret;
}

interface Content {
  readonly keys?: Keys;
}

export interface SigningKeysOptions {
  readonly documents: DocumentStore;
  readonly secrets: SecretEncryptor;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Signs grants, and verifies tokens without a lookup. All nodes of a cluster have the same keys.
 */
export class SigningKeys {
  readonly #options: SigningKeysOptions;
  readonly #document: VersionedDocument<Content>;
  readonly #checked = new Map<string, SignedGrant>();
  readonly #rotationListeners = new Set<() => void>();
  #keys: Keys | undefined;
  #refreshing: Promise<void> | undefined;

  private constructor(options: SigningKeysOptions) {
    this.#options = options;
    const codec = options.secrets.codecFor<Content>(DOCUMENT_NAME, ({ keys }, change) => {
      if (keys === undefined) return {};
      return { keys: { ...keys, shared: change(keys.shared), steps: change(keys.steps) } };
    });
    options.secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<Content>({
      store: options.documents,
      logger: options.logger,
      format: {
        name: DOCUMENT_NAME,
        empty: {},
        bytesMax: 4096,
        encode: (content) => encodeJson(codec.write(content)),
        decode: (contents) => codec.read(decodeJson(contents)),
        settle: codec.settle,
      },
      onChange: ({ keys }) => this.#install(keys),
    });
  }

  /** Reads the keys, if the cluster has any, and follows every change from then on. */
  static async open(options: SigningKeysOptions): Promise<SigningKeys> {
    const keys = new SigningKeys(options);
    await keys.#document.open();
    return keys;
  }

  /** The generation of the current key, or undefined until the cluster has keys. */
  get generation(): number | undefined {
    return this.#keys?.generation;
  }

  /** Creates the keys, unless another node already has. */
  create(): Promise<void> {
    return this.#document.change((content) => {
      return {
        content: content.keys ? content : { keys: this.#next(undefined) },
        result: undefined,
      };
    });
  }

  /**
   * Rotates the key, which revokes all tokens that have an expiry time. Resolves with the new
   * generation.
   */
  rotate(): Promise<number> {
    return this.#document.change(({ keys: before }) => {
      const keys = this.#next(before);
      return { content: { keys }, result: keys.generation };
    });
  }

  /**
   * Calls `listener` after each rotation of the signing key.
   * @returns a function that removes the listener
   */
  onRotation(listener: () => void): () => void {
    this.#rotationListeners.add(listener);
    return () => this.#rotationListeners.delete(listener);
  }

  /** Returns a signed token for a grant, or undefined until the cluster has keys. */
  sign(grant: SignedGrant): string | undefined {
    const keys = this.#keys;
    if (keys === undefined) return undefined;
    const generation = "expiresAtMs" in grant ? keys.generation : 0;
    const signed = `${generation}.${Buffer.from(encodeGrant(grant)).toString("base64url")}`;
    return `${SIGNED_TOKEN_PREFIX}${signed}.${signatureOf(keys, generation, signed)}`;
  }

  /**
   * Verifies a token and returns its grant. Returns a promise only if the token names a key that
   * this node has not seen yet.
   *
   * @throws ServerError `SIGNED_TOKEN_INVALID`, or `KEYS_UNKNOWN` if the node cannot read the
   *   newest key
   */
  verify(token: string): SignedGrant | Promise<SignedGrant> {
    const known = this.#checked.get(token);
    if (known !== undefined) return this.#requireUnexpired(known);
    const generation = Number(TOKEN.exec(token)?.[1]);
    if (!(generation > (this.generation ?? -1))) return this.#check(token);
    // A read in progress may have begun before the rotation, so start another read after it.
    const read = this.#refreshing?.then(() => this.#refresh()) ?? this.#refresh();
    return read.then(() => this.#check(token));
  }

  /**
   * Returns a function that signs any text with the key that is never rotated. The prefix keeps its
   * signatures apart from those of tokens.
   *
   * @throws ServerError `KEYS_UNKNOWN`
   */
  async textSigner(): Promise<(text: string) => string> {
    if (this.#keys === undefined) await this.#refresh();
    const keys = this.#keys;
    if (keys !== undefined) return (text) => signatureOf(keys, 0, `text ${text}`);
    const advice = 'Try again in a moment, or after "stet cluster finish-upgrade"';
    throw new ServerError("KEYS_UNKNOWN", `The cluster has no signing key yet. ${advice}`);
  }

  close(): void {
    this.#document.close();
  }

  /** Reads the latest keys. Only one read runs at a time, however many tokens name unknown keys. */
  #refresh(): Promise<void> {
    this.#refreshing ??= this.#document
      .refresh()
      .catch((cause: unknown) => {
        const text = "This node cannot read the newest signing key at the moment. Try again";
        throw new ServerError("KEYS_UNKNOWN", text, { cause });
      })
      .finally(() => {
        this.#refreshing = undefined;
      });
    return this.#refreshing;
  }

  #check(token: string): SignedGrant {
    const [, number, encoded = "", signature = ""] = TOKEN.exec(token) ?? [];
    const [keys, generation] = [this.#keys, Number(number)];
    if (number === undefined || keys === undefined) throw invalid("is not one of this cluster");
    if (generation > 0 && generation < keys.generation) throw invalid("has been revoked");
    const expected = signatureOf(keys, generation, `${number}.${encoded}`);
    if (!timingSafeEqual(Buffer.from(signature), Buffer.from(expected))) {
      throw invalid("is not one of this cluster");
    }
    const grant = this.#requireUnexpired(decodeGrant(Buffer.from(encoded, "base64url")));
    if (this.#checked.size >= CHECKED_MAX) this.#checked.clear();
    // Copy the token, since a substring would keep the whole request text in memory.
    this.#checked.set(Buffer.from(token).toString(), grant);
    return grant;
  }

  #requireUnexpired(grant: SignedGrant): SignedGrant {
    const isOver = "expiresAtMs" in grant && grant.expiresAtMs <= this.#options.clock.nowMs();
    if (isOver) throw invalid("has expired");
    return grant;
  }

  #next(before: Keys | undefined): Keys {
    const { random, clock } = this.#options;
    const newKey = () => {
      const text = Buffer.from(random.nextBytes(KEY_BYTES)).toString("base64url");
      return new Secret(() => text);
    };
    const generation = (before?.generation ?? 0) + 1;
    const steps = before?.steps ?? newKey();
    return { generation, rotatedAtMs: clock.nowMs(), shared: newKey(), steps };
  }

  #install(keys: Keys | undefined): void {
    const isRotated = this.#keys !== undefined && keys?.generation !== this.#keys.generation;
    this.#keys = keys;
    if (!isRotated) return;
    this.#checked.clear();
    for (const listener of this.#rotationListeners) listener();
  }
}

function encodeGrant(grant: SignedGrant): Uint8Array {
  if (grant.kind !== "link" || !("invocationId" in grant.target)) return encodeJson(grant);
  return encodeShortGrant({ ...grant, target: grant.target });
}

function decodeGrant(encoded: Buffer): SignedGrant {
  return encoded.toString("latin1", 0, 1) === "{" ? decodeJson(encoded) : decodeShortGrant(encoded);
}

function signatureOf(keys: Keys, generation: number, signed: string): string {
  const key = generation === 0 ? keys.steps : keys.shared;
  const digest = createHmac("sha256", key.reveal()).update(signed).digest();
  return digest.toString("base64url", 0, SIGNATURE_BYTES);
}

function invalid(rest: string): ServerError {
  return new ServerError("SIGNED_TOKEN_INVALID", `The token ${rest}`);
}
