/**
 * Wraps grpc-js, which no other file loads. It dials and accepts connections that carry one stream
 * each. Between nodes of this version, the Raft stream goes through `raft-stream.ts` instead.
 *
 * The library is loaded when the first connection is made or accepted, so that a node without peers
 * does not pay for it. Messages pass through as bytes, and proto/node.proto defines their contents.
 */
import type { Http2Server, ServerOptions } from "node:http2";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";

import type * as GrpcLibrary from "@grpc/grpc-js";

import { ClusterError } from "#base/cluster-error";
import { STREAM_MESSAGE_BYTES_MAX } from "#base/size-limits";
import { decodeError, encodeError } from "./calls-codec.ts";
import type { DialStep } from "./dial-deadline.ts";
import type { FrameSink } from "./frame-queue.ts";
import { decodeHello, encodeHello, type Hello, type LinkPurpose } from "./hello.ts";
import type { HostAddresses } from "./host-addresses.ts";
import type { LinkSecurity } from "./link-security.ts";
import { RESOLVED_SCHEME, ResolvedTarget, resolvedTargetOf } from "./resolved-target.ts";

export type GrpcModule = (typeof GrpcLibrary)["default"];

export interface DialedStreamEvents {
  /** Called when a further step of the dial begins. */
  onStep(step: DialStep): void;
  /**
   * Called when the remote node has accepted the stream and sent its greeting. Messages may be
   * written from then on.
   */
  onOpen(hello: Hello): void;
  onMessage(bytes: Uint8Array): void;
  /** Called once when the connection ends or cannot be established, but not after `destroy`. */
  onEnd(error: ClusterError): void;
}

/** A connection with one stream. */
export interface NodeStream extends FrameSink {
  /** Bytes received on the connection, including those of incomplete messages. */
  readonly bytesRead: number;
  /** Ends the stream and its connection immediately. Messages in flight may be lost. */
  destroy(): void;
}

/** A stream that another node has opened, before it is accepted. */
export interface IncomingStream {
  readonly hello: Hello;
  /** The connection that carries the stream. */
  readonly connection: Duplex | undefined;
  /**
   * Accepts the stream and sends this node's greeting. `events` then receives the messages and the
   * end.
   */
  accept(own: Hello, events: IncomingStreamEvents): AcceptedStream;
  /** Refuses the stream with an error for the caller. */
  refuse(error: ClusterError): void;
}

export interface IncomingStreamEvents {
  onMessage(bytes: Uint8Array): void;
  /** Called once when the caller has finished writing or has disconnected. */
  onEnd(): void;
}

/** An accepted stream. While it is paused, incoming messages are held back. */
export interface AcceptedStream extends NodeStream {
  pause(): void;
  resume(): void;
}

/** Handles the streams and provisioning calls that a node receives. */
export interface InboundHandler {
  take(purpose: LinkPurpose, stream: IncomingStream): void;
  /**
   * Handles Restate's `ProvisionCluster` call.
   *
   * @param read reads the request. No part of it is read before this is called.
   */
  provision(connection: Duplex | undefined, read: () => Promise<Uint8Array>): Promise<Uint8Array>;
}

/** The address, stream type, handshake message and security of a new connection. */
export interface DialOptions {
  readonly address: string;
  readonly purpose: LinkPurpose;
  readonly hello: Hello;
  readonly security: LinkSecurity | undefined;
  readonly hosts: HostAddresses;
  /** See `DialDeadline.addressMs`. grpc-js needs none, since its attempts overlap. */
  readonly addressMs?: number;
}

export const PATHS: Readonly<Record<LinkPurpose, string>> = {
  raft: "/stet.node.v1.NodeLink/Raft",
  calls: "/stet.node.v1.NodeLink/Calls",
  snapshot: "/stet.node.v1.NodeLink/Snapshot",
};
const PROVISION_PATH = "/restate.node_ctl_svc.NodeCtlSvc/ProvisionCluster";
/**
 * Maps error codes to gRPC statuses, for clients that read only the status. Such clients retry
 * after any error that is not listed.
 */
const STATUSES: Readonly<Record<string, keyof GrpcModule["status"]>> = {
  ALREADY_PROVISIONED: "ALREADY_EXISTS",
  CALLER_REFUSED: "PERMISSION_DENIED",
  INVALID_REQUEST: "INVALID_ARGUMENT",
};
export const HELLO_KEY = "stet-hello-bin";
export const ERROR_KEY = "stet-error-bin";
/**
 * The HTTP/2 flow control window: the bytes that may be in flight on a connection before the
 * receiver reads them. The Raft stream may exceed it on a far link (`SendWindow`).
 */
export const WINDOW_BYTES = 1024 * 1024;

