import { isIP } from "node:net";
import * as kafka from "@platformatic/kafka";

export type Address = kafka.Broker;

/** The versions of each request that we use, lowest and highest, and its types. */
const REQUESTS = {
  Metadata: [4, 12, kafka.metadataV12],
  Produce: [3, 11, kafka.produceV11],
  Fetch: [4, 17, kafka.fetchV17],
  ListOffsets: [2, 9, kafka.listOffsetsV9],
  FindCoordinator: [1, 6, kafka.findCoordinatorV6],
  JoinGroup: [2, 9, kafka.joinGroupV9],
  SyncGroup: [1, 5, kafka.syncGroupV5],
  Heartbeat: [1, 4, kafka.heartbeatV4],
  LeaveGroup: [1, 5, kafka.leaveGroupV5],
  OffsetCommit: [3, 9, kafka.offsetCommitV9],
  OffsetFetch: [3, 9, kafka.offsetFetchV9],
} as const;

type RequestName = keyof typeof REQUESTS;
type Codec<Name extends RequestName> = (typeof REQUESTS)[Name][2];
type Request<Name extends RequestName> = Parameters<Codec<Name>["createRequest"]>;
type Response<Name extends RequestName> = ReturnType<Codec<Name>["parseResponse"]>;
type Versions = kafka.apiVersionsV3.ApiVersionsResponse["apiKeys"];
type Api = { async(connection: kafka.Connection, ...request: unknown[]): Promise<unknown> };

/** A broker answers the requests of a connection in turn, so those that wait have their own. */
const LANES: Partial<Record<RequestName, string>> = { Fetch: "fetch", JoinGroup: "join" };

export interface BrokerSettings {
  readonly clientId: string;
  readonly bootstrap: readonly Address[];
  readonly connection?: kafka.ConnectionOptions;
  /** Rejects if the node must not connect to this host. */
  readonly admit?: (host: string) => Promise<void>;
}

export interface Topic {
  readonly name: string;
  /** Tells a topic from an earlier one of its name; all zeros before Kafka 2.8. */
  readonly id: string;
  /** By partition; undefined while it has none. */
  readonly leaders: readonly (Address | undefined)[];
}

export class UnknownTopicError extends Error {
  constructor(name: string) {
    super(`The topic '${name}' does not exist`);
  }
}

/** Sends requests to the brokers of one cluster, in the newest version that both sides know. */
export class Brokers {
  readonly #settings: BrokerSettings;
  readonly #pools = new Map<string, kafka.ConnectionPool>();
  readonly #versions = new WeakMap<kafka.Connection, Versions>();
  /** Whom to ask about the cluster; the last one that answered comes first. */
  #contacts: readonly Address[];
  #isClosed = false;

  constructor(settings: BrokerSettings) {
    this.#settings = settings;
    this.#contacts = settings.bootstrap;
  }

  /** Rejects if the answer has an error for any of its parts. */
  async ask<Name extends RequestName>(
    address: Address,
    name: Name,
    ...request: Request<Name>
  ): Promise<Response<Name>> {
    const { connection, version } = await this.#connect(address, name);
    const codecs = kafka as unknown as Record<string, { api: Api }>;
    const codec = codecs[`${name.charAt(0).toLowerCase()}${name.slice(1)}V${version}`];
    try {
      return (await codec?.api.async(connection, ...request)) as Response<Name>;
    } catch (error) {
      // Later requests would wait behind the one that got no answer.
      if (error instanceof kafka.TimeoutError) connection.socket.destroy();
      throw error;
    }
  }

  /** As `ask`, but leaves the error codes in the answer to the caller. */
  askLeniently<Name extends RequestName>(
    address: Address,
    name: Name,
    ...request: Request<Name>
  ): Promise<Response<Name>> {
    return this.ask(address, name, ...request).catch((error: unknown) => {
      if (error instanceof kafka.ResponseError) return error["response"] as Response<Name>;
      throw error;
    });
  }

  /** Asks one broker after the other, until one answers. */
  async askAny<Result>(ask: (address: Address) => Promise<Result>): Promise<Result> {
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

  async versionOf(address: Address, name: RequestName): Promise<number> {
    return (await this.#connect(address, name)).version;
  }

  /** @throws UnknownTopicError */
  async describe(name: string): Promise<Topic> {
    const { brokers, topics } = await this.askAny((address) =>
      this.askLeniently(address, "Metadata", [name], false, false),
    );
    const addresses = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]));
    const latest = this.#contacts.slice(0, 1);
    this.#contacts = distinct([...latest, ...this.#settings.bootstrap, ...addresses.values()]);
    const [topic] = topics;
    if (topic === undefined || errorName(topic.errorCode) === "UNKNOWN_TOPIC_OR_PARTITION") {
      throw new UnknownTopicError(name);
    }
    if (topic.errorCode !== 0) throw new kafka.ProtocolError(topic.errorCode);
    const partitions = topic.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex);
    const leaders = partitions.map(({ leaderId }) => addresses.get(leaderId));
    return { name, id: topic.topicId, leaders };
  }

  /** Fails the requests that wait. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const closing = [...this.#pools.values()].map((pool) => {
      // A broker that hangs would never take what is left to write.
      for (const [, connection] of pool) connection.socket?.destroy();
      return pool.close();
    });
    await Promise.allSettled(closing);
  }

  async #connect(address: Address, name: RequestName) {
    const { clientId, connection: options, admit } = this.#settings;
    // Hosted clusters route TLS by this name, and an IP address must not be sent as one.
    const tlsServerName = isIP(address.host) === 0;
    const lane = `${LANES[name]} ${tlsServerName}`;
    const pool =
      this.#pools.get(lane) ?? new kafka.ConnectionPool(clientId, { ...options, tlsServerName });
    this.#pools.set(lane, pool);
    if (!pool.has(address)) await admit?.(address.host);
    if (this.#isClosed) throw new Error("The client is closed");
    const connection = await pool.get(address);
    const versions =
      this.#versions.get(connection) ??
      (await kafka.apiVersionsV3.api.async(connection, "stet", "1")).apiKeys;
    this.#versions.set(connection, versions);
    const [lowest, highest] = REQUESTS[name];
    const { minVersion = 0, maxVersion = -1 } = versions.find((each) => each.name === name) ?? {};
    const version = Math.min(highest, maxVersion);
    if (version >= Math.max(lowest, minVersion)) return { connection, version };
    throw new Error(`The broker ${nameOf(address)} knows no version of ${name} that Stet knows`);
  }
}

/** Such as `OFFSET_OUT_OF_RANGE`; undefined for 0. */
export function errorName(code: number): string | undefined {
  return code === 0 ? undefined : (kafka.protocolErrorsCodesById[code] ?? `error ${code}`);
}

export function leaderOf({ name, leaders }: Topic, partition: number): Address {
  const leader = leaders[partition];
  if (leader === undefined) throw new Error(`Partition ${partition} of '${name}' has no leader`);
  return leader;
}

export function nameOf({ host, port }: Address): string {
  return `${host}:${port}`;
}

function distinct(addresses: readonly Address[]): Address[] {
  return [...new Map(addresses.map((address) => [nameOf(address), address])).values()];
}
