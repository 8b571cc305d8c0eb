import { HeaderBlockWriter } from "#http2/header-block-writer";

/** Indexes into the HPACK static table (RFC 7541, appendix A). */
const STATUS_NAME = 8;
const STATUS_INDEXES: ReadonlyMap<number, number> = new Map([
  [200, 8],
  [204, 9],
  [206, 10],
  [304, 11],
  [400, 12],
  [404, 13],
  [500, 14],
]);

/** The parts of a response head that the server adds to the route's status and headers. */
export interface ResponseFraming {
  readonly date: string;
  /** Undefined if the response has no Content-Length, as when it is streamed. */
  readonly bodyLength: number | undefined;
}

/** Encodes the heads and trailers of responses. All connections share one instance. */
export class ResponseHeaderEncoder {
  readonly #writer = new HeaderBlockWriter();

  /**
   * Encodes a response's status and headers with HPACK. The buffer is valid until the next call.
   */
  head(
    { status, headers }: { readonly status: number; readonly headers: readonly string[] },
    { date, bodyLength }: ResponseFraming,
  ): Buffer {
    const writer = this.#writer;
    this.#start(status);
    this.#writeAll(headers);
    if (bodyLength !== undefined) writer.writeField("content-length", String(bodyLength));
    writer.writeField("date", date);
    return writer.bytes;
  }

  /** Returns an interim (1xx) head. The buffer is valid until the next call. */
  interim(status: number): Buffer {
    this.#start(status);
    return this.#writer.bytes;
  }

  /** Encodes trailers with HPACK. The buffer is valid until the next call. */
  trailers(headers: readonly string[]): Buffer {
    this.#writer.start();
    this.#writeAll(headers);
    return this.#writer.bytes;
  }

  #start(status: number): void {
    this.#writer.start();
    const index = STATUS_INDEXES.get(status);
    if (index === undefined) this.#writer.writeValue(STATUS_NAME, String(status));
    else this.#writer.writeIndexed(index);
  }

  #writeAll(headers: readonly string[]): void {
    for (let i = 0; i + 1 < headers.length; i += 2) {
      this.#writer.writeField(headers[i] as string, headers[i + 1] as string);
    }
  }
}
