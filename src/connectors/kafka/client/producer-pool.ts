import { isDeepStrictEqual } from "node:util";
import type { ScheduledCall } from "#base/clock";
import { hasCode } from "#core/errors/index";
import type { KafkaCluster } from "../cluster-registry.ts";
import { enumProperty, type KafkaProperties } from "../properties.ts";
import type { KafkaMessage } from "../sender-types.ts";
import type { KafkaClient } from "./brokers.ts";
import { type KafkaOutboundOptions, openKafkaClient } from "./client-settings.ts";
import { kafkaUnavailableError } from "./failure.ts";
import { Producer } from "./producer.ts";

const IDLE_MAX_MS = 60_000;

interface Client {
  readonly properties: KafkaProperties;
  readonly opened: Promise<{ readonly brokers: KafkaClient; readonly producer: Producer }>;
  users: number;
  idleTimer?: ScheduledCall;
}

/**
 * Keeps one producer for each Kafka cluster in use, and replaces it when the cluster's properties
 * change.
 */
export class ProducerPool {
  readonly #outbound: KafkaOutboundOptions;
  readonly #current = new Map<string, Client>();
  /** All open clients, including those that were replaced and are still sending. */
  readonly #open = new Set<Client>();

  constructor(outbound: KafkaOutboundOptions) {
    this.#outbound = outbound;
  }

  /** @throws ServerError `KAFKA_UNAVAILABLE`, `KAFKA_MESSAGE_REFUSED` */
  async send(cluster: KafkaCluster, topic: string, messages: readonly KafkaMessage[]) {
    const { name } = cluster;
    const client = this.#clientOf(cluster);
    client.idleTimer?.cancel();
    client.users += 1;
    try {
      await (await client.opened).producer.send(topic, messages);
    } catch (error) {
      if (hasCode(error, "KAFKA_MESSAGE_REFUSED")) throw error;
      // Drop the client, so that the next one reloads the certificates, which may have been
      // renewed.
      if (this.#current.get(name) === client) this.#current.delete(name);
      throw kafkaUnavailableError(name, error);
    } finally {
      client.users -= 1;
      if (client.users === 0 && this.#open.has(client)) this.#closeLater(name, client);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open].map((client) => this.#close(client)));
  }

  #clientOf(cluster: KafkaCluster): Client {
    const { name, properties } = cluster;
    const known = this.#current.get(name);
    if (known !== undefined && isDeepStrictEqual(known.properties, properties)) return known;
    const opened = openKafkaClient(cluster, this.#outbound).then((brokers) => {
      return {
        brokers,
        producer: new Producer(brokers, enumProperty(properties, "compression.type")),
      };
    });
    const client = { properties, opened, users: 0 };
    this.#current.set(name, client);
    this.#open.add(client);
    return client;
  }

  #closeLater(name: string, client: Client): void {
    const isCurrent = () => this.#current.get(name) === client;
    const close = () => {
      if (isCurrent()) this.#current.delete(name);
      void this.#close(client);
    };
    client.idleTimer = this.#outbound.world.scheduler.after(isCurrent() ? IDLE_MAX_MS : 0, close);
  }

  async #close(client: Client): Promise<void> {
    client.idleTimer?.cancel();
    this.#open.delete(client);
    await client.opened.then(({ brokers }) => brokers.close()).catch(() => undefined);
  }
}
