import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { Semaphore } from "#async/semaphore";
import { ByteGatherer } from "#base/byte-gatherer";
import { WireFormatError } from "#base/byte-reader";
import type { ScheduledCall } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import type { Operation } from "#base/operation";
import { NODE_STREAM_OPERATIONS } from "#base/service-table";
import { STREAM_MESSAGE_BYTES_MAX } from "#base/size-limits";
import { CallServer } from "./call-server.ts";
import { callerOf } from "./callers.ts";
import { sinkOfParts, writeToSink } from "./frame-queue.ts";
import {
  type AcceptedStream,
  type InboundHandler,
  type IncomingStream,
  splitAddress,
} from "./grpc.ts";
import {
  createHello,
  findHelloMismatch,
  isClusterMember,
  type LinkPurpose,
  type NodeIdentity,
} from "./hello.ts";
import type { HostSighting } from "./host-addresses.ts";
import type { InboundPeerStream, InboundRaftStream } from "./inbound-peer-stream.ts";
import type { SharedLinkDependencies } from "./link-environment.ts";
import type { LocalServices } from "./local-services.ts";
import { handleProvisionCluster } from "./node-control.ts";
import type { Peer } from "./peer.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import type { SnapshotHandler } from "./snapshot-transport.ts";

/** The maximum number of snapshots that are received concurrently. */
const INCOMING_SNAPSHOTS_MAX = 2;

export interface InboundStreamsOptions {
  readonly environment: SharedLinkDependencies;
  readonly services: LocalServices;
  /**
   * Returns the `Peer` for a cluster member that opens a stream, and registers it if it is new.
   * Returns an error if the member is refused.
   */
  admit(identity: NodeIdentity): Peer | ClusterError;
  isPeerHost(host: string): boolean;
  onExpected(caller: NodeIdentity): void;
  snapshotHandler(): SnapshotHandler | undefined;
}

/**
 * Maps each kind of stream between nodes to the operation that the audit log records for it. An RPC
 * stream gets the generic operation `connect`, since its services are not known when it opens.
 */
const OPERATIONS: Readonly<Record<LinkPurpose, Operation>> = {
  ...NODE_STREAM_OPERATIONS,
  calls: { ...NODE_STREAM_OPERATIONS.raft, name: "connect", text: "Call services of this node" },
};

/**
 * Checks the greetings of incoming streams, and routes their messages to the peer, the call server
 * or the snapshot receiver.
 */
export class InboundStreams implements InboundHandler {
  readonly #options: InboundStreamsOptions;
  readonly #snapshots = new Semaphore(INCOMING_SNAPSHOTS_MAX);

  constructor(options: InboundStreamsOptions) {
    this.#options = options;
  }

  /** Accepts or refuses an incoming stream. */
  take(purpose: LinkPurpose, stream: IncomingStream): void {
    const { environment } = this.#options;
    const own = environment.identity();
    const { hello } = stream;
    const distrust = this.#distrustOf(stream);
    if (distrust !== undefined) {
      const { connection } = stream;
      this.#options.services.witness?.refused({ operation: OPERATIONS[purpose], connection });
    }
    const isExpected = hello.targetNodeId !== 0 && hello.identity.clusterName === own.clusterName;
    if (distrust === undefined && isExpected && !isClusterMember(own)) {
      this.#options.onExpected(hello.identity);
    }
    const mismatch =
      distrust === undefined
        ? findHelloMismatch(own, hello, purpose)
        : new ClusterError("CALLER_REFUSED", `Node ${own.nodeId} refuses this caller: ${distrust}`);
    const peer = mismatch ?? this.#findPeer(hello.identity);
    if (peer instanceof ClusterError) {
      const { nodeId, advertisedAddress } = hello.identity;
      const key = `rejected ${advertisedAddress} ${nodeId} ${peer.code}`;
      environment.warnings.warn(key, "Rejected a peer connection", {
        nodeId,
        address: advertisedAddress,
        purpose,
        code: peer.code,
        reason: peer.message,
      });
      stream.refuse(peer);
      return;
    }
    this.#noteSource(stream);
    if (purpose === "calls") {
      this.#takeCalls(stream, peer);
    } else if (peer === undefined) {
      stream.refuse(new ClusterError("NODE_MISMATCH", "A node is not its own peer"));
    } else if (purpose === "raft") {
      this.#takeRaft(stream, peer);
    } else {
      this.#takeSnapshot(stream, peer);
    }
  }

  /**
   * Handles Restate's `ProvisionCluster` call. Its caller sends no greeting and is treated as a
   * tool, so it needs a tool's certificate and role.
   */
  async provision(
    connection: Duplex | undefined,
    read: () => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    const { environment, services } = this.#options;
    const trust = environment.security?.trust(connection);
    if (typeof trust === "object") {
      services.witness?.refused({ operation: OPERATIONS.calls, connection });
      const text = `The node refuses this caller: ${trust.refusal}`;
      environment.warnings.warn("provision refused", "A request to provision was refused", {
        reason: trust.refusal,
      });
      throw new ClusterError("CALLER_REFUSED", text);
    }
    const caller = { nodeId: 0, kind: "tools", connection } as const;
    return handleProvisionCluster(await read(), (payload) =>
      services.run({ service: "cluster.provision", caller }, payload, { onAbandoned() {} }),
    );
  }

