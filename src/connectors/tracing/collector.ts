/** The connection to a collector, over HTTP or gRPC. */
import { readFileSync } from "node:fs";
import type { Agent } from "node:http";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { ServiceError } from "@grpc/grpc-js";
import type { Clock } from "#base/clock";
import {
  httpAgentFor,
  IncompleteResponseError,
  type OutboundRules,
  sendBoundedRequest,
} from "#platform/outbound/bounded-request";
import { parseRetryAfter } from "#runtime/invoker/index";
import { readRetryDelayMs } from "./retry-info.ts";
import type { CollectorSettings } from "./settings.ts";

export interface Collector {
  /**
   * Sends one request, and resolves with the response body. Rejects after the timeout at the
   * latest.
   */
  send(body: Uint8Array): Promise<Uint8Array>;
  close(): void;
}

/** The collector would refuse the same request again. All other errors are retried. */
export class PermanentExportError extends Error {
  override readonly name = "PermanentExportError";
}

/** The collector has specified a delay before the retry. */
export class CollectorThrottledError extends Error {
  override readonly name = "CollectorThrottledError";
  readonly delayMs: number;

  constructor(status: string, delayMs: number) {
    super(`${status}, and it asks for a pause of ${Math.ceil(delayMs / 1_000)} s`);
    this.delayMs = delayMs;
  }
}

type Pems = Partial<Record<keyof CollectorSettings["files"], Buffer>>;

const ANSWER_BYTES_MAX = 64 * 1024;
/** The retryable statuses, as the OTLP specification lists them. */
const RETRIED_HTTP_STATUSES = [429, 502, 503, 504];
const RETRIED_GRPC_STATUSES = [1, 4, 10, 11, 14, 15];
/**
 * This status is retried only if the collector gives a delay, since it is also returned for a
 * message that is too large.
 */
const RESOURCE_EXHAUSTED = 8;
const GRPC_METHOD = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const GRPC_RECONNECT_MS_MAX = 5_000;

/**
 * Creates the client of a collector, which connects on its first request.
 *
 * @throws Error if a certificate cannot be read
 */
export async function openCollector(
  settings: CollectorSettings,
  way: OutboundRules,
  clock: Clock,
): Promise<Collector> {
  const { url, files, protocol } = settings;
  const secure = url.protocol === "https:";
  const paths = Object.entries(secure ? files : {});
  const pems: Pems = Object.fromEntries(
    paths.flatMap(([name, path]) => (path === undefined ? [] : [[name, readFileSync(path)]])),
  );
  if (protocol !== "grpc") {
    return overHttp(settings, httpAgentFor(url, way, { keepAlive: true, ...pems }), clock);
  }
  if (secure) way.trustSystem();
  return await overGrpc(settings, pems, `${url.hostname}:${url.port || (secure ? 443 : 80)}`);
}

function overHttp(settings: CollectorSettings, agent: Agent, clock: Clock): Collector {
  const { url, usesGzip, timeoutMs } = settings;
  const headers = {
    ...settings.headers,
    "content-type":
      settings.protocol === "http/json" ? "application/json" : "application/x-protobuf",
    ...(usesGzip && { "content-encoding": "gzip" }),
  };
  const request = { method: "POST", url, headers, timeoutMs, answerBytesMax: ANSWER_BYTES_MAX };
  return {
    async send(plain) {
      const body = usesGzip ? await promisify(gzip)(plain) : plain;
      const answer = await sendBoundedRequest({ ...request, body }, agent).catch(
        (error: unknown) => {
          // Use the status even if the body is incomplete: a retry would duplicate spans that the
          // collector has accepted.
          if (error instanceof IncompleteResponseError) return error.answer;
          throw error;
        },
      );
      if (answer.status >= 200 && answer.status < 300) return answer.body;
      const text = `HTTP status ${answer.status}`;
      if (!RETRIED_HTTP_STATUSES.includes(answer.status)) throw new PermanentExportError(text);
      const delayMs = parseRetryAfter(answer.headers["retry-after"], clock.nowMs());
      throw delayMs ? new CollectorThrottledError(text, delayMs) : new Error(text);
    },
    close: () => agent.destroy(),
  };
}

async function overGrpc(
  { url, headers, usesGzip, timeoutMs }: CollectorSettings,
  { ca, cert, key }: Pems,
  address: string,
): Promise<Collector> {
  const { default: grpc } = await import("@grpc/grpc-js");
  const { createSsl, createInsecure } = grpc.credentials;
  const credentials = url.protocol === "https:" ? createSsl(ca, key, cert) : createInsecure();
  const client = new grpc.Client(`dns:${address}`, credentials, {
    "grpc.default_compression_algorithm": usesGzip ? grpc.compressionAlgorithms.gzip : 0,
    "grpc.max_receive_message_length": ANSWER_BYTES_MAX,
    "grpc.max_reconnect_backoff_ms": GRPC_RECONNECT_MS_MAX,
  });
  const metadata = grpc.Metadata.fromHttp2Headers(headers);
  const asItIs = (bytes: Buffer): Buffer => bytes;
  return {
    send: (body) =>
      new Promise((resolve, reject) => {
        const request = Buffer.from(body.buffer, body.byteOffset, body.length);
        const options = { deadline: Date.now() + timeoutMs };
        client.makeUnaryRequest(
          GRPC_METHOD,
          asItIs,
          asItIs,
          request,
          metadata,
          options,
          (error, answer) => {
            if (error === null) resolve(answer ?? new Uint8Array());
            else reject(grpcRefusalOf(error, `gRPC status ${grpc.status[error.code]}`));
          },
        );
      }),
    close: () => client.close(),
  };
}

/**
 * Converts a gRPC error to a throttling error, a permanent error, or leaves it as retryable.
 * @param status replaces the collector's own message, which may echo the node's credentials
 */
function grpcRefusalOf(error: ServiceError, status: string): Error {
  const isRetried = RETRIED_GRPC_STATUSES.includes(error.code);
  const [details] = error.metadata.get("grpc-status-details-bin");
  const delayMs = details instanceof Uint8Array ? readRetryDelayMs(details) : undefined;
  if (delayMs !== undefined && (isRetried || error.code === RESOURCE_EXHAUSTED)) {
    return new CollectorThrottledError(status, delayMs);
  }
  return isRetried ? error : new PermanentExportError(status);
}
