/**
 * Decodes header blocks into validated heads. Recent blocks are cached, since peers repeat the same
 * bytes.
 */

import { HpackDecoder } from "./hpack-decoder.ts";

/** The number of cached blocks per connection. The oldest is evicted first. */
const CACHED_BLOCKS_MAX = 8;
/** Header blocks larger than this are not cached. */
const CACHED_BLOCK_BYTES_MAX = 1024;

/** Field names that HTTP/2 allows (RFC 9113, 8.2.1). */
export const VALID_FIELD_NAME = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/;
/** Characters that no field value may have. */
export const INVALID_FIELD_VALUE = /[\0\r\n]/;
/** Fields that belong to HTTP/1.1 connections and are malformed in HTTP/2 (section 8.2.2). */
export const HTTP1_CONNECTION_FIELDS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

export interface HeadDecoderOptions<Head> {
  readonly headerListBytesMax: number;
  /**
   * Validates the fields and builds a head. Streams with the same block share that object.
   * @param pairs alternating names and values; undefined if the header list is too large
   */
  readonly toHead: (pairs: readonly string[] | undefined) => Head;
}

interface CachedBlock<Head> {
  readonly bytes: Buffer;
  readonly head: Head;
}

/**
 * Whether `source` has `bytes` at `start`. Repeated blocks are short, so a loop beats
 * `Buffer.compare`.
 */
function isAt(bytes: Buffer, source: Buffer, start: number): boolean {
  for (let i = 0; i < bytes.length; i++) if (bytes[i] !== source[start + i]) return false;
  return true;
}

/**
 * Decodes and caches the header blocks of one connection. It must receive every block, in order.
 */
export class HeadDecoder<Head> {
  readonly #decoder: HpackDecoder;
  readonly #toHead: HeadDecoderOptions<Head>["toHead"];
  /**
   * Cached header blocks that did not modify HPACK's dynamic table. They decode the same way until
   * the table changes.
   */
  #cache: CachedBlock<Head>[] = [];
  #nextSlot = 0;

  constructor(options: HeadDecoderOptions<Head>) {
    this.#decoder = new HpackDecoder({ listBytesMax: options.headerListBytesMax });
    this.#toHead = options.toHead;
  }

  /**
   * Decodes a complete block.
   *
   * @throws ConnectionFault COMPRESSION_ERROR if the block cannot be decoded
   */
  decode(source: Buffer, start: number, end: number): Head {
    const isCacheable = end - start <= CACHED_BLOCK_BYTES_MAX && end > start;
    if (isCacheable) {
      for (const { bytes, head } of this.#cache) {
        if (bytes.length === end - start && isAt(bytes, source, start)) return head;
      }
    }
    const changesBefore = this.#decoder.changes;
    const { pairs, truncated } = this.#decoder.decode(source, start, end);
    const head = this.#toHead(truncated ? undefined : pairs);
    if (this.#decoder.changes !== changesBefore) {
      this.#cache = [];
      this.#nextSlot = 0;
    } else if (isCacheable) {
      // A copy by `Buffer.from` would keep 64 KiB of Node's pool alive for as long as it is cached.
      const bytes = Buffer.alloc(end - start);
      source.copy(bytes, 0, start, end);
      this.#cache[this.#nextSlot] = { bytes, head };
      this.#nextSlot = (this.#nextSlot + 1) % CACHED_BLOCKS_MAX;
    }
    return head;
  }
}
