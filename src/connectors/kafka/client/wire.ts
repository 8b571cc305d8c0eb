/**
 * Sends requests to brokers over sockets. A simulation can substitute its own `BrokerTransport`.
 */
import { isIP } from "node:net";
import * as kafka from "@platformatic/kafka";
import * as apis from "@platformatic/kafka/apis";
import type { Clock, Scheduler } from "#base/clock";
import { createFetchCodec, type FetchResponse } from "./fetch-response.ts";

export type BrokerAddress = kafka.Broker;

/**
 * For each Kafka request type: the lowest and highest version that Stet uses, and the library's
 * codec from which its TypeScript types come.
 */
const REQUESTS = {
  Metadata: [4, 12, apis.metadataV12],
  Produce: [3, 11, apis.produceV11],
  Fetch: [4, 17, apis.fetchV17],
  ListOffsets: [2, 9, apis.listOffsetsV9],
  FindCoordinator: [1, 6, apis.findCoordinatorV6],
  JoinGroup: [2, 9, apis.joinGroupV9],
  SyncGroup: [1, 5, apis.syncGroupV5],
  Heartbeat: [1, 4, apis.heartbeatV4],
  LeaveGroup: [1, 5, apis.leaveGroupV5],
  OffsetCommit: [3, 9, apis.offsetCommitV9],
  OffsetFetch: [3, 9, apis.offsetFetchV9],
} as const;

export type BrokerRequestName = keyof typeof REQUESTS;
type Codec<Name extends BrokerRequestName> = (typeof REQUESTS)[Name][2];
export type BrokerRequest<Name extends BrokerRequestName> = Parameters<
  Codec<Name>["createRequest"]
>;
export type BrokerResponse<Name extends BrokerRequestName> = Name extends "Fetch"
  ? FetchResponse
  : ReturnType<Codec<Name>["parseResponse"]>;
type Versions = apis.apiVersionsV3.ApiVersionsResponse["apiKeys"];
type Api = { async(connection: kafka.Connection, ...request: unknown[]): Promise<unknown> };

/**
 * A broker handles the requests of a connection in order, so requests that block get separate
 * connection pools.
 */
const DEDICATED_POOLS: Partial<Record<BrokerRequestName, string>> = {
  Fetch: "fetch",
  JoinGroup: "join",
};

/** The connections of one client. */
export interface BrokerTransport {
  /** Returns the newest version of a request that both sides support. */
  versionOf(address: BrokerAddress, name: BrokerRequestName): Promise<number>;
  /**
   * Sends a request. Rejects with a `ResponseError` if any part of the response has an error,
   * except for Fetch, whose error codes the caller must check.
   */
  ask<Name extends BrokerRequestName>(
    address: BrokerAddress,
    name: Name,
    request: BrokerRequest<Name>,
  ): Promise<BrokerResponse<Name>>;
  /** Closes the connections, which fails all pending requests. */
  close(): Promise<void>;
}

export interface BrokerTransportSettings {
  readonly clientId: string;
  readonly connection?: kafka.ConnectionOptions;
  /** Rejects if the node must not connect to this host. */
  readonly admit?: (host: string) => Promise<void>;
}

/** The clock, scheduler and network of Kafka clients, which a simulation can replace. */
export interface KafkaEnvironment {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  /** If this is omitted, clients use sockets. */
  readonly openWire?: (settings: BrokerTransportSettings) => BrokerTransport;
}

export class SocketBrokerTransport implements BrokerTransport {
  readonly #settings: BrokerTransportSettings;
  readonly #pools = new Map<string, kafka.ConnectionPool>();
  readonly #versions = new WeakMap<kafka.Connection, Versions>();
  #isClosed = false;

  constructor(settings: BrokerTransportSettings) {
    this.#settings = settings;
  }

  async versionOf(address: BrokerAddress, name: BrokerRequestName): Promise<number> {
    return (await this.#connect(address, name)).version;
  }

  async ask<Name extends BrokerRequestName>(
    address: BrokerAddress,
    name: Name,
    request: BrokerRequest<Name>,
  ) {
    const { connection, version } = await this.#connect(address, name);
    const codecs = apis as unknown as Record<string, Codec<"Fetch">>;
    const codec = codecs[`${name.charAt(0).toLowerCase()}${name.slice(1)}V${version}`];
    const api =
      codec && name === "Fetch" ? createFetchCodec(version, codec.createRequest) : codec?.api;
    try {
      return (await (api as Api).async(connection, ...request)) as BrokerResponse<Name>;
    } catch (error) {
      // Drop the connection, because later requests would queue behind the one that timed out.
      if (error instanceof kafka.TimeoutError) connection.socket.destroy();
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const closing = [...this.#pools.values()].map((pool) => {
      // Destroy the sockets, because a broker that hangs would never accept the remaining writes.
      for (const [, connection] of pool) connection.socket?.destroy();
      return pool.close();
    });
    await Promise.allSettled(closing);
  }

  async #connect(address: BrokerAddress, name: BrokerRequestName) {
    const { clientId, connection: options, admit } = this.#settings;
    // Hosted clusters route TLS by server name (SNI), but an IP address must not be sent as a
    // server name.
    const tlsServerName = isIP(address.host) === 0;
    const poolKey = `${DEDICATED_POOLS[name]} ${tlsServerName}`;
    const pool =
      this.#pools.get(poolKey) ?? new kafka.ConnectionPool(clientId, { ...options, tlsServerName });
    this.#pools.set(poolKey, pool);
    if (!pool.has(address)) await admit?.(address.host);
    if (this.#isClosed) throw new Error("The client is closed");
    const connection = await pool.get(address);
    const versions =
      this.#versions.get(connection) ??
      (await apis.apiVersionsV3.api.async(connection, "stet", "1")).apiKeys;
    this.#versions.set(connection, versions);
    const [lowest, highest] = REQUESTS[name];
    const { minVersion = 0, maxVersion = -1 } = versions.find((each) => each.name === name) ?? {};
    const version = Math.min(highest, maxVersion);
    if (version >= Math.max(lowest, minVersion)) return { connection, version };
    throw new Error(
      `The broker ${formatBrokerAddress(address)} knows no version of ${name} that Stet knows`,
    );
  }
}

export function formatBrokerAddress({ host, port }: BrokerAddress): string {
  return `${host}:${port}`;
}
