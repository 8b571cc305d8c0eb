import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { mapWrappedSecretOptions } from "#base/secret-options";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import { adaptRestoredSubscription } from "./after-restore.ts";
import type { Subscription } from "./source.ts";

export interface StoredSubscription extends Subscription {
  /**
   * The epoch (version) of the subscription list when this subscription was created, or when a seek
   * last moved all its streams.
   */
  readonly epoch: number;
  /**
   * Maps each stream that a seek has moved individually, since `epoch` last changed, to the
   * subscription's `generation` after that seek.
   */
  readonly soughtStreams: Readonly<Record<string, number>>;
}

export interface SubscriptionDocument {
  /**
   * The version of the subscription list. It increases whenever partitions have to drop a
   * subscription's offsets or expect new ones.
   */
  readonly epoch: number;
  readonly subscriptions: readonly StoredSubscription[];
}

/**
 * The stored form. It includes the fingerprint of the cluster that wrote it, so that a restored
 * cluster recognizes it as a copy.
 */
interface WrittenDocument extends SubscriptionDocument {
  readonly fingerprint?: string;
}

const DOCUMENT_NAME = "schema/subscriptions";
const EMPTY: SubscriptionDocument = { epoch: 0, subscriptions: [] };
export const SUBSCRIPTIONS_DOCUMENT_BYTES_MAX = 1024 * 1024;

/** The subscriptions of the cluster: one document, changed by compare-and-set. */
export class SubscriptionRegistry {
  readonly #document: VersionedDocument<SubscriptionDocument>;
  #content = EMPTY;
  readonly #listeners: (() => void)[] = [];

  private constructor(
    store: DocumentStore,
    fingerprint: string,
    logger: Logger,
    secrets: SecretEncryptor,
  ) {
    const codec = secrets.codecFor<WrittenDocument>(DOCUMENT_NAME, (content, change) => ({
      ...content,
      subscriptions: content.subscriptions.map((each) => {
        return { ...each, options: mapWrappedSecretOptions(each.options, change) };
      }),
    }));
    secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<SubscriptionDocument>({
      store,
      logger,
      format: {
        name: DOCUMENT_NAME,
        empty: EMPTY,
        bytesMax: SUBSCRIPTIONS_DOCUMENT_BYTES_MAX,
        encode: (content) => encodeJson(codec.write({ ...content, fingerprint })),
        decode: (contents) => readDocument(codec.read(decodeJson(contents)), fingerprint),
        settle: codec.settle,
      },
      onChange: (content) => {
        this.#content = content;
        for (const listener of this.#listeners) listener();
      },
    });
  }

  /** Loads the subscriptions for the cluster with this fingerprint, and watches for changes. */
  static async open(
    store: DocumentStore,
    fingerprint: string,
    logger: Logger,
    secrets = new SecretEncryptor(),
  ): Promise<SubscriptionRegistry> {
    const registry = new SubscriptionRegistry(store, fingerprint, logger, secrets);
    await registry.#document.open();
    return registry;
  }

  /** Returns this node's cached copy of the document. */
  view(): SubscriptionDocument {
    return this.#content;
  }

  /** Reads the latest document. Returns the cached copy if the metadata has no leader. */
  async latest(): Promise<SubscriptionDocument> {
    await this.#document.refresh().catch(() => undefined);
    return this.#content;
  }

  onChange(callback: () => void): void {
    this.#listeners.push(callback);
  }

  /** @throws ServerError `REGISTRY_BUSY`, `REGISTRY_FULL`, or whatever the change throws */
  change(
    change: (document: SubscriptionDocument) => SubscriptionDocument,
  ): Promise<SubscriptionDocument> {
    return this.#document.change((present) => {
      const content = change(present);
      return { content, result: content };
    });
  }

  close(): void {
    this.#document.close();
  }
}

/**
 * Loads the subscription document, and adapts its subscriptions if it comes from another cluster's
 * backup. All nodes of the restored cluster derive the same result, so the next change can store
 * it.
 */
function readDocument(written: WrittenDocument, own: string): SubscriptionDocument {
  const { epoch, subscriptions, fingerprint = own } = written;
  if (fingerprint === own) return { epoch, subscriptions };
  return {
    epoch,
    subscriptions: subscriptions.map((each) => adaptRestoredSubscription(each, own)),
  };
}
