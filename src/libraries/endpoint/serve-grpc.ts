/**
 * Serves an endpoint of the official TypeScript SDK over gRPC, for deployments that are registered
 * as `grpc://host:port`.
 */
import { once } from "node:events";
import { Readable } from "node:stream";
import {
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  status,
} from "@grpc/grpc-js";
import { loadProtobufCodecs, protoCodecOf } from "#core/messages/message";
import { warnOfUnknown } from "#libraries/client/options";

/** The handler that `createEndpointHandler` of `@restatedev/restate-sdk/fetch` returns. */
export type FetchHandler = (request: Request) => Promise<Response>;

/** The options of `serveGrpc`. */
export interface ServeOptions {
  /** The port to listen on. With 0, the system picks a free port. */
  readonly port: number;
  /** The address to listen on. Defaults to all IPv4 addresses of this machine. */
  readonly host?: string;
  /** Enables TLS with this key and certificate, both in PEM format. The default is plaintext. */
  readonly tls?: { readonly key: string; readonly certificate: string };
}

/** A running gRPC endpoint. */
export interface ServedEndpoint {
  readonly port: number;
  /**
   * Stops accepting requests, and resolves when the running handlers have ended or suspended. Stet
   * lets them suspend between two steps, and resumes them on another worker.
   */
  close(): Promise<void>;
}

type Exchange = ServerDuplexStream<Uint8Array, Uint8Array>;

const piece = protoCodecOf<{ data: Uint8Array }>("stet.deployment.v1.Piece");
const NO_BYTES = new Uint8Array(0);
const MESSAGE_BYTES_MAX = 128 * 1024 * 1024;
/** Matches the metadata that belongs to the transport, and is not passed on as headers. */
const TRANSPORT_NAME = /^(grpc-.*|content-type|te|stet-method|stet-path)$/;
const RENAMED = /^stet-(content-type|accept)$/;
/** A dummy origin, since a `Request` needs a full URL. */
const BASE = "http://deployment";

/**
 * Serves handlers over gRPC, and resolves once the server is listening.
 *
 * @param handler create it with `bidirectional: true`, or handlers suspend at each wait
 */
export async function serveGrpc(
  handler: FetchHandler,
  options: ServeOptions,
): Promise<ServedEndpoint> {
  warnOfUnknown(options, "serveGrpc", "port, host, tls");
  const { port, host = "0.0.0.0", tls } = options;
  const server = new Server({
    "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
    "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
  });
  await loadProtobufCodecs();
  const serialize = (data: Uint8Array): Buffer => piece.encode({ data });
  const deserialize = (message: Buffer): Uint8Array => piece.decode(message).data ?? NO_BYTES;
  const method = {
    path: "/stet.deployment.v1.Deployment/Exchange",
    requestStream: true,
    responseStream: true,
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  };
  server.addService(
    { Exchange: method },
    {
      Exchange: (exchange: Exchange) => {
        answer(exchange, handler).catch((error: unknown) => {
          exchange.emit("error", { code: status.UNKNOWN, details: String(error) });
        });
      },
    },
  );
  const boundPort = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`${host}:${port}`, credentialsOf(tls), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  return {
    port: boundPort,
    close: () => new Promise((resolve) => server.tryShutdown(() => resolve())),
  };
}

function credentialsOf(tls: ServeOptions["tls"]): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  const pair = { private_key: Buffer.from(tls.key), cert_chain: Buffer.from(tls.certificate) };
  return ServerCredentials.createSsl(null, [pair]);
}

/**
 * Keeps each request alive. A request's signal stops firing once the request is garbage-collected,
 * which would happen when a handler keeps only the signal.
 */
const requests = new WeakMap<Exchange, Request>();

async function answer(exchange: Exchange, handler: FetchHandler): Promise<void> {
  const left = new AbortController();
  exchange.on("cancelled", () => left.abort());
  const request = requestOf(exchange, left.signal);
  requests.set(exchange, request);
  const response = await handler(request);
  const metadata = new Metadata();
  metadata.set("stet-status", String(response.status));
  for (const [name, value] of response.headers) {
    metadata.set(name === "content-type" ? "stet-content-type" : name, value);
  }
  exchange.sendMetadata(metadata);
  for await (const part of response.body ?? []) {
    if (left.signal.aborted) return;
    if (!exchange.write(part)) await Promise.race([once(exchange, "drain"), aborted(left.signal)]);
  }
  exchange.end();
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted ? Promise.resolve() : once(signal, "abort");
}

function requestOf(exchange: Exchange, signal: AbortSignal): Request {
  const { metadata } = exchange;
  const headers = new Headers();
  for (const [name, value] of Object.entries(metadata.getMap())) {
    if (!TRANSPORT_NAME.test(name)) headers.set(name.replace(RENAMED, "$1"), String(value));
  }
  const method = String(metadata.get("stet-method")[0] ?? "POST");
  const url = new URL(String(metadata.get("stet-path")[0] ?? "/"), BASE);
  if (method === "GET") return new Request(url, { method, headers, signal });
  const body = Readable.toWeb(exchange) as ReadableStream<Uint8Array<ArrayBuffer>>;
  return new Request(url, { method, headers, signal, body, duplex: "half" });
}
