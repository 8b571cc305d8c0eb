import { ByteWriter } from "#base/byte-writer";
import {
  type ResponsePartSink,
  type StreamedResponse,
  sendResponseParts,
} from "#platform/listener/streamed-response";
import type { RequestHead } from "./request-head.ts";
import { mayHaveBody, writeResponseHead } from "./response-encoder.ts";

/**
 * Writes to the connection. Returns false if the caller must wait for the client to read before it
 * writes more.
 */
export type WriteToConnection = (part: string | Uint8Array) => boolean;

/**
 * A response chunk up to this size is copied into one buffer with its length line and CRLF, which
 * is cheaper than three socket writes.
 */
const COPY_BYTES_MAX = 16_384;
const LINE_END = Buffer.from("\r\n");

/**
 * Sends a streamed response over HTTP/1: with chunked encoding, or for HTTP/1.0 by closing the
 * connection at the end.
 */
export class StreamedResponseWriter implements ResponsePartSink {
  readonly #response: StreamedResponse;
  readonly #head: RequestHead;
  readonly #client = new AbortController();
  readonly #sent = Promise.withResolvers<void>();
  #write: WriteToConnection = () => true;
  #onDrain: (() => void) | undefined;

  constructor(response: StreamedResponse, head: RequestHead) {
    this.#response = response;
    this.#head = head;
  }

  get signal(): AbortSignal {
    return this.#client.signal;
  }

  /**
   * Resolves when the response is fully written or the client has disconnected. Rejects if the
   * response fails midway.
   */
  get sent(): Promise<void> {
    return this.#sent.promise;
  }

  /** True if closing the connection is the only way to mark the end of the response. */
  get endsConnection(): boolean {
    return this.#head.minorVersion === 0;
  }

  /**
   * Starts sending the head and the body. Skips the first `earlyBytes` of the head, which were
   * already sent to detect whether the client has disconnected.
   */
  start(
    write: WriteToConnection,
    {
      close,
      date,
      earlyBytes,
    }: { readonly close: boolean; readonly date: string; readonly earlyBytes: number },
  ): void {
    this.#write = write;
    const { method, minorVersion } = this.#head;
    const framing = { method, minorVersion, close, date, bodyLength: undefined };
    const head = new ByteWriter();
    writeResponseHead(head, this.#response, framing);
    write(head.written.subarray(earlyBytes));
    const isBodiless = !mayHaveBody(this.#response.status, method);
    const sending = isBodiless ? Promise.resolve() : this.#sendBody();
    sending.then(this.#sent.resolve, this.#sent.reject);
  }

  send(part: Uint8Array): Promise<void> | undefined {
    const canWriteMore = this.endsConnection ? this.#write(part) : this.#writeChunk(part);
    if (canWriteMore || this.signal.aborted) return undefined;
    return new Promise((resolve) => {
      this.#onDrain = resolve;
    });
  }

  /** Resumes sending after the socket's write buffer has drained. */
  drained(): void {
    this.#onDrain?.();
  }

  /** Stops sending, because the client has disconnected. */
  abort(): void {
    this.#client.abort();
    this.#onDrain?.();
    this.#sent.resolve();
  }

  #writeChunk(part: Uint8Array): boolean {
    const size = `${part.length.toString(16)}\r\n`;
    if (part.length > COPY_BYTES_MAX) {
      this.#write(size);
      const canWriteMore = this.#write(part);
      this.#write("\r\n");
      return canWriteMore;
    }
    const chunk = Buffer.allocUnsafe(size.length + part.length + LINE_END.length);
    chunk.set(part, chunk.write(size, "latin1"));
    chunk.set(LINE_END, size.length + part.length);
    return this.#write(chunk);
  }

  async #sendBody(): Promise<void> {
    await sendResponseParts(this.#response, this);
    if (this.signal.aborted || this.endsConnection) return;
    const trailers = this.#response.trailers?.() ?? [];
    let end = "0\r\n";
    for (let i = 0; i + 1 < trailers.length; i += 2)
      end += `${trailers[i]}: ${trailers[i + 1]}\r\n`;
    this.#write(`${end}\r\n`);
  }
}
