/**
 * Manages event destinations and rules on a node: watches their document, and changes it for the
 * admin API.
 */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { Secret, type SecretHeader } from "#base/secret";
import { ServerError } from "#core/errors/index";
import { eventServiceOf, type Header } from "#core/model/index";
import { allows } from "#core/records/formats";
import type { EventRule } from "#core/state-machine/index";
import type { DocumentName } from "#platform/documents/document-table";
import type { SecretEncryptor } from "#platform/documents/secret-keeper";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import type { Transport } from "#runtime/invoker/index";
import type { StoredDeployment } from "#runtime/schema/index";
import { deploymentOf } from "./built-in-deployment.ts";
import { Deliveries, type DeliveryOptions } from "./deliveries.ts";
import {
  changeSecrets,
  DEFAULT_SETTINGS,
  type DeliverySettings,
  type Destination,
  EVENT_BOOK_FORMAT,
  type EventBook,
  findDestination,
  type KafkaTopic,
  partitionRulesOf,
  rotated,
  type StoredRule,
  type Webhook,
  withDestination,
  withoutDestination,
  withoutRule,
  withRule,
} from "./event-book.ts";
import { generateSecret } from "./webhook.ts";

export interface EventServiceOptions extends DeliveryOptions {
  readonly documents: DocumentStore;
  readonly documentName: DocumentName;
  readonly logger: Logger;
  /** Returns the format version that the cluster has enabled. */
  format(): number;
  readonly secrets: SecretEncryptor;
  /** Whether a registered deployment has a service of this name. */
  isRegistered(service: string): boolean;
  onChange(deployments: readonly StoredDeployment[], rules: readonly EventRule[]): void;
  /** Resolves when every partition applies this node's current rules. */
  whenRulesApply(): Promise<void>;
}

/**
 * A partial update of a destination. Omitted fields keep their values. Secrets are in plain text.
 */
export interface DestinationChange {
  readonly url?: string | undefined;
  readonly headers?: readonly Header[] | undefined;
  readonly secret?: string | undefined;
  readonly kafka?: Omit<KafkaTopic, "type"> | undefined;
  readonly settings: Partial<DeliverySettings>;
}

export interface ChangedDestination {
  readonly destination: Destination;
  readonly isNew: boolean;
  /** The secret, if this change generated one. It is never shown again. */
  readonly generatedSecret: string | undefined;
}

export class EventService {
  readonly #options: EventServiceOptions;
  readonly #document: VersionedDocument<EventBook>;
  readonly #deliveries: Deliveries;
  #book = EVENT_BOOK_FORMAT.empty;
  #byService: ReadonlyMap<string, Destination> = new Map();

  constructor(options: EventServiceOptions) {
    this.#options = options;
    this.#deliveries = new Deliveries(options, () => this.#book);
    const codec = options.secrets.codecFor(options.documentName, changeSecrets);
    options.secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<EventBook>({
      store: options.documents,
      logger: options.logger,
      format: {
        ...EVENT_BOOK_FORMAT,
        name: options.documentName,
        encode: (book) => encodeJson(codec.write(book)),
        decode: (contents) => codec.read(decodeJson(contents)),
        settle: codec.settle,
      },
      onChange: (book) => this.#install(book),
    });
  }

  /** Loads the document and starts watching it. */
  async open(): Promise<void> {
    await this.#document.open();
  }

  async close(): Promise<void> {
    this.#document.close();
    await this.#deliveries.retain([]);
  }

  /** Reads the latest version of the document. */
  async read(): Promise<EventBook> {
    await this.#document.refresh();
    return this.#book;
  }

  /** @throws ServerError `DESTINATION_NOT_FOUND` */
  async destination(name: string): Promise<Destination> {
    return findDestination(await this.read(), name);
  }

  /** Returns a webhook's URL without its path and query, which may contain a token. */
  originOf({ url }: Webhook): string {
    return new URL(url.reveal()).origin;
  }

  /** Returns the transport for one of the deployments that were passed to `onChange`. */
  transportTo(uri: string): Transport {
    return this.#deliveries.transportTo(new URL(uri).pathname.slice(1));
  }

  /**
   * Returns how many attempts of a service may run concurrently on this node, or undefined if the
   * service is not an event destination.
   */
  concurrencyOf(service: string): number | undefined {
    return this.#byService.get(service)?.concurrency;
  }

