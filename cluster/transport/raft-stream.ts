/** Dials and accepts the gRPC stream `NodeLink.Raft` over a `SingleStream`. */
import { once } from "node:events";
import { type LookupFunction, Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Clock } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { decodeError, encodeError } from "./calls-codec.ts";
import { sinkOfParts } from "./frame-queue.ts";
import {
  type DialedStreamEvents,
  type DialOptions,
  ERROR_KEY,
  endedError,
  HELLO_KEY,
  type InboundHandler,
  type IncomingStreamEvents,
  type NodeStream,
  PATHS,
  resetSocket,
  secureSocket,
  splitAddress,
  toHostPort,
  unreadable,
} from "./grpc.ts";
import { decodeHello, encodeHello, type Hello } from "./hello.ts";
import type { Parts } from "./message-parts.ts";
import { SingleStream } from "./single-stream.ts";

const CONTENT_TYPE = { "content-type": "application/grpc" };
const FAILED_PRECONDITION = "9";

export class DialedRaftStream implements NodeStream {
  readonly #socket = new Socket();
  readonly #address: string;
  readonly #events: DialedStreamEvents;
  #stream: SingleStream | undefined;
  #isEnded = false;

  constructor(options: DialOptions, events: DialedStreamEvents, clock: Clock) {
    this.#address = options.address;
    this.#events = events;
    const fail = (error: NodeJS.ErrnoException) => this.#end(error.message || `${error.code}`);
    this.#socket.on("error", fail);
    this.#open(options, clock).catch(fail);
  }

  get bytesRead(): number {
    return this.#socket.bytesRead;
  }

  write(bytes: Uint8Array, onWritten: () => void): void {
    this.writeParts([bytes], onWritten);
  }

  writeParts(parts: Parts, onWritten: () => void): void {
    this.#stream?.write(parts, onWritten);
  }

  destroy(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#stream?.stop();
    resetSocket(this.#socket);
  }

  async #open(
    { address, hello, security, hosts, addressMs }: DialOptions,
    clock: Clock,
  ): Promise<void> {
    const authority = toHostPort(address);
    const { host, port } = splitAddress(address);
    const found = await hosts.resolve(host);
    if (this.#isEnded) return;
    this.#events.onStep("connect");
    const lookup: LookupFunction = (_host, _options, answer) =>
      setImmediate(answer, null, [...found]);
    const inTurn = { autoSelectFamily: true, autoSelectFamilyAttemptTimeout: addressMs };
    this.#socket.connect({ host, port, lookup, ...inTurn }).setNoDelay();
    await once(this.#socket, "connect");
    const socket = await secureSocket(this.#socket, security?.protect(address), this.#events);
    if (this.#isEnded) return;
    this.#stream = new SingleStream(socket, clock, {
      onHeaders: (fields) => this.#takeHeaders(fields),
      onMessage: (bytes) => this.#events.onMessage(bytes),
      onEnd: (reason) => this.#end(reason),
    });
    const target = { ":method": "POST", ":scheme": "http", ":path": PATHS.raft };
    this.#stream.sendHeaders({
      ...target,
      ":authority": authority,
      ...CONTENT_TYPE,
      te: "trailers",
      [HELLO_KEY]: toBase64(encodeHello(hello)),
    });
  }

  #takeHeaders(fields: ReadonlyMap<string, string>): boolean {
    const refusal = fields.get(ERROR_KEY);
    const error = refusal && decodeError(Buffer.from(refusal, "base64"));
    if (error instanceof ClusterError) this.#end(error);
    else if (fields.has("grpc-status")) this.#end(fields.get("grpc-message") ?? "it was ended");
    else if (fields.has(HELLO_KEY)) {
      const hello = readHello(fields);
      if (hello instanceof ClusterError) this.#end(hello);
      else this.#events.onOpen(hello);
    }
    return fields.has(HELLO_KEY);
  }

  #end(cause: ClusterError | string): void {
    if (this.#isEnded) return;
    this.destroy();
    this.#events.onEnd(cause instanceof ClusterError ? cause : endedError(this.#address, cause));
  }
}

/** Serves a connection for whose `first` bytes `beginsSingleStream` holds. */
export function acceptRaftStream(
  socket: Duplex,
  first: Buffer,
  inbound: InboundHandler,
  clock: Clock,
): void {
  let accepted: IncomingStreamEvents | undefined;
  let isGreeted = false;
  const destroy = (): void => {
    stream.stop();
    socket.destroy();
  };
  const refuse = (error: ClusterError): void => {
    const status = {
      "grpc-status": FAILED_PRECONDITION,
      [ERROR_KEY]: toBase64(encodeError(error)),
    };
    stream.sendHeaders({ ":status": "200", ...CONTENT_TYPE, ...status }, true);
  };
  const accept = (own: Hello, events: IncomingStreamEvents) => {
    accepted = events;
    const hello = toBase64(encodeHello(own));
    stream.sendHeaders({ ":status": "200", ...CONTENT_TYPE, [HELLO_KEY]: hello });
    return {
      ...sinkOfParts((parts, onWritten) => stream.write(parts, onWritten)),
      get bytesRead() {
        return (socket as Socket).bytesRead;
      },
      pause: () => void socket.pause(),
      resume: () => void socket.resume(),
      destroy,
    };
  };
  const stream = new SingleStream(
    socket,
    clock,
    {
      onHeaders(fields) {
        if (isGreeted || fields.get(":path") !== PATHS.raft) throw new Error("another request");
        isGreeted = true;
        const hello = readHello(fields);
        if (hello instanceof ClusterError) refuse(hello);
        else inbound.take("raft", { hello, connection: socket, accept, refuse });
        return accepted !== undefined;
      },
      onMessage: (bytes) => accepted?.onMessage(bytes),
      onEnd() {
        destroy();
        accepted?.onEnd();
      },
    },
    first,
  );
}

function readHello(fields: ReadonlyMap<string, string>): Hello | ClusterError {
  try {
    return decodeHello(Buffer.from(fields.get(HELLO_KEY) ?? "", "base64"));
  } catch (cause) {
    return unreadable(cause);
  }
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
