/**
 * Encodes request heads with HPACK. The fields that all requests of a handler share (pseudo headers
 * and static fields) are encoded once, and then copied.
 */

import { HeaderBlockWriter, InvalidHeadError } from "#http2/header-block-writer";
import type { TransportRequest } from "../transport.ts";

/** Maximum of cached heads. When the cache is full, it is cleared. */
const CACHED_HEADS_MAX = 4096;
/** Indexes in the static table (RFC 7541, appendix A). */
const METHOD_GET = 2;
const METHOD_POST = 3;
const SCHEME_HTTP = 6;
const SCHEME_HTTPS = 7;
const AUTHORITY = 1;
const PATH = 4;

interface CachedHead {
  readonly method: string;
  readonly staticHeaders: TransportRequest["staticHeaders"];
  readonly bytes: Buffer;
}

/**
 * Encodes the request heads of one transport with HPACK. Transports must not share an encoder,
 * since its cache is keyed only by request path.
 */
export class HpackEncoder {
  readonly #scheme: "http" | "https";
  readonly #authority: string;
  readonly #heads = new Map<string, CachedHead>();
  readonly #fields = new HeaderBlockWriter();

  constructor(options: { readonly scheme: "http" | "https"; readonly authority: string }) {
    this.#scheme = options.scheme;
    this.#authority = options.authority;
  }

  /**
   * Encodes the head of a request.
   *
   * @returns a view of the encoder's own memory, valid until the next call
   * @throws InvalidHeadError if a field is not allowed or the block is too large
   */
  encode(request: TransportRequest): Buffer {
    const head = this.#cachedHead(request);
    this.#fields.start(head);
    for (const [name, value] of request.headers) this.#fields.writeField(name, value);
    return this.#fields.bytes;
  }

  forgetHeads(): void {
    this.#heads.clear();
  }

  #cachedHead(request: TransportRequest): Buffer {
    const cached = this.#heads.get(request.path);
    if (
      cached !== undefined &&
      cached.method === request.method &&
      cached.staticHeaders === request.staticHeaders
    ) {
      return cached.bytes;
    }
    if (this.#heads.size >= CACHED_HEADS_MAX) this.#heads.clear();
    const bytes = this.#encodeHead(request);
    const { method, staticHeaders } = request;
    this.#heads.set(request.path, { method, staticHeaders, bytes });
    return bytes;
  }

  #encodeHead(request: TransportRequest): Buffer {
    if (!request.path.startsWith("/") || !/^[\x21-\x7e]*$/.test(request.path)) {
      throw new InvalidHeadError(`Request path "${request.path}" is not a valid path`);
    }
    const fields = this.#fields;
    fields.start();
    fields.writeIndexed(request.method === "GET" ? METHOD_GET : METHOD_POST);
    fields.writeIndexed(this.#scheme === "http" ? SCHEME_HTTP : SCHEME_HTTPS);
    fields.writeValue(AUTHORITY, this.#authority);
    fields.writeValue(PATH, request.path);
    for (const [name, value] of request.staticHeaders ?? []) fields.writeField(name, value);
    // A copy by `Buffer.from` would keep 64 KiB of Node's pool alive for as long as it is cached.
    return Buffer.alloc(fields.bytes.length, fields.bytes);
  }
}