  /**
   * Notes where an admitted node connects from. A node that joins under a new host name does not
   * count, since it has to prove that the name works.
   */
  #noteSource({ hello: { identity }, connection }: IncomingStream): void {
    const address = (connection as Socket | undefined)?.remoteAddress;
    if (address === undefined || callerOf(identity).kind === "tools") return;
    const { host } = splitAddress(identity.advertisedAddress);
    const { environment, isPeerHost } = this.#options;
    if (isPeerHost(host)) environment.hosts.noteCaller({ host, address });
  }

  /**
   * Returns the reason why the caller's certificate does not support its claimed identity, or
   * `undefined` if it does.
   */
  #distrustOf({ connection, hello }: IncomingStream): string | undefined {
    const trust = this.#options.environment.security?.trust(connection) ?? "node";
    if (typeof trust === "object") return trust.refusal;
    const isTool = callerOf(hello.identity).kind === "tools";
    return trust === "node" || isTool ? undefined : "its certificate is for tools, not for nodes";
  }

  /**
   * Returns the peer that sent a greeting, or `undefined` for tools and nodes that have not joined.
   */
  #findPeer(identity: NodeIdentity): Peer | ClusterError | undefined {
    const own = this.#options.environment.identity();
    if (!isClusterMember(identity) || !isClusterMember(own)) return undefined;
    if (identity.nodeId !== own.nodeId) return this.#options.admit(identity);
    // Same node id and generation: this process has connected to its own address, which is
    // harmless.
    if (identity.generation === own.generation) return undefined;
    return new ClusterError(
      identity.generation < own.generation ? "STALE_GENERATION" : "NODE_MISMATCH",
      `Node ${own.nodeId} is running already`,
      { details: { nodeId: own.nodeId, generation: own.generation } },
    );
  }

  #takeRaft(stream: IncomingStream, peer: Peer): void {
    const server = this.#createServer(stream, (run) => peer.defer(run));
    const requests = new ByteGatherer();
    const end = () => {
      server.close();
      peer.removeInbound(inbound);
    };
    const receive = (bytes: Uint8Array): void => peer.receiveRaft(bytes, inbound);
    const { hosts } = this.#options.environment;
    const served = this.#accept(stream, { receive, end }, hosts.sightings());
    const inbound: InboundRaftStream = {
      close: () => {
        served.destroy();
        end();
      },
      bytesRead: () => served.bytesRead,
      receiveRequests: (piece, isLast) => {
        peer.noteUse();
        requests.add(piece);
        if (requests.byteCount > STREAM_MESSAGE_BYTES_MAX) {
          throw new WireFormatError("A batch of requests is too large");
        }
        if (isLast) server.receive(requests.take());
      },
    };
    server.attach(
      sinkOfParts((parts, onWritten) => {
        if (!peer.respond(inbound, parts, onWritten)) writeToSink(served, parts, onWritten);
      }),
    );
    peer.addInbound(inbound);
    peer.setInboundRaft(inbound);
  }

  #createServer(stream: IncomingStream, defer: (run: () => void) => void): CallServer {
    const { environment, services } = this.#options;
    const caller = { ...callerOf(stream.hello.identity), connection: stream.connection };
    return new CallServer({ services, caller, defer, limits: environment.settings });
  }

  #takeCalls(stream: IncomingStream, peer: Peer | undefined): void {
    const server = this.#createServer(stream, this.#options.environment.defer);
    const served = this.#accept(stream, {
      receive: (bytes) => {
        peer?.noteUse();
        server.receive(bytes);
      },
      end: () => {
        server.close();
        peer?.removeInbound(inbound);
      },
    });
    const inbound: InboundPeerStream = {
      close: () => {
        served.destroy();
        server.close();
      },
    };
    server.attach(served);
    peer?.addInbound(inbound);
  }

  #takeSnapshot(stream: IncomingStream, peer: Peer): void {
    const handler = this.#options.snapshotHandler();
    if (handler === undefined) {
      stream.refuse(new ClusterError("SNAPSHOT_ABORTED", "This node takes no snapshots yet"));
      return;
    }
    const receiver = new SnapshotReceiver({
      environment: this.#options.environment,
      fromNode: peer.nodeId,
      handler,
      acquire: () => this.#snapshots.acquire(),
    });
    let isOpen = true;
    let linger: ScheduledCall | undefined;
    const end = () => {
      isOpen = false;
      linger?.cancel();
      receiver.abort();
      peer.removeInbound(inbound);
    };
    const served = this.#accept(stream, { receive: (bytes) => receiver.receive(bytes), end });
    const inbound: InboundPeerStream = {
      close: () => {
        served.destroy();
        end();
      },
      suspect: () => receiver.suspect(),
    };
    peer.addInbound(inbound);
    void receiver.run(served).then(() => {
      // The sender closes the connection when it has read the outcome, unless it is gone.
      const { scheduler, settings } = this.#options.environment;
      if (isOpen) linger = scheduler.after(settings.snapshotIdleMs, inbound.close);
    });
  }

  #accept(
    stream: IncomingStream,
    events: { receive(bytes: Uint8Array): void; end(): void },
    sightings: readonly HostSighting[] = [],
  ): AcceptedStream {
    const { environment } = this.#options;
    const { nodeId } = stream.hello.identity;
    const hello = { ...createHello(environment.identity(), nodeId), sightings };
    const served = stream.accept(hello, {
      onMessage: (bytes) => {
        try {
          events.receive(bytes);
        } catch (error) {
          environment.logger.error("Could not decode a message from a peer", { nodeId, error });
          served.destroy();
          events.end();
        }
      },
      onEnd: events.end,
    });
    return served;
  }
}