const COMMON_OPTIONS = {
  "grpc.max_receive_message_length": STREAM_MESSAGE_BYTES_MAX,
  "grpc.max_send_message_length": -1,
  "grpc.enable_channelz": 0,
  "grpc-node.flow_control_window": WINDOW_BYTES,
};

const DIAL_OPTIONS = {
  ...COMMON_OPTIONS,
  // Each stream gets a separate connection, and the dialing node handles retries itself.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_retries": 0,
  // Disable the retry buffer, with which a write's callback would run before the write completes.
  // Frames then accumulate during a write and form one message. Otherwise grpc-js would send many
  // small messages, one per event loop turn.
  "grpc.per_rpc_retry_buffer_size": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
};

export async function loadGrpc(): Promise<GrpcModule> {
  // grpc-js is CommonJS, so a bundle exposes only its default export.
  const { default: grpc } = await import("@grpc/grpc-js");
  grpc.experimental.registerResolver(RESOLVED_SCHEME, ResolvedTarget);
  return grpc;
}

/** Connects to a node and opens one gRPC stream: for Raft messages, RPCs or a snapshot. */
export function dialNodeStream(
  grpc: GrpcModule,
  options: DialOptions,
  events: DialedStreamEvents,
): NodeStream {
  return new DialedStream(grpc, options, events);
}

