/** Encrypts and decrypts the secrets in metadata documents. */
import { Secret } from "#base/secret";
import { hasCode, ServerError } from "#core/errors/index";
import { formatAllows, NEWEST_FORMAT } from "#core/records/formats";
import type { DocumentName } from "./document-table.ts";

/** Encrypts secrets with the cluster's keys. Decryption may throw `SEALED_DATA_DAMAGED`. */
export interface SecretCipher {
  /** True once encryption is active, which means that all nodes have the keys. */
  readonly isActive: boolean;
  /**
   * Encrypts a secret. The result can be decrypted only with the same `purpose`, and never as a
   * user's payload.
   */
  encrypt(purpose: string, text: string): string;
  decrypt(purpose: string, encrypted: string): string;
  /**
   * Encrypts a secret as data format 4 stores it: as a string with a marker, like encrypted user
   * data.
   */
  encryptAsText(text: string): string;
  /** Reverses `encryptAsText`. Text that this cluster has not encrypted is returned unchanged. */
  decryptText(text: string): string;
}

export interface SecretEncryptorOptions {
  /** Returns undefined on a node without a master key. */
  cipher(): SecretCipher | undefined;
  /** Returns the data format version that the cluster has enabled. */
  format(): number;
}

/** Returns a copy of the content with `change` applied to each secret. */
export type SecretMapper<Content> = (
  content: Content,
  change: (secret: Secret) => Secret,
) => Content;

/** Turns the secrets of one kind of document into their stored form, and back. */
export interface SecretCodec<Content> {
  /** Converts parsed JSON to content. Secrets are decrypted lazily, so this needs no keys. */
  read(stored: unknown): Content;
  /** Converts content to the value that is stored as JSON. */
  write(content: Content): unknown;
  /**
   * Returns the content with all secrets encrypted as the enabled data format requires, or the same
   * object if none needed a change.
   */
  settle(content: Content): Content;
}

/**
 * A secret as it is stored. Users can supply only strings, so they cannot forge the object form.
 */
type StoredSecret = string | { readonly encrypted: string };

/**
 * The documents whose secrets are encrypted even in data format 4, which stores each ciphertext as
 * a string with a marker.
 */
const WITH_TEXTS: ReadonlySet<DocumentName> = new Set([
  "schema/events",
  "schema/kafka-clusters",
  "schema/subscriptions",
]);

const WITHOUT_KEYS: SecretEncryptorOptions = {
  cipher: () => undefined,
  format: () => NEWEST_FORMAT,
};

/**
 * The stored form of each secret, so that a change to other fields rewrites the secret unchanged.
 */
const storedForms = new WeakMap<Secret, StoredSecret>();

/**
 * Encrypts the secrets of all metadata documents on a node. The owner of a document gets a codec
 * from `codecFor`, and registers with `onRenew` so that secrets stored in an older form are
 * encrypted later.
 */
export class SecretEncryptor {
  readonly #options: SecretEncryptorOptions;
  readonly #renewals: (() => Promise<void>)[] = [];

  constructor(options = WITHOUT_KEYS) {
    this.#options = options;
  }

  codecFor<Content>(name: DocumentName, mapSecrets: SecretMapper<Content>): SecretCodec<Content> {
    // Reuse `mapSecrets` for the stored form, which has the same shape as the content, with a
    // `StoredSecret` for each secret.
    const convert = mapSecrets as (content: unknown, change: (value: never) => unknown) => Content;
    return {
      read: (stored) => convert(stored, (value: StoredSecret) => this.#read(name, value)),
      write: (content) =>
        convert(content, (secret: Secret) => {
          return storedForms.get(this.#settle(name, secret)) ?? secret.reveal();
        }),
      settle: (content) => {
        let hasChanged = false;
        const settled = mapSecrets(content, (secret) => {
          const next = this.#settle(name, secret);
          hasChanged ||= next !== secret;
          return next;
        });
        return hasChanged ? settled : content;
      },
    };
  }

  /**
   * Registers a callback that re-encrypts a document's secrets when `renew` runs.
   *
   * @param renew stores the document again if `settle` would change it
   */
  onRenew(renew: () => Promise<void>): void {
    this.#renewals.push(renew);
  }

  /**
   * Re-encrypts secrets that are stored in an older form, if encryption is active and the format
   * allows it.
   */
  async renew(): Promise<void> {
    if (!this.#encrypts) return;
    const outcomes = await Promise.allSettled(this.#renewals.map((renew) => renew()));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  get #encrypts(): boolean {
    const { cipher, format } = this.#options;
    return cipher()?.isActive === true && formatAllows(format(), "encrypted-secrets");
  }

  #read(name: DocumentName, stored: StoredSecret): Secret {
    const secret = new Secret(() => this.#decrypt(name, stored));
    storedForms.set(secret, stored);
    return secret;
  }

  #decrypt(name: DocumentName, stored: StoredSecret): string {
    const cipher = this.#options.cipher();
    if (typeof stored === "string") {
      return cipher !== undefined && WITH_TEXTS.has(name) ? cipher.decryptText(stored) : stored;
    }
    if (cipher !== undefined) return cipher.decrypt(name, stored.encrypted);
    throw new ServerError("KEYS_UNKNOWN", "This node has not read the keys of the cluster yet");
  }

  #settle(name: DocumentName, secret: Secret): Secret {
    const [cipher, stored] = [this.#options.cipher(), storedForms.get(secret)];
    if (cipher?.isActive !== true || typeof stored === "object") return secret;
    if (!this.#encrypts) {
      const isNew = stored === undefined && WITH_TEXTS.has(name);
      return isNew ? this.#read(name, cipher.encryptAsText(secret.reveal())) : secret;
    }
    try {
      return this.#read(name, { encrypted: cipher.encrypt(name, secret.reveal()) });
    } catch (error) {
      // Leave a secret unchanged if its ciphertext is damaged. It fails where it is used, and must
      // not block re-encrypting the other secrets.
      if (hasCode(error, "SEALED_DATA_DAMAGED")) return secret;
      throw error;
    }
  }
}