  /** Creates or changes a destination. Pending events are delivered with the new settings. */
  async setDestination(name: string, change: DestinationChange): Promise<ChangedDestination> {
    const { format, isRegistered, kafka, random } = this.#options;
    if (!allows(format(), "outgoing-events")) {
      const text = 'Events can be sent after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    if (isRegistered(eventServiceOf(name))) {
      throw invalid(`A deployment has the service '${eventServiceOf(name)}'; choose another name`);
    }
    if (change.kafka !== undefined && !(await kafka.knows(change.kafka.cluster))) {
      const text = `There is no Kafka cluster '${change.kafka.cluster}'`;
      throw new ServerError("KAFKA_CLUSTER_NOT_FOUND", text);
    }
    const secret = change.secret ?? generateSecret(random);
    return await this.#document.change((book) => {
      const old = book.destinations.find((each) => each.name === name);
      const receiver = this.#receiverOf(old?.receiver, change, secret);
      const destination = { ...DEFAULT_SETTINGS, ...old, ...change.settings, name, receiver };
      const isNewWebhook = receiver.type === "webhook" && old?.receiver.type !== "webhook";
      const generatedSecret = isNewWebhook && change.secret === undefined ? secret : undefined;
      const result = { destination, isNew: old === undefined, generatedSecret };
      return { content: withDestination(book, destination), result };
    });
  }

  /**
   * Adds a new signing secret. During the overlap, requests are also signed with the earlier
   * secrets.
   */
  rotateSecret(
    name: string,
    { secret, overlapMs }: { readonly secret: string | undefined; readonly overlapMs: number },
  ): Promise<ChangedDestination> {
    const { clock, random } = this.#options;
    const text = secret ?? generateSecret(random);
    return this.#document.change((book) => {
      const old = findDestination(book, name);
      if (old.receiver.type !== "webhook") throw invalid(`'${name}' is no webhook`);
      const times = { nowMs: Math.floor(clock.nowMs()), overlapMs };
      const secrets = rotated(old.receiver.secrets, new Secret(text), times);
      const destination = { ...old, receiver: { ...old.receiver, secrets } };
      const generatedSecret = secret === undefined ? text : undefined;
      const result = { destination, isNew: false, generatedSecret };
      return { content: withDestination(book, destination), result };
    });
  }

  deleteDestination(name: string): Promise<void> {
    return this.#change((book) => withoutDestination(book, name));
  }

  /** Stores a rule. Resolves once the rule applies to every invocation that ends afterwards. */
  async setRule(rule: StoredRule): Promise<void> {
    const isRecent = rule.onPaused || rule.onPromoted || rule.onRolledBack;
    if (isRecent && !allows(this.#options.format(), "releases")) {
      const text = 'Rules can name pauses and releases after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    await this.#change((book) => withRule(book, rule));
    await this.#options.whenRulesApply();
  }

  async deleteRule(name: string): Promise<void> {
    await this.#change((book) => withoutRule(book, name));
    await this.#options.whenRulesApply();
  }

  #change(change: (book: EventBook) => EventBook): Promise<void> {
    return this.#document.change((book) => ({ content: change(book), result: undefined }));
  }

  #receiverOf(
    old: Destination["receiver"] | undefined,
    change: DestinationChange,
    secret: string,
  ): Destination["receiver"] {
    const topic = change.kafka ?? (old?.type === "kafka" && !change.url ? old : undefined);
    if (topic !== undefined) {
      if ((change.url ?? change.headers ?? change.secret) === undefined) {
        return { ...topic, type: "kafka" };
      }
      throw invalid("A Kafka topic has no URL, headers or secret");
    }
    const webhook = old?.type === "webhook" ? old : undefined;
    const url = change.url === undefined ? webhook?.url : new Secret(change.url);
    if (url === undefined) throw invalid("A new destination needs a URL or a Kafka topic");
    const current = webhook?.secrets[0]?.text;
    if (current !== undefined && change.secret !== undefined && current.reveal() !== secret) {
      throw invalid("The destination has another secret; rotate the secret to change it");
    }
    const headers = change.headers?.map(
      ([name, value]): SecretHeader => [name.toLowerCase(), new Secret(value)],
    );
    const secrets = webhook?.secrets ?? [{ text: new Secret(secret) }];
    return { type: "webhook", url, headers: headers ?? webhook?.headers ?? [], secrets };
  }

  #install(book: EventBook): void {
    this.#book = book;
    this.#byService = new Map(book.destinations.map((each) => [eventServiceOf(each.name), each]));
    this.#deliveries.retain(book.destinations).catch((error: unknown) => {
      this.#options.logger.warn("Connections to former webhooks stay open", { error });
    });
    this.#options.onChange(book.destinations.map(deploymentOf), partitionRulesOf(book));
  }
}

function invalid(text: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", text);
}
