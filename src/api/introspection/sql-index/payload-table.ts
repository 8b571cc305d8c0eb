import { encryptedKindOf, toSearchableText } from "#core/model/index";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { SQL_INDEX_DATABASE } from "./index-paths.ts";
import { AsciiLowerCaser } from "./plain-text.ts";
import { RowAppender } from "./row-appender.ts";
import {
  BLOOM_FILTER_COLUMNS,
  BLOOM_FILTER_TABLE,
  createBloomFilterAppender,
  OpenPayloadBlock,
} from "./signatures.ts";

/**
 * The table for text search, with the beginnings of inputs and results in lower case. It joins the
 * invocations by `payload_key`.
 */
export const PAYLOAD_TABLE = `${SQL_INDEX_DATABASE}.payload`;
/** The table of obsolete payload keys, whose rows are deleted before the next checkpoint. */
const DROPPED = `${SQL_INDEX_DATABASE}.dropped`;

const COLUMNS = [
  { name: "payload_key", form: "uint64", sqlType: "UBIGINT", words: [] },
  { name: "batch", form: "uint64", sqlType: "UBIGINT", words: [] },
  { name: "block", form: "uint32", sqlType: "UINTEGER", words: [] },
  { name: "input", form: "text", sqlType: "VARCHAR", words: [] },
  { name: "result", form: "text", sqlType: "VARCHAR", words: [] },
] as const;
export const PAYLOAD_COLUMNS = COLUMNS.map(({ name, sqlType }) => `${name} ${sqlType}`).join(", ");
/** The most characters that are buffered in memory before they are flushed to the table. */
const UNFLUSHED_CHARACTERS_MAX = 8 * 1024 * 1024;
/**
 * A block of payloads loses its Bloom filter when fewer than one in this many of its rows remain.
 */
const THINNED_OUT = 8;

/**
 * Marks how far a search has read the payload table, so that repeating the search reads only newer
 * rows.
 */
export interface PayloadTablePosition {
  /**
   * A version marker of the payload table. It changes when rows may have been added with old batch
   * numbers, which a search that continues from this position would miss.
   */
  readonly edition: symbol;
  /** All rows of batches up to this one are in the table. */
  readonly batch: number;
}

/** Writes the payloads of one batch. */
export interface PayloadWriter {
  add(key: bigint, input: Uint8Array | undefined, result: Uint8Array | undefined): void;
  close(): void;
}

/**
 * Returns the key of an invocation's row in the payload table. The key changes when the id is
 * reused or the input is discarded, so that searches never match obsolete payloads.
 */
export function payloadKey(rowKey: bigint, createdAtMs: number, keepsInput: boolean): bigint {
  return rowKey ^ BigInt(Math.floor(createdAtMs) * 2 + (keepsInput ? 0 : 1));
}

/**
 * Converts text to lower case for searching. It also normalizes the lower-case forms of Σ and İ to
 * those that people type.
 */
export function foldCase(text: string): string {
  return text.toLowerCase().replaceAll("ς", "σ").replaceAll("i\u0307", "i");
}

/**
 * The table of searchable inputs and results. Each payload is appended once, however often its
 * invocation changes. Obsolete rows are removed occasionally, in bulk.
 */
export class PayloadTable {
  readonly #connection: EngineConnection;
  readonly #block = new OpenPayloadBlock();
  readonly #inputs = new AsciiLowerCaser();
  readonly #results = new AsciiLowerCaser();
  #lastBatch = 0;
  #hasDropped = false;
  position: PayloadTablePosition = { edition: Symbol(), batch: 0 };
  /** Characters added since the caller last set this to 0. */
  characterCount = 0;

  constructor(connection: EngineConnection) {
    this.#connection = connection;
  }

  async create(): Promise<void> {
    await this.#connection.run(`CREATE TABLE ${PAYLOAD_TABLE} (${PAYLOAD_COLUMNS})`);
    await this.#connection.run(`CREATE TABLE ${DROPPED} (payload_key UBIGINT)`);
    await this.#connection.run(`CREATE TABLE ${BLOOM_FILTER_TABLE} (${BLOOM_FILTER_COLUMNS})`);
  }

