// What the links of node 1 depend on, in virtual time. Its gRPC library connects to nothing: the
// test plays the other end of each stream in `dials`.
import { EventEmitter } from "node:events";
import { vi } from "vitest";
import { type GrpcModule, HELLO_KEY } from "../../../../cluster/transport/grpc.ts";
import { createHello, encodeHello } from "../../../../cluster/transport/hello.ts";
import { HostAddresses } from "../../../../cluster/transport/host-addresses.ts";
import {
  DEFAULT_TRANSPORT_SETTINGS,
  type SharedLinkDependencies,
} from "../../../../cluster/transport/link-environment.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

export const ADDRESS = "n2.invalid:5122";

export function identityOf(nodeId: number) {
  return {
    clusterName: "test",
    clusterFingerprint: 7n,
    nodeId,
    generation: 1,
    advertisedAddress: "",
  };
}

interface Credentials {
  _createSecureConnector(): { connect(socket: object): Promise<unknown> };
}

/** A client of grpc-js, and its only stream. */
class Dial extends EventEmitter {
  readonly target: string;
  readonly ended: string[] = [];
  readonly write = vi.fn((_: Uint8Array, done: (error?: Error) => void) => done());
  readonly cancel = () => this.ended.push("stream");
  readonly close = () => this.ended.push("client");
  readonly makeBidiStreamRequest = () => this;
  readonly #credentials: Credentials;

  constructor(target: string, credentials: Credentials) {
    super();
    this.target = target;
    this.#credentials = credentials;
  }

  connect(): Promise<unknown> {
    const socket = { destroy: () => this.ended.push("socket") };
    return this.#credentials._createSecureConnector().connect(socket);
  }

  greet(hello = encodeHello(createHello(identityOf(2), 0))): void {
    this.emit("metadata", new Map([[HELLO_KEY, [hello]]]));
  }
}

export function fakeLink(more: object = {}) {
  const { world, options, logged } = surroundings();
  const dials: Dial[] = [];
  class Client extends Dial {
    readonly number = dials.push(this);
  }
  const grpc = stub<GrpcModule>({
    Client,
    Metadata: Map,
    ChannelCredentials: Object,
    CallCredentials: { createEmpty() {} },
  });
  const lookUp = vi.fn(async () => [{ address: "127.0.0.1", family: 4 }]);
  const environment = stub<SharedLinkDependencies>({
    ...options,
    settings: DEFAULT_TRANSPORT_SETTINGS,
    hosts: new HostAddresses(world, lookUp, options.clock),
    warnings: { warn: (_key: string, text: string) => logged.push(text) },
    identity: () => identityOf(1),
    grpc: async () => grpc,
    busyShare: () => 0,
    downNodes: () => [],
    hurryTick() {},
    spread() {},
    refused() {},
    ...more,
  });
  /** Resolves with the newest stream, after some time. */
  const dialAfter = (ms: number) => world.runFor(ms).then(() => dials.at(-1) as Dial);
  return { world, logged, environment, grpc, lookUp, dials, dialAfter };
}
