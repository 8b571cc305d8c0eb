import type { Clock } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import {
  mapWrappedSecretOptions,
  type OptionsWithSecrets,
  revealSecretOptions,
  wrapSecretOptions,
} from "#base/secret-options";
import { ServerError } from "#core/errors/index";
import { SecretEncryptor } from "#platform/documents/secret-encryptor";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import {
  checkProperties,
  type KafkaProperties,
  textProperty,
  unmaskSecrets,
} from "./properties.ts";

const DOCUMENT_NAME = "schema/kafka-clusters";
export const KAFKA_DOCUMENT_BYTES_MAX = 1024 * 1024;

export interface KafkaCluster {
  readonly name: string;
  /** The properties, with secrets in plain text. */
  readonly properties: KafkaProperties;
  readonly createdAtMs: number;
  /** True if the cluster comes from this node's configuration, so that the API cannot change it. */
  readonly isConfigured?: true;
}

/** A Kafka cluster whose passwords are `Secret` objects, so that lists and logs mask them. */
export interface StoredKafkaCluster extends Omit<KafkaCluster, "properties"> {
  readonly properties: OptionsWithSecrets;
}

interface Content {
  readonly clusters: readonly StoredKafkaCluster[];
}

export interface KafkaClusterRegistryOptions {
  readonly documents: DocumentStore;
  readonly configured: readonly Pick<StoredKafkaCluster, "name" | "properties">[];
  /** If this is omitted, secrets are stored unencrypted. */
  readonly secrets?: SecretEncryptor;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The registry of named Kafka clusters, from the node's configuration and from the admin API. */
export class KafkaClusterRegistry {
  readonly #options: KafkaClusterRegistryOptions;
  readonly #configured: readonly StoredKafkaCluster[];
  readonly #document: VersionedDocument<Content>;
  #stored: readonly StoredKafkaCluster[] = [];

  private constructor(options: KafkaClusterRegistryOptions) {
    this.#options = options;
    const createdAtMs = options.clock.nowMs();
    this.#configured = options.configured.map((each) => {
      return { ...each, createdAtMs, isConfigured: true };
    });
    const { secrets = new SecretEncryptor() } = options;
    const codec = secrets.codecFor<Content>(DOCUMENT_NAME, (content, change) => ({
      ...content,
      clusters: content.clusters.map((each) => {
        return { ...each, properties: mapWrappedSecretOptions(each.properties, change) };
      }),
    }));
    secrets.onRenew(() => this.#document.renew());
    this.#document = new VersionedDocument<Content>({
      store: options.documents,
      logger: options.logger,
      format: {
        name: DOCUMENT_NAME,
        empty: { clusters: [] },
        bytesMax: KAFKA_DOCUMENT_BYTES_MAX,
        encode: (content) => encodeJson(codec.write(content)),
        decode: (contents) => codec.read(decodeJson(contents)),
        settle: codec.settle,
      },
      onChange: ({ clusters }) => {
        this.#stored = clusters;
      },
    });
  }

  /** Loads the clusters, and watches for changes. */
  static async open(options: KafkaClusterRegistryOptions): Promise<KafkaClusterRegistry> {
    const clusters = new KafkaClusterRegistry(options);
    await clusters.#document.open();
    return clusters;
  }

  /**
   * Fetches changes made through other nodes. Keeps the cached list if the metadata has no leader.
   */
  async refresh(): Promise<void> {
    await this.#document.refresh().catch(() => undefined);
  }

  list(): readonly StoredKafkaCluster[] {
    const names = new Set([...this.#configured, ...this.#stored].map(({ name }) => name));
    return [...names].sort().flatMap((name) => this.#find(name) ?? []);
  }

  /** Returns a cluster with its secrets revealed, for creating a Kafka client. */
  find(name: string): KafkaCluster | undefined {
    const found = this.#find(name);
    return found && { ...found, properties: revealSecretOptions(found.properties) };
  }

  /** A registered cluster hides a configured one of the same name. */
  #find(name: string): StoredKafkaCluster | undefined {
    return [...this.#stored, ...this.#configured].find((each) => each.name === name);
  }

  /** @throws ServerError `KAFKA_CLUSTER_NOT_FOUND` */
  require(name: string): KafkaCluster {
    const cluster = this.find(name);
    if (cluster !== undefined) return cluster;
    const text = `The requested Kafka cluster '${name}' does not exist`;
    throw new ServerError("KAFKA_CLUSTER_NOT_FOUND", text);
  }

  /** @throws ServerError `KAFKA_CLUSTER_CONFLICT`, `KAFKA_PROPERTIES_INVALID` */
  create(name: string, properties: KafkaProperties): Promise<KafkaCluster> {
    const createdAtMs = this.#options.clock.nowMs();
    return this.#change(name, (present) => {
      if (present === undefined)
        return { name, createdAtMs, properties: this.#keep(name, properties) };
      const text = `kafka cluster '${name}' already exists in schema registry`;
      throw new ServerError("KAFKA_CLUSTER_CONFLICT", text);
    }).then(() => this.require(name));
  }

  /**
   * Replaces all properties. A masked secret keeps its stored value.
   *
   * @throws ServerError `KAFKA_CLUSTER_NOT_FOUND`, `KAFKA_CLUSTER_CONFLICT`,
   *   `KAFKA_PROPERTIES_INVALID`
   */
  update(name: string, properties: KafkaProperties): Promise<KafkaCluster> {
    return this.#change(name, (present) => {
      if (present === undefined) throw notRegistered(`'${name}'`);
      return { ...present, properties: this.#keep(name, properties, present.properties) };
    }).then(() => this.require(name));
  }

  /** @throws ServerError `KAFKA_CLUSTER_NOT_FOUND`, `KAFKA_CLUSTER_CONFLICT` */
  remove(name: string): Promise<void> {
    return this.#change(name, (present) => {
      if (present === undefined) throw notRegistered(`named '${name}'`);
      return undefined;
    });
  }

  close(): void {
    this.#document.close();
  }

  #change(
    name: string,
    change: (present: StoredKafkaCluster | undefined) => StoredKafkaCluster | undefined,
  ): Promise<void> {
    return this.#document.change((content) => {
      const present = content.clusters.find((each) => each.name === name);
      if (present === undefined && this.#configured.some((each) => each.name === name)) {
        const text =
          `kafka cluster '${name}' conflicts with static configuration: ` +
          "change it in the configuration file, or choose another name";
        throw new ServerError("KAFKA_CLUSTER_CONFLICT", text);
      }
      const others = content.clusters.filter((each) => each !== present);
      const clusters = others.concat(change(present) ?? []);
      return { content: { ...content, clusters }, result: undefined };
    });
  }

  /** Validates new properties, and returns the form to store. */
  #keep(name: string, given: KafkaProperties, stored: OptionsWithSecrets = {}): OptionsWithSecrets {
    if (textProperty(given, "bootstrap.servers") === undefined) {
      throw new ServerError(
        "KAFKA_PROPERTIES_INVALID",
        `kafka cluster '${name}' properties must contain either 'bootstrap.servers' or ` +
          "'metadata.broker.list'",
      );
    }
    const properties = unmaskSecrets(given, revealSecretOptions(stored));
    checkProperties(properties);
    return wrapSecretOptions(properties);
  }
}

function notRegistered(named: string): ServerError {
  const text = `not found in the schema registry: kafka cluster ${named}`;
  return new ServerError("KAFKA_CLUSTER_NOT_FOUND", text);
}
