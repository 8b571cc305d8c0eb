/**
 * The request and the response that the SDK's handler gets from our HTTP/2 server. They have only
 * those members of Node's classes that the SDK uses; `fallback.ts` checks its version.
 */
import type { Http2Exchange } from "#platform/http2-server/http2-exchange";
import type { RequestHead } from "#platform/http2-server/request-head";
import { freeCore, type SdkCore } from "./sdk-cores.ts";
import { namesWorker, WORKER_HEADER } from "./worker-transport.ts";

type Callback = (error?: Error) => void;

/** If a proxy repeats one of these, the first value counts, as in `node:http2`. */
const SINGLE_HEADERS = new Set(["authorization", "content-length", "content-type", "user-agent"]);

export class LightRequest {
  readonly httpVersionMajor = 2;
  readonly url: string;
  readonly headers: Record<string, string>;
  readonly #parts: AsyncIterable<Uint8Array>;
  #onClose: (() => void) | undefined;

  constructor(exchange: Http2Exchange) {
    this.url = exchange.target;
    this.headers = headersOf(exchange.head);
    this.#parts = exchange.readParts();
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this.#parts[Symbol.asyncIterator]();
  }

  once(_event: "close", listener: () => void): void {
    this.#onClose = listener;
  }

  /** The listener runs users' code, so it waits until the connection has handled its frames. */
  emitClose(): void {
    void Promise.resolve().then(this.#onClose);
  }
}

export class LightResponse {
  /** The end of the response frees this core of its attempt. */
  core: SdkCore | undefined;
  readonly #exchange: Http2Exchange;
  readonly #workerName: string;
  #mayHaveBody = false;
  /**
   * These writes wait behind one that flow control holds back; the list is undefined if there is
   * none. Parallel steps write independently, but each waits for its own write.
   */
  #queued: (() => void)[] | undefined;

  constructor(exchange: Http2Exchange, workerName: string) {
    this.#exchange = exchange;
    this.#workerName = workerName;
  }

  writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    const fields = namesWorker(status) ? [WORKER_HEADER, this.#workerName] : [];
    for (const name of Object.keys(headers)) fields.push(name, headers[name] as string);
    this.#mayHaveBody = this.#exchange.beginResponse(status, fields);
  }

  /**
   * Calls back once the connection has buffered the bytes. It writes them in a `setImmediate` that
   * precedes the one in which the SDK starts a step, so a step that blocks does not hold them back.
   */
  write(bytes: Uint8Array, callback: Callback): void {
    if (this.#queued !== undefined) this.#queued.push(() => this.write(bytes, callback));
    else if (this.#exchange.isOver) callback(closedStreamError());
    else {
      const sent = this.#mayHaveBody ? this.#exchange.send(bytes) : undefined;
      if (sent === undefined) callback();
      else void this.#queueUntil(sent, callback);
    }
  }

  end(callback: Callback): void {
    if (this.#queued !== undefined) this.#queued.push(() => this.end(callback));
    else {
      this.#exchange.endResponse();
      if (this.core !== undefined) freeCore(this.core);
      callback();
    }
  }

  async #queueUntil(sent: Promise<void>, callback: Callback): Promise<void> {
    const queued: (() => void)[] = [];
    this.#queued = queued;
    await sent;
    this.#queued = undefined;
    callback(this.#exchange.isOver ? closedStreamError() : undefined);
    for (const retry of queued) retry();
  }
}

/** Handlers see these as `attemptHeaders`, where `node:http2` includes the pseudo-headers. */
function headersOf({ method, scheme, authority, target, headers }: RequestHead) {
  const byName: Record<string, string> = { ":method": method, ":scheme": scheme, ":path": target };
  if (authority !== undefined) byName[":authority"] = authority;
  for (let i = 0; i < headers.length; i += 2) {
    const name = headers[i] as string;
    const value = headers[i + 1] as string;
    if (!Object.hasOwn(byName, name)) byName[name] = value;
    else if (!SINGLE_HEADERS.has(name)) byName[name] += `, ${value}`;
  }
  return byName;
}

/** The SDK knows a lost connection by this code, and explains it in its log. */
function closedStreamError(): Error {
  return Object.assign(new Error("The stream is closed"), { code: "ERR_HTTP2_INVALID_STREAM" });
}
