import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { changeSecrets } from "#base/secret-options";
import { SecretKeeper } from "#platform/documents/secret-keeper";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import { inherit } from "./after-restore.ts";
import type { Subscription } from "./source.ts";

export interface StoredSubscription extends Subscription {
  /** That of the document when it was created, or when all of its streams were last sought. */
  readonly epoch: number;
  /** The generations in which single streams were sought since. */
  readonly soughtStreams: Readonly<Record<string, number>>;
}

export interface SubscriptionDocument {
  /** Rises whenever partitions have to forget offsets, or to expect new ones. */
  readonly epoch: number;
  readonly subscriptions: readonly StoredSubscription[];
}

/** As it is stored: with the cluster that wrote it, by which a restored one knows it for a copy. */
interface WrittenDocument extends SubscriptionDocument {
  readonly fingerprint?: string;
}

const DOCUMENT_NAME = "schema/subscriptions";
const EMPTY: SubscriptionDocument = { epoch: 0, subscriptions: [] };
const DOCUMENT_BYTES_MAX = 1024 * 1024;

/** The subscriptions of the cluster: one document, changed by compare-and-set. */
export class SubscriptionRegistry {
  readonly #document: VersionedDocument<SubscriptionDocument>;
  #content = EMPTY;
  #onChange = (): void => undefined;

  private constructor(
    store: DocumentStore,
    fingerprint: string,
    logger: Logger,
    secrets: SecretKeeper,
  ) {
    const codec = secrets.codecFor<WrittenDocument>(DOCUMENT_NAME, (content, change) => ({
      ...content,
      subscriptions: content.subscriptions.map((each) => {
        return { ...each, options: changeSecrets(each.options, change) };
      }),
    }));
    secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<SubscriptionDocument>({
      store,
      logger,
      format: {
        name: DOCUMENT_NAME,
        empty: EMPTY,
        bytesMax: DOCUMENT_BYTES_MAX,
        encode: (content) => encodeJson(codec.write({ ...content, fingerprint })),
        decode: (contents) => readDocument(codec.read(decodeJson(contents)), fingerprint),
        settle: codec.settle,
      },
      onChange: (content) => {
        this.#content = content;
        this.#onChange();
      },
    });
  }

  /** Reads the subscriptions of the cluster with this fingerprint, and follows every change. */
  static async open(
    store: DocumentStore,
    fingerprint: string,
    logger: Logger,
    secrets = new SecretKeeper(),
  ): Promise<SubscriptionRegistry> {
    const registry = new SubscriptionRegistry(store, fingerprint, logger, secrets);
    await registry.#document.open();
    return registry;
  }

  /** As this node knows them. */
  view(): SubscriptionDocument {
    return this.#content;
  }

  /** With what other nodes have just written, unless the metadata has no leader. */
  async latest(): Promise<SubscriptionDocument> {
    await this.#document.refresh().catch(() => undefined);
    return this.#content;
  }

  onChange(callback: () => void): void {
    this.#onChange = callback;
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

/** All nodes of a restored cluster read a copy alike, so the next change can store the result. */
function readDocument(written: WrittenDocument, own: string): SubscriptionDocument {
  const { epoch, subscriptions, fingerprint = own } = written;
  if (fingerprint === own) return { epoch, subscriptions };
  return { epoch, subscriptions: subscriptions.map((each) => inherit(each, own)) };
}
