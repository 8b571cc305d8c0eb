/**
 * Manages event destinations and rules on a node: watches their document, and changes it for the
 * admin API.
 */
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { Secret, type SecretHeader } from "#base/secret";
import { ServerError } from "#core/errors/index";
import { eventServiceOf, type Header } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { EventRule } from "#core/state-machine/index";
import type { DocumentName } from "#platform/documents/document-table";
import type { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import type { Transport } from "#runtime/invoker/index";
import type { StoredDeployment } from "#runtime/schema/index";
import { deploymentForDestination } from "./built-in-deployment.ts";
import { type DeliveryOptions, EventDeliverer } from "./deliveries.ts";
import {
  DEFAULT_DELIVERY_SETTINGS,
  type DeliverySettings,
  EVENTS_DOCUMENT_FORMAT,
  type EventDestination,
  type EventsDocument,
  findDestination,
  type KafkaEventReceiver,
  mapWebhookSecrets,
  partitionRulesOf,
  rotateSecrets,
  type StoredEventRule,
  type Webhook,
  withDestination,
  withoutDestination,
  withoutRule,
  withRule,
} from "./events-document.ts";
import { generateSigningSecret } from "./webhook.ts";

export interface EventServiceOptions extends DeliveryOptions {
  readonly documents: DocumentStore;
  readonly documentName: DocumentName;
  readonly logger: Logger;
  /** Returns the format version that the cluster has enabled. */
  format(): number;
  readonly secrets: SecretEncryptor;
  /** Whether a registered deployment has a service of this name. */
  isRegistered(service: string): boolean;
  onChange(
    deployments: readonly StoredDeployment[],
    rules: readonly EventRule[],
    destinations: readonly string[],
  ): void;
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
  readonly kafka?: Omit<KafkaEventReceiver, "type"> | undefined;
  readonly settings: Partial<DeliverySettings>;
}

export interface DestinationChangeResult {
  readonly destination: EventDestination;
  readonly isNew: boolean;
  /** The secret, if this change generated one. It is never shown again. */
  readonly generatedSecret: string | undefined;
}

export class EventService {
  readonly #options: EventServiceOptions;
  readonly #document: VersionedDocument<EventsDocument>;
  readonly #deliveries: EventDeliverer;
  #current = EVENTS_DOCUMENT_FORMAT.empty;
  #byService: ReadonlyMap<string, EventDestination> = new Map();

  constructor(options: EventServiceOptions) {
    this.#options = options;
    this.#deliveries = new EventDeliverer(options, () => this.#current);
    const codec = options.secrets.codecFor(options.documentName, mapWebhookSecrets);
    options.secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<EventsDocument>({
      store: options.documents,
      logger: options.logger,
      format: {
        ...EVENTS_DOCUMENT_FORMAT,
        name: options.documentName,
        encode: (document) => encodeJson(codec.write(document)),
        decode: (contents) => codec.read(decodeJson(contents)),
        settle: codec.settle,
      },
      onChange: (document) => this.#install(document),
    });
  }

  /** Loads the metadata document with the destinations and rules, and starts watching it. */
  async open(): Promise<void> {
    await this.#document.open();
  }

  async close(): Promise<void> {
    this.#document.close();
    await this.#deliveries.retain([]);
  }

  /** Reads the latest destinations and rules from the metadata. */
  async read(): Promise<EventsDocument> {
    await this.#document.refresh();
    return this.#current;
  }

  /** @throws ServerError `DESTINATION_NOT_FOUND` */
  async destination(name: string): Promise<EventDestination> {
    return findDestination(await this.read(), name);
  }

  /** Returns a webhook's URL without its path and query, which may contain a token. */
  originOf({ url }: Webhook): string {
    return new URL(url.reveal()).origin;
  }

  /**
   * Returns the transport that delivers events to a destination, given the URI of its built-in
   * deployment.
   */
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
  async setDestination(name: string, change: DestinationChange): Promise<DestinationChangeResult> {
    const { format, isRegistered, kafka, random } = this.#options;
    if (!formatAllows(format(), "outgoing-events")) {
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
    const secret = change.secret ?? generateSigningSecret(random);
    return await this.#document.change((document) => {
      const old = document.destinations.find((each) => each.name === name);
      const receiver = this.#receiverOf(old?.receiver, change, secret);
      const destination = {
        ...DEFAULT_DELIVERY_SETTINGS,
        ...old,
        ...change.settings,
        name,
        receiver,
      };
      const isNewWebhook = receiver.type === "webhook" && old?.receiver.type !== "webhook";
      const generatedSecret = isNewWebhook && change.secret === undefined ? secret : undefined;
      const result = { destination, isNew: old === undefined, generatedSecret };
      return { content: withDestination(document, destination), result };
    });
  }

  /**
   * Adds a new signing secret. During the overlap, requests are also signed with the earlier
   * secrets.
   */
  rotateSecret(
    name: string,
    { secret, overlapMs }: { readonly secret: string | undefined; readonly overlapMs: number },
  ): Promise<DestinationChangeResult> {
    const { clock, random } = this.#options;
    const text = secret ?? generateSigningSecret(random);
    return this.#document.change((document) => {
      const old = findDestination(document, name);
      if (old.receiver.type !== "webhook") throw invalid(`'${name}' is no webhook`);
      const times = { nowMs: Math.floor(clock.nowMs()), overlapMs };
      const secrets = rotateSecrets(old.receiver.secrets, new Secret(text), times);
      const destination = { ...old, receiver: { ...old.receiver, secrets } };
      const generatedSecret = secret === undefined ? text : undefined;
      const result = { destination, isNew: false, generatedSecret };
      return { content: withDestination(document, destination), result };
    });
  }

  deleteDestination(name: string): Promise<void> {
    return this.#change((document) => withoutDestination(document, name));
  }

  /** Stores a rule. Resolves once the rule applies to every invocation that ends afterwards. */
  async setRule(rule: StoredEventRule): Promise<void> {
    const isRecent = rule.onPaused || rule.onPromoted || rule.onRolledBack;
    if (isRecent && !formatAllows(this.#options.format(), "releases")) {
      const text = 'Rules can name pauses and releases after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    await this.#change((document) => withRule(document, rule));
    await this.#options.whenRulesApply();
  }

  async deleteRule(name: string): Promise<void> {
    await this.#change((document) => withoutRule(document, name));
    await this.#options.whenRulesApply();
  }

  #change(change: (document: EventsDocument) => EventsDocument): Promise<void> {
    return this.#document.change((document) => ({ content: change(document), result: undefined }));
  }

  #receiverOf(
    old: EventDestination["receiver"] | undefined,
    change: DestinationChange,
    secret: string,
  ): EventDestination["receiver"] {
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

  #install(document: EventsDocument): void {
    this.#current = document;
    this.#byService = new Map(
      document.destinations.map((each) => [eventServiceOf(each.name), each]),
    );
    this.#deliveries.retain(document.destinations).catch((error: unknown) => {
      this.#options.logger.warn("Could not close unused webhook connections", { error });
    });
    this.#options.onChange(
      document.destinations.map(deploymentForDestination),
      partitionRulesOf(document),
      document.destinations.map(({ name }) => name),
    );
  }
}

function invalid(text: string): ServerError {
  return new ServerError("INVALID_ARGUMENT", text);
}