  async resume(): Promise<void> {
    const [[batch, block] = []] = await this.#connection.read(
      `SELECT max(batch), greatest(max(block), (SELECT max(block) FROM ${BLOOM_FILTER_TABLE}))
       FROM ${PAYLOAD_TABLE}`,
    );
    this.#lastBatch = Number(batch ?? 0);
    // Start a new block. The block that the previous process was filling stays without a Bloom
    // filter.
    this.#block.number = Number(block ?? 0) + 1;
    this.#hasDropped = true;
    this.publish();
  }

  /** Makes the added rows visible to searches. Call it after the commit. */
  publish(edition = this.position.edition): void {
    this.position = { edition, batch: this.#lastBatch };
  }

  /** Begins a batch. */
  async open(): Promise<PayloadWriter> {
    const batch = ++this.#lastBatch;
    const rows = new RowAppender(
      await this.#connection.appendTo("payload", SQL_INDEX_DATABASE),
      COLUMNS,
    );
    const signatures = await this.#connection.appendTo("signature", SQL_INDEX_DATABASE);
    const block = this.#block;
    let signed: RowAppender | undefined;
    let unflushed = 0;
    return {
      add: (key, inputBytes, resultBytes) => {
        const input = textOf(inputBytes, this.#inputs);
        const result = textOf(resultBytes, this.#results);
        const length = input.length + result.length;
        if (length === 0) return;
        rows.set(0, key);
        rows.set(1, batch);
        rows.set(2, block.number);
        rows.set(3, input.length > 0 ? input : undefined);
        rows.set(4, result.length > 0 ? result : undefined);
        rows.endRow();
        block.add(input, result);
        if (block.isFull) {
          signed ??= createBloomFilterAppender(signatures);
          block.seal(signed);
        }
        this.characterCount += length;
        unflushed += length;
        if (unflushed < UNFLUSHED_CHARACTERS_MAX) return;
        unflushed = 0;
        rows.flush();
        signed?.flush();
      },
      close: () => {
        rows.close();
        if (signed === undefined) signatures.closeSync();
        else signed.close();
      },
    };
  }

  /** Records keys that no invocation refers to any more, for the next `sweep`. */
  async drop(keys: readonly bigint[]): Promise<void> {
    if (keys.length === 0) return;
    const appender = await this.#connection.appendTo("dropped", SQL_INDEX_DATABASE);
    const rows = new RowAppender(appender, COLUMNS.slice(0, 1));
    for (const key of keys) {
      rows.set(0, key);
      rows.endRow();
    }
    rows.close();
    this.#hasDropped = true;
  }

  /** Removes the rows of dropped keys, and the Bloom filters of blocks that have few rows left. */
  async sweep(): Promise<void> {
    if (!this.#hasDropped) return;
    this.#hasDropped = false;
    await this.#connection.run(
      `DELETE FROM ${PAYLOAD_TABLE} WHERE payload_key IN (SELECT payload_key FROM ${DROPPED})`,
    );
    await this.#connection.run(`DELETE FROM ${DROPPED}`);
    await this.#connection.run(
      `DELETE FROM ${BLOOM_FILTER_TABLE} WHERE block IN (
         SELECT block FROM ${BLOOM_FILTER_TABLE}
         LEFT JOIN (SELECT block, count(*) AS kept FROM ${PAYLOAD_TABLE} GROUP BY block)
           USING (block)
         WHERE slot = 0 AND coalesce(kept, 0) * ${THINNED_OUT} < row_count)`,
    );
  }

  /** Removes the rows, in batches up to `batch`, whose keys `keysSql` selects. */
  async removeUpTo(batch: number, keysSql: string): Promise<void> {
    // The next `sweep` removes the Bloom filters of the emptied blocks.
    this.#hasDropped = true;
    await this.#connection.run(
      `DELETE FROM ${PAYLOAD_TABLE} WHERE batch <= ${batch} AND payload_key IN (${keysSql})`,
    );
  }
}

/** Returns the text to search in. For plain ASCII, which most payloads are, it makes no string. */
function textOf(payload: Uint8Array | undefined, ascii: AsciiLowerCaser): string | Uint8Array {
  if (payload === undefined || encryptedKindOf(payload) !== undefined) return "";
  return ascii.convert(payload) ?? foldCase(toSearchableText(payload));
}
