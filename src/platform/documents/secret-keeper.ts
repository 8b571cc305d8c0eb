/** How documents of the metadata store their secrets. */
import { Secret } from "#base/secret";
import { hasCode, ServerError } from "#core/errors/index";
import { allows, NEWEST_FORMAT } from "#core/records/formats";
import type { DocumentName } from "./document-table.ts";

/** The keys of a cluster, for secrets. Decrypting throws `SEALED_DATA_DAMAGED`. */
export interface SecretCipher {
  /** The cluster encrypts: all nodes have the keys. */
  readonly isActive: boolean;
  /** The result decrypts only for the same purpose, and never as a payload. */
  encrypt(purpose: string, text: string): string;
  decrypt(purpose: string, encrypted: string): string;
  /** The form of format 4, which is that of contents. */
  encryptAsText(text: string): string;
  /** Returns a text that the cluster has not encrypted as it is. */
  decryptText(text: string): string;
}

export interface SecretKeeperOptions {
  /** Undefined on a node without a master key. */
  cipher(): SecretCipher | undefined;
  /** Format that the cluster has released. */
  format(): number;
}

/** A copy of the content in which each secret is changed. */
export type SecretPlaces<Content> = (
  content: Content,
  change: (secret: Secret) => Secret,
) => Content;

/** Turns the secrets of one kind of document into their stored form, and back. */
export interface SecretCodec<Content> {
  /** From parsed JSON. It decrypts nothing yet, so it needs no keys. */
  read(stored: unknown): Content;
  /** What goes into the JSON. */
  write(content: Content): unknown;
  /** With each secret encrypted as it should be by now; the same object if they all are. */
  settle(content: Content): Content;
}

/** Users give only texts, so nothing that they give can pass for the encrypted form. */
type StoredSecret = string | { readonly encrypted: string };

/** The documents in which format 4 encrypts secrets, as marked texts. */
const WITH_TEXTS: ReadonlySet<DocumentName> = new Set([
  "schema/events",
  "schema/kafka-clusters",
  "schema/subscriptions",
]);

const WITHOUT_KEYS: SecretKeeperOptions = { cipher: () => undefined, format: () => NEWEST_FORMAT };

/** How a document has each secret, so that a change of something else leaves it alone. */
const storedForms = new WeakMap<Secret, StoredSecret>();

/** Encrypts the secrets of all documents of a node. */
export class SecretKeeper {
  readonly #options: SecretKeeperOptions;
  readonly #renewals: (() => Promise<void>)[] = [];

  constructor(options = WITHOUT_KEYS) {
    this.#options = options;
  }

  codecFor<Content>(name: DocumentName, places: SecretPlaces<Content>): SecretCodec<Content> {
    // The stored form has the shape of the content, with other values in the places of secrets.
    const convert = places as (content: unknown, change: (value: never) => unknown) => Content;
    return {
      read: (stored) => convert(stored, (value: StoredSecret) => this.#read(name, value)),
      write: (content) =>
        convert(content, (secret: Secret) => {
          return storedForms.get(this.#settle(name, secret)) ?? secret.reveal();
        }),
      settle: (content) => {
        let hasChanged = false;
        const settled = places(content, (secret) => {
          const next = this.#settle(name, secret);
          hasChanged ||= next !== secret;
          return next;
        });
        return hasChanged ? settled : content;
      },
    };
  }

  /** @param renew stores a document again if `settle` would change it */
  onRenew(renew: () => Promise<void>): void {
    this.#renewals.push(renew);
  }

  /** Encrypts the secrets that are stored in an earlier form, if the cluster is ready for that. */
  async renew(): Promise<void> {
    if (!this.#encrypts) return;
    const outcomes = await Promise.allSettled(this.#renewals.map((renew) => renew()));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  get #encrypts(): boolean {
    const { cipher, format } = this.#options;
    return cipher()?.isActive === true && allows(format(), "encrypted-secrets");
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
      // It is encrypted, and fails where it is used. The others must not wait for it.
      if (hasCode(error, "SEALED_DATA_DAMAGED")) return secret;
      throw error;
    }
  }
}
