/** The connection to a collector, over HTTP or gRPC. */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { type ProxyRules, proxyAgentOptions } from "#platform/outbound/index";
import type { CollectorSettings } from "./settings.ts";

export interface Collector {
  /** Sends one request, and resolves with the answer. Rejects after the timeout at the latest. */
  send(body: Uint8Array): Promise<Uint8Array>;
  close(): void;
}

/** The collector would refuse the same request again. Other errors are worth a retry. */
export class FinalRefusal extends Error {
  override readonly name = "FinalRefusal";
}

export interface CollectorRoute {
  readonly proxies: ProxyRules;
  readonly trustSystem: () => void;
}

type Pems = Partial<Record<keyof CollectorSettings["files"], Buffer>>;

const ANSWER_BYTES_MAX = 64 * 1024;
/** As the specification of OTLP lists them. */
const RETRIED_HTTP_STATUSES = [429, 502, 503, 504];
const RETRIED_GRPC_STATUSES = [1, 4, 10, 11, 14, 15];
const GRPC_METHOD = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
const GRPC_RECONNECT_MS_MAX = 5_000;

/** Connects with the first request. @throws Error if a certificate cannot be read */
export async function openCollector(
  settings: CollectorSettings,
  { proxies, trustSystem }: CollectorRoute,
): Promise<Collector> {
  const { url, files, protocol } = settings;
  const secure = url.protocol === "https:";
  if (secure) trustSystem();
  const paths = Object.entries(secure ? files : {});
  const pems: Pems = Object.fromEntries(
    paths.flatMap(([name, path]) => (path === undefined ? [] : [[name, readFileSync(path)]])),
  );
  const port = Number(url.port || (secure ? 443 : 80));
  if (protocol === "grpc") return await overGrpc(settings, pems, `${url.hostname}:${port}`);
  const proxy = proxies.proxyFor({ secure, host: url.hostname.replace(/^\[|]$/g, ""), port });
  const options = { keepAlive: true, ...pems, ...proxyAgentOptions(proxy) };
  return overHttp(settings, secure ? new https.Agent(options) : new http.Agent(options));
}

function overHttp(settings: CollectorSettings, agent: http.Agent): Collector {
  const { url, usesGzip, timeoutMs } = settings;
  const headers = {
    ...settings.headers,
    "content-type":
      settings.protocol === "http/json" ? "application/json" : "application/x-protobuf",
    ...(usesGzip && { "content-encoding": "gzip" }),
  };
  const { request } = url.protocol === "https:" ? https : http;
  return {
    async send(plain) {
      const body = usesGzip ? await promisify(gzip)(plain) : plain;
      const signal = AbortSignal.timeout(timeoutMs);
      try {
        const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
          request(url, { method: "POST", headers, agent, signal }, resolve)
            .on("error", reject)
            .end(body);
        });
        return await readAnswer(response);
      } catch (error) {
        throw signal.aborted ? new Error(`no answer within ${timeoutMs} ms`) : error;
      }
    },
    close: () => agent.destroy(),
  };
}

async function readAnswer(response: http.IncomingMessage): Promise<Uint8Array> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of response as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > ANSWER_BYTES_MAX) break;
    parts.push(part);
  }
  const { statusCode: status = 0 } = response;
  if (status >= 200 && status < 300) return Buffer.concat(parts);
  const text = `HTTP status ${status}`;
  throw RETRIED_HTTP_STATUSES.includes(status) ? new Error(text) : new FinalRefusal(text);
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
            if (error === null) return resolve(answer ?? new Uint8Array());
            // The rest of a refusal is the collector's text, which may repeat our credentials.
            const refusal = new FinalRefusal(`gRPC status ${grpc.status[error.code]}`);
            return reject(RETRIED_GRPC_STATUSES.includes(error.code) ? error : refusal);
          },
        );
      }),
    close: () => client.close(),
  };
}
