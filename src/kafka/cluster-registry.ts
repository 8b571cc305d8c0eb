import type { Clock } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { mapSecrets } from "#base/secret-options";
import { ServerError } from "#errors";
import { type DocumentStore, VersionedDocument } from "#schema";
import { checkProperties, type Properties, textOf, unmaskSecrets } from "./properties.ts";

const DOCUMENT_NAME = "schema/kafka-clusters";
const DOCUMENT_BYTES_MAX = 1024 * 1024;

export interface KafkaCluster {
  readonly name: string;
  /** With their secrets. */
  readonly properties: Properties;
  readonly createdAtMs: number;
  /** From the configuration of this node, so the API cannot change it. */
  readonly isConfigured?: true;
}

interface Content {
  readonly clusters: readonly KafkaCluster[];
}

export interface KafkaClustersOptions {
  readonly documents: DocumentStore;
  readonly configured: readonly Pick<KafkaCluster, "name" | "properties">[];
  /** Encrypts secrets, where the cluster encrypts contents. */
  readonly secrets?: { seal(text: string): string; open(text: string): string } | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The Kafka clusters that have a name: those of the configuration, and those of the API. */
export class KafkaClusters {
  readonly #options: KafkaClustersOptions;
  readonly #configured: readonly KafkaCluster[];
  readonly #document: VersionedDocument<Content>;
  #stored: readonly KafkaCluster[] = [];

  private constructor(options: KafkaClustersOptions) {
    this.#options = options;
    const createdAtMs = options.clock.nowMs();
    this.#configured = options.configured.map((each) => {
      return { ...each, createdAtMs, isConfigured: true };
    });
    this.#document = new VersionedDocument<Content>({
      store: options.documents,
      logger: options.logger,
      format: {
        name: DOCUMENT_NAME,
        empty: { clusters: [] },
        bytesMax: DOCUMENT_BYTES_MAX,
        encode: encodeJson,
        decode: decodeJson<Content>,
      },
      onChange: ({ clusters }) => {
        this.#stored = clusters;
      },
    });
  }

  /** Reads the clusters, and follows every change from then on. */
  static async open(options: KafkaClustersOptions): Promise<KafkaClusters> {
    const clusters = new KafkaClusters(options);
    await clusters.#document.open();
    return clusters;
  }

  /** Learns of changes made through other nodes, unless the metadata has no leader. */
  async refresh(): Promise<void> {
    await this.#document.refresh().catch(() => undefined);
  }

  list(): readonly KafkaCluster[] {
    const names = new Set([...this.#configured, ...this.#stored].map(({ name }) => name));
    return [...names].sort().flatMap((name) => this.find(name) ?? []);
  }

  /** A registered cluster hides a configured one of the same name. */
  find(name: string): KafkaCluster | undefined {
    const stored = this.#stored.find((each) => each.name === name);
    if (stored === undefined) return this.#configured.find((each) => each.name === name);
    return { ...stored, properties: this.#withSecrets(stored.properties, "open") };
  }

  /** @throws ServerError `KAFKA_CLUSTER_NOT_FOUND` */
  require(name: string): KafkaCluster {
    const cluster = this.find(name);
    if (cluster !== undefined) return cluster;
    const text = `The requested Kafka cluster '${name}' does not exist`;
    throw new ServerError("KAFKA_CLUSTER_NOT_FOUND", text);
  }

  /** @throws ServerError `KAFKA_CLUSTER_CONFLICT`, `KAFKA_PROPERTIES_INVALID` */
  create(name: string, properties: Properties): Promise<KafkaCluster> {
    const createdAtMs = this.#options.clock.nowMs();
    return this.#change(name, (present) => {
      if (present === undefined)
        return { name, createdAtMs, properties: this.#keep(name, properties) };
      const text = `kafka cluster '${name}' already exists in schema registry`;
      throw new ServerError("KAFKA_CLUSTER_CONFLICT", text);
    }).then(() => this.require(name));
  }

  /**
   * Replaces all properties; a masked secret keeps its value.
   *
   * @throws ServerError `KAFKA_CLUSTER_NOT_FOUND`, and as `create`
   */
  update(name: string, properties: Properties): Promise<KafkaCluster> {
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
    change: (present: KafkaCluster | undefined) => KafkaCluster | undefined,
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

  /** The stored form of new properties. */
  #keep(name: string, given: Properties, stored: Properties = {}): Properties {
    if (textOf(given, "bootstrap.servers") === undefined) {
      throw new ServerError(
        "KAFKA_PROPERTIES_INVALID",
        `kafka cluster '${name}' properties must contain either 'bootstrap.servers' or ` +
          "'metadata.broker.list'",
      );
    }
    const properties = unmaskSecrets(given, this.#withSecrets(stored, "open"));
    checkProperties(properties);
    return this.#withSecrets(properties, "seal");
  }

  #withSecrets(properties: Properties, how: "seal" | "open"): Properties {
    const { secrets } = this.#options;
    if (secrets === undefined) return properties;
    return mapSecrets(properties, (value) => secrets[how](value));
  }
}

function notRegistered(named: string): ServerError {
  const text = `not found in the schema registry: kafka cluster ${named}`;
  return new ServerError("KAFKA_CLUSTER_NOT_FOUND", text);
}
