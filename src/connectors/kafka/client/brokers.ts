import * as kafka from "@platformatic/kafka";
import {
  type BrokerAddress,
  type BrokerRequest,
  type BrokerRequestName,
  type BrokerResponse,
  type BrokerTransport,
  type BrokerTransportSettings,
  formatBrokerAddress,
  type KafkaEnvironment,
  SocketBrokerTransport,
} from "./wire.ts";

/** The id of every topic before Kafka 2.8. */
export const NO_TOPIC_ID = "00000000-0000-0000-0000-000000000000";

export interface KafkaClientSettings extends BrokerTransportSettings {
  readonly bootstrap: readonly BrokerAddress[];
  readonly world: KafkaEnvironment;
}

export interface TopicMetadata {
  readonly name: string;
  /** Distinguishes the topic from an earlier one with the same name, unless it is `NO_TOPIC_ID`. */
  readonly id: string;
  readonly clusterId: string;
  /** The leader of each partition, or undefined while a partition has none. */
  readonly leaders: readonly (BrokerAddress | undefined)[];
}

export class UnknownTopicError extends Error {
  readonly clusterId: string;

  constructor(name: string, clusterId: string) {
    super(`The topic '${name}' does not exist`);
    this.clusterId = clusterId;
  }
}

/** Sends requests to the brokers of one cluster, in the newest version that both sides support. */
export class KafkaClient {
  readonly world: KafkaEnvironment;
  readonly #settings: KafkaClientSettings;
  readonly #wire: BrokerTransport;
  /** The brokers to query for metadata. The one that responded last is first. */
  #contacts: readonly BrokerAddress[];

  constructor(settings: KafkaClientSettings) {
    this.world = settings.world;
    this.#settings = settings;
    this.#wire = settings.world.openWire?.(settings) ?? new SocketBrokerTransport(settings);
    this.#contacts = settings.bootstrap;
  }

  /**
   * Sends a request. Rejects if any part of the response has an error, except for Fetch, whose
   * error codes the caller must check.
   */
  ask<Name extends BrokerRequestName>(
    address: BrokerAddress,
    name: Name,
    ...request: BrokerRequest<Name>
  ): Promise<BrokerResponse<Name>> {
    return this.#wire.ask(address, name, request);
  }

  /** Sends a request, and leaves the error codes in the response for the caller to check. */
  askLeniently<Name extends BrokerRequestName>(
    address: BrokerAddress,
    name: Name,
    ...request: BrokerRequest<Name>
  ): Promise<BrokerResponse<Name>> {
    return this.ask(address, name, ...request).catch((error: unknown) => {
      if (error instanceof kafka.ResponseError) return error["response"] as BrokerResponse<Name>;
      throw error;
    });
  }

  /** Tries the known brokers in order until one responds. */
  async askAny<Result>(ask: (address: BrokerAddress) => Promise<Result>): Promise<Result> {
    let failure: unknown;
    for (const address of this.#contacts) {
      try {
        const result = await ask(address);
        this.#contacts = distinct([address, ...this.#contacts]);
        return result;
      } catch (error) {
        if (error instanceof kafka.ResponseError) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  versionOf(address: BrokerAddress, name: BrokerRequestName): Promise<number> {
    return this.#wire.versionOf(address, name);
  }

  /**
   * Fetches a topic's metadata: its id and its partitions' leaders.
   * @throws UnknownTopicError
   */
  async describe(name: string): Promise<TopicMetadata> {
    const { brokers, topics, clusterId } = await this.askAny((address) =>
      this.askLeniently(address, "Metadata", [name], false, false),
    );
    const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    const latest = this.#contacts.slice(0, 1);
    this.#contacts = distinct([...latest, ...this.#settings.bootstrap, ...addresses.values()]);
    const [topic] = topics;
    if (topic === undefined || kafkaErrorName(topic.errorCode) === "UNKNOWN_TOPIC_OR_PARTITION") {
      throw new UnknownTopicError(name, clusterId ?? "");
    }
    if (topic.errorCode !== 0) throw new kafka.ProtocolError(topic.errorCode);
    const partitions = topic.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
    const leaders = partitions.map(({ leaderId }) => addresses.get(leaderId));
    return { name, id: topic.topicId, clusterId: clusterId ?? "", leaders };
  }

  /** Closes the connections, which fails all pending requests. */
  close(): Promise<void> {
    return this.#wire.close();
  }
}

/** Returns the name of an error code, such as `OFFSET_OUT_OF_RANGE`, or undefined for 0. */
export function kafkaErrorName(code: number): string | undefined {
  return code === 0 ? undefined : (kafka.protocolErrorsCodesById[code] ?? `error ${code}`);
}

export function leaderOf({ name, leaders }: TopicMetadata, partition: number): BrokerAddress {
  const leader = leaders[partition];
  if (leader === undefined) throw new Error(`Partition ${partition} of '${name}' has no leader`);
  return leader;
}

function distinct(addresses: readonly BrokerAddress[]): BrokerAddress[] {
  return [...new Map(addresses.map((address) => [formatBrokerAddress(address), address])).values()];
}