/** `host:port` of an address, which may be given as a URL. */
export function toHostPort(address: string): string {
  return address.replace(/^https?:\/\//, "").replace(/\/+$/, "");
}

/** Splits an address. An IPv6 host loses its brackets, and the default port is that of gRPC. */
export function splitAddress(address: string): { readonly host: string; readonly port: number } {
  const [, host = "", port = "443"] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(toHostPort(address)) ?? [];
  return { host, port: Number(port) };
}

/** Creates the error for a connection that has ended, or could not be made. */
export function endedError(address: string, reason: string, details = {}): ClusterError {
  return new ClusterError("NODE_UNREACHABLE", `Connection to ${address} ended: ${reason}`, {
    details: { address, ...details },
  });
}

/** Normalizes an address to `host:port`, keeping an `https://` prefix, which selects TLS. */
export function normalizeDialAddress(address: string): string {
  return address.startsWith("https://") ? `https://${toHostPort(address)}` : toHostPort(address);
}

/** True if the error says that no process listens at the address. */
export function isRefusedConnection(error: ClusterError): boolean {
  return error.code === "NODE_UNREACHABLE" && error.message.includes("ECONNREFUSED");
}

/** Resets a connection, since a peer that does not read would keep it open after a close. */
export function resetSocket(socket: Socket): void {
  // Only an open TCP connection can be reset. A Unix socket has no port.
  if (socket.remotePort === undefined || socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}

/** Returns a connected socket, inside TLS if `protect` is given, and announces the dial's steps. */
export async function secureSocket(
  socket: Socket,
  protect: ReturnType<LinkSecurity["protect"]>,
  events: Pick<DialedStreamEvents, "onStep">,
): Promise<Socket> {
  if (protect !== undefined) events.onStep("tls");
  const secured = await (protect?.(socket) ?? socket);
  events.onStep("greeting");
  return secured;
}

/** Returns the target for grpc-js. A Unix socket has no name to look up. */
async function findTarget(address: string, hosts: HostAddresses): Promise<string> {
  if (address.startsWith("unix:")) return address;
  const { host, port } = splitAddress(address);
  return resolvedTargetOf(toHostPort(address), await hosts.resolve(host), port);
}

class DialedStream implements NodeStream {
  #client: GrpcLibrary.Client | undefined;
  #stream: GrpcLibrary.ClientDuplexStream<Uint8Array, Buffer> | undefined;
  #socket: Socket | undefined;
  #isEnded = false;

  constructor(grpc: GrpcModule, options: DialOptions, events: DialedStreamEvents) {
    const { address, hosts } = options;
    findTarget(address, hosts)
      .then((target) => this.#connect(grpc, { ...options, target }, events))
      .catch((error: Error) => this.#end(endedError(address, error.message), events));
  }

  get bytesRead(): number {
    return this.#socket?.bytesRead ?? 0;
  }

  write(bytes: Uint8Array, onWritten: () => void): void {
    this.#stream?.write(bytes, (error?: Error | null) => {
      if (!error && !this.#isEnded) onWritten();
    });
  }

  destroy(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (this.#socket !== undefined) resetSocket(this.#socket);
    this.#stream?.cancel();
    this.#client?.close();
  }

  #connect(
    grpc: GrpcModule,
    options: DialOptions & { readonly target: string },
    events: DialedStreamEvents,
  ): void {
    if (this.#isEnded) return;
    const { address, purpose, hello, security, target } = options;
    events.onStep("connect");
    const credentials = socketCredentials(grpc, async (socket) => {
      this.#socket = socket;
      if (this.#isEnded) socket.destroy();
      return secureSocket(socket, security?.protect(address), events);
    });
    this.#client = new grpc.Client(target, credentials, DIAL_OPTIONS);
    const metadata = new grpc.Metadata();
    metadata.set(HELLO_KEY, asBuffer(encodeHello(hello)));
    this.#stream = this.#client.makeBidiStreamRequest(PATHS[purpose], asBuffer, same, metadata);
    this.#stream.once("metadata", (answer) => this.#open(answer, events));
    this.#stream.on("data", (bytes: Buffer) => {
      if (!this.#isEnded) events.onMessage(bytes);
    });
    // Errors can be ignored, because every stream ends with a status that includes the error and
    // follows the last message.
    this.#stream.on("error", () => undefined);
    this.#stream.once("status", (status) => this.#end(toClusterError(status, address), events));
  }

  #end(error: ClusterError, events: DialedStreamEvents): void {
    if (this.#isEnded) return;
    this.destroy();
    events.onEnd(error);
  }

  #open(answer: GrpcLibrary.Metadata, events: DialedStreamEvents): void {
    if (this.#isEnded) return;
    const [encoded] = answer.get(HELLO_KEY);
    // Response headers without a handshake mean a refusal. The final status will give the reason.
    if (encoded === undefined) return;
    let hello: Hello;
    try {
      hello = decodeHello(encoded as Buffer);
    } catch (cause) {
      this.#end(unreadable(cause), events);
      return;
    }
    events.onOpen(hello);
  }
}

/** Accepts gRPC connections from other nodes. */
export class GrpcAcceptor {
  readonly #grpc: GrpcModule;
  readonly #server: GrpcLibrary.Server;
  readonly #injector: ReturnType<GrpcLibrary.Server["createConnectionInjector"]>;
  readonly #sockets = new Map<string, Duplex>();

  constructor(grpc: GrpcModule, inbound: InboundHandler) {
    this.#grpc = grpc;
    this.#server = new grpc.Server(COMMON_OPTIONS);
    widenWindows(this.#server);
    disableDecompression(this.#server);
    for (const purpose of Object.keys(PATHS) as LinkPurpose[]) {
      this.#server.register(
        PATHS[purpose],
        (call: ServerCall) => this.#greet(call, (stream) => inbound.take(purpose, stream)),
        asBuffer,
        same,
        "bidi",
      );
    }
    // Register this unary method as a stream, so that the caller can be checked before grpc-js
    // reads the request.
    const provision = (call: ServerCall) => this.#provision(call, inbound);
    this.#server.register(PROVISION_PATH, provision, asBuffer, same, "bidi");
    this.#injector = this.#server.createConnectionInjector(grpc.ServerCredentials.createInsecure());
  }

  /** Accepts a connection whose first bytes, still unread, are the HTTP/2 preface. */
  accept(socket: Duplex): void {
    const { remoteAddress, remotePort } = socket as Socket;
    const name = `${remoteAddress}:${remotePort}`;
    this.#sockets.set(name, socket);
    socket.once("close", () => {
      if (this.#sockets.get(name) === socket) this.#sockets.delete(name);
    });
    this.#injector.injectConnection(socket);
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
    this.#server.forceShutdown();
  }

  #provision(call: ServerCall, inbound: InboundHandler): void {
    const read = () =>
      new Promise<Uint8Array>((resolve, reject) => {
        const miss = () => reject(new ClusterError("INVALID_REQUEST", "The call has no request"));
        call.once("end", miss).once("cancelled", miss);
        call.once("data", (bytes: Buffer) => {
          call.pause();
          resolve(bytes);
        });
      });
    inbound.provision(this.#sockets.get(call.getPeer()), read).then(
      (answer) => {
        call.write(answer);
        call.end();
      },
      (error: ClusterError) => {
        const code = this.#grpc.status[STATUSES[error.code] ?? "UNAVAILABLE"];
        call.emit("error", { code, details: error.message });
      },
    );
  }

  #greet(call: ServerCall, onStream: (stream: IncomingStream) => void): void {
    const socket = this.#sockets.get(call.getPeer());
    const [encoded] = call.metadata.get(HELLO_KEY);
    const refuse = (error: ClusterError) => {
      call.emit("error", this.#toStatus(error));
    };
    let hello: Hello;
    try {
      hello = decodeHello(encoded as Buffer);
    } catch (cause) {
      refuse(unreadable(cause));
      return;
    }
    onStream({
      hello,
      connection: socket,
      refuse,
      accept: (own, events) => {
        const metadata = new this.#grpc.Metadata();
        metadata.set(HELLO_KEY, asBuffer(encodeHello(own)));
        call.sendMetadata(metadata);
        return serveStream(call, socket, events);
      },
    });
  }

  #toStatus(error: ClusterError): Error {
    const metadata = new this.#grpc.Metadata();
    metadata.set(ERROR_KEY, asBuffer(encodeError(error)));
    const code = this.#grpc.status.FAILED_PRECONDITION;
    return Object.assign(new Error(error.message), { code, details: error.message, metadata });
  }
}

/** The private members of a grpc-js server that this file patches. */
interface ServerInternals {
  readonly commonServerOptions: ServerOptions;
  createHttp2Server(credentials: GrpcLibrary.ServerCredentials): Http2Server;
}

/**
 * Raises the server's HTTP/2 flow control windows above the default 64 KiB. Otherwise an entry of
 * many megabytes would need a round trip for each piece, and delay everything behind it.
 *
 * grpc-js sets the window of outgoing connections only. Its version is pinned because this function
 * uses its internals.
 */
function widenWindows(server: GrpcLibrary.Server): void {
  const internals = server as unknown as ServerInternals;
  const { commonServerOptions } = internals;
  commonServerOptions.settings = {
    ...commonServerOptions.settings,
    initialWindowSize: WINDOW_BYTES,
  };
  const create = internals.createHttp2Server.bind(server);
  internals.createHttp2Server = (credentials) =>
    create(credentials).on("session", (session) => session.setLocalWindowSize(WINDOW_BYTES));
}

/**
 * Disables decompression by deleting the `grpc-encoding` header. Neither nodes nor the CLI compress
 * messages, and grpc-js would inflate a few kilobytes from another client up to the maximum message
 * size.
 */
function disableDecompression(server: GrpcLibrary.Server): void {
  const internals = server as unknown as ServerInternals;
  const create = internals.createHttp2Server.bind(server);
  internals.createHttp2Server = (credentials) =>
    create(credentials).prependListener("stream", (_stream, headers) => {
      delete headers["grpc-encoding"];
    });
}

type ServerCall = GrpcLibrary.ServerDuplexStream<Buffer, Uint8Array>;

function serveStream(
  call: ServerCall,
  socket: Duplex | undefined,
  events: IncomingStreamEvents,
): AcceptedStream {
  let isEnded = false;
  const end = () => {
    if (isEnded) return;
    isEnded = true;
    events.onEnd();
  };
  call.on("data", (bytes: Buffer) => {
    if (!isEnded) events.onMessage(bytes);
  });
  call.on("error", end);
  call.on("cancelled", end);
  call.on("close", end);
  call.on("end", () => {
    end();
    call.end();
  });
  return {
    write: (bytes, onWritten) => {
      call.write(bytes, (error?: Error | null) => {
        if (!error && !isEnded) onWritten();
      });
    },
    get bytesRead() {
      return (socket as Socket | undefined)?.bytesRead ?? 0;
    },
    pause: () => call.pause(),
    resume: () => call.resume(),
    destroy: () => {
      isEnded = true;
      socket?.destroy();
      call.destroy();
    },
  };
}

/**
 * Creates plaintext credentials that expose the socket.
 *
 * grpc-js gives no other access to the socket, which is needed to end a connection to a node that
 * has stopped reading. Its version is pinned because this function uses its internals.
 */
function socketCredentials(
  grpc: GrpcModule,
  prepare: (socket: Socket) => Promise<Socket>,
): GrpcLibrary.ChannelCredentials {
  class SocketCredentials extends grpc.ChannelCredentials {
    override compose(): GrpcLibrary.ChannelCredentials {
      return this;
    }

    _isSecure(): boolean {
      return false;
    }

    _equals(other: GrpcLibrary.ChannelCredentials): boolean {
      return other === this;
    }

    _createSecureConnector(
      ...[, , given]: Parameters<GrpcLibrary.ChannelCredentials["_createSecureConnector"]>
    ): ReturnType<GrpcLibrary.ChannelCredentials["_createSecureConnector"]> {
      const credentials = given ?? grpc.CallCredentials.createEmpty();
      return {
        connect: async (socket) => ({ socket: await prepare(socket), secure: false }),
        waitForReady: async () => undefined,
        getCallCredentials: () => credentials,
        destroy: () => undefined,
      };
    }
  }
  return new SocketCredentials();
}

function toClusterError(status: GrpcLibrary.StatusObject, address: string): ClusterError {
  const [encoded] = status.metadata?.get(ERROR_KEY) ?? [];
  if (encoded !== undefined) {
    const error = decodeError(encoded as Buffer);
    if (error instanceof ClusterError) return error;
  }
  const isMute = status.details.includes("Protocol error");
  const reason = isMute ? "it may take TLS only: write https://" : status.details;
  return endedError(address, reason, { status: status.code, ...(isMute ? { isMute } : {}) });
}

export function unreadable(cause: unknown): ClusterError {
  return new ClusterError("PROTOCOL_MISMATCH", "The greeting of a node is not readable", { cause });
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function same(bytes: Buffer): Buffer {
  return bytes;
}
