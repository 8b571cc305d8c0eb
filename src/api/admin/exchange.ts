import type { ServerResponse } from "node:http";
import { setImmediate as nextTurn } from "node:timers/promises";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import { ByteGatherer } from "#base/byte-gatherer";
import { printJson } from "#base/json-text";
import { awaitBodyTimeSlice } from "#platform/listener/body-throttle";
import type { HttpRequest, HttpResponse } from "#platform/listener/http-server";
import { AdminError } from "./admin-error.ts";
import { type BodyReservation, bodyTooLargeError } from "./body-size.ts";
import type { ReplyStream } from "./route.ts";

/** The smallest response body that is compressed. Smaller bodies are not worth it. */
const COMPRESSED_BYTES_MIN = 1024;
/** A request body is collected in blocks of about this size while it is read. */
const BLOCK_BYTES = 1024 * 1024;
const gzipAsync = promisify(gzip);
/** Caches compressed bodies, so that a body sent to several clients is compressed only once. */
const compressed = new WeakMap<Uint8Array, Promise<Uint8Array>>();

export interface BufferedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export interface ReadBodyOptions {
  readonly bytesMax: number;
  readonly hold: BodyReservation;
  /**
   * If true, assembling a large body yields to the event loop between blocks, so that calls are not
   * delayed.
   */
  readonly takesTurns: boolean;
}

/**
 * Reads a request's body as it was sent, without decompressing it.
 *
 * @throws AdminError if the body is too large, the budget for bodies is exhausted, or the client
 *   disconnects
 */
export async function readBody(
  request: HttpRequest,
  { bytesMax, hold, takesTurns }: ReadBodyOptions,
): Promise<Uint8Array> {
  if (Number(request.headers["content-length"]) > bytesMax)
    throw bodyTooLargeError(`${bytesMax} bytes`);
  const gathered = new ByteGatherer();
  const blocks: Uint8Array[] = [];
  let byteCount = 0;
  // Set `destroyOnReturn: false`, so that an error in the loop below leaves the connection open for
  // the error response.
  const body = request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
  try {
    for await (const chunk of body) {
      byteCount += chunk.length;
      if (byteCount > bytesMax) throw bodyTooLargeError(`${bytesMax} bytes`);
      hold.growTo(byteCount);
      gathered.add(chunk);
      // Node reads up to 2 MiB in one turn, and V8 may mark the heap for 5 ms at each chunk.
      if (takesTurns && byteCount > chunk.length) await nextTurn();
      if (gathered.byteCount < BLOCK_BYTES) continue;
      if (takesTurns) await awaitBodyTimeSlice();
      blocks.push(gathered.take());
    }
  } catch (cause) {
    if (cause instanceof AdminError) throw cause;
    // The client has disconnected. It cannot read this error, and the server has not failed.
    throw new AdminError("REQUEST_ABORTED", "The request was aborted", { form: "empty", cause });
  }
  if (blocks.length === 0) return gathered.take();
  const whole = new Uint8Array(byteCount);
  let at = 0;
  for (const block of [...blocks, gathered.take()]) {
    if (takesTurns) await awaitBodyTimeSlice();
    whole.set(block, at);
    at += block.length;
  }
  return whole;
}

export function jsonResponse(
  status: number,
  json: unknown,
  headers: Readonly<Record<string, string>> = {},
): BufferedResponse {
  return {
    status,
    headers: { "content-type": "application/json", ...headers },
    body: Buffer.from(printJson(json)),
  };
}

export function emptyResponse(
  status: number,
  headers: Readonly<Record<string, string>> = {},
): BufferedResponse {
  return { status, headers, body: Buffer.alloc(0) };
}

export function errorResponse(error: AdminError): BufferedResponse {
  const { status, message } = error;
  const headers = { "stet-error": error.code, ...error.headers };
  switch (error.form) {
    case "json":
      return jsonResponse(status, { message, restate_code: error.restateCode ?? null }, headers);
    case "message-only":
      return jsonResponse(status, { message }, headers);
    case "text": {
      const type = { "content-type": "text/plain; charset=utf-8" };
      return { status, headers: { ...type, ...headers }, body: Buffer.from(message) };
    }
    case "empty":
      return emptyResponse(status, headers);
  }
}

/**
 * Sends a complete response, compressed if the client accepts gzip and the body is large enough.
 */
export async function sendResponse(
  request: HttpRequest,
  response: HttpResponse,
  answer: BufferedResponse,
): Promise<void> {
  let { body } = answer;
  const headers: Record<string, string | number> = { ...answer.headers };
  if (body.length > 0 || answer.status === 304) headers["vary"] = "accept-encoding";
  const accepted = String(request.headers["accept-encoding"] ?? "");
  if (body.length >= COMPRESSED_BYTES_MIN && /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\b)/.test(accepted)) {
    const packed = compressed.get(body) ?? gzipAsync(body);
    compressed.set(body, packed);
    body = await packed;
    headers["content-encoding"] = "gzip";
  }
  // Send no `content-length` with 204 or 304, which never have a body (RFC 9110, 8.6).
  if (answer.status !== 204 && answer.status !== 304) headers["content-length"] = body.length;
  write(response, answer.status, headers);
  if (request.method === "HEAD" || body.length === 0) response.end();
  else response.end(body);
}

/** A response whose body is produced while it is sent. */
export interface StreamedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly stream: ReplyStream;
  /**
   * Aborts when the client disconnects. It is needed because an HTTP/2 response object does not
   * show that.
   */
  readonly client: AbortSignal;
}

/**
 * Streams a response body. Destroys the response if the producer fails, and stops when the client
 * disconnects.
 */
export async function sendStream(
  request: HttpRequest,
  response: HttpResponse,
  { status, headers, stream, client }: StreamedResponse,
): Promise<void> {
  const { contentType, whole } = stream;
  if (whole !== undefined) {
    write(response, status, {
      "content-type": contentType,
      "content-length": whole.length,
      ...headers,
    });
    if (request.method === "HEAD") response.end();
    else response.end(whole);
    return;
  }
  write(response, status, { "content-type": contentType, ...headers });
  if (request.method === "HEAD") {
    response.end();
    return;
  }
  let goOn: () => void = () => undefined;
  response.on("drain", () => goOn());
  client.addEventListener("abort", () => goOn());
  try {
    for await (const chunk of stream.chunks) {
      if (client.aborted) return;
      // The cast is needed because HTTP/1 and HTTP/2 responses both have `write`, but with
      // different overloads.
      const canWriteMore = (response as ServerResponse).write(chunk, (error) => {
        if (!error) stream.release?.(chunk);
      });
      if (canWriteMore) continue;
      await new Promise<void>((resolve) => {
        goOn = resolve;
      });
    }
    response.end();
  } catch (error) {
    response.destroy();
    throw error;
  }
}

function write(
  response: HttpResponse,
  status: number,
  headers: Readonly<Record<string, string | number>>,
): void {
  response.statusCode = status;
  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
}
