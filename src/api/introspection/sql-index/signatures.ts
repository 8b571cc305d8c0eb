/**
 * The table of Bloom filters for the search in payloads. Consecutive payloads form a block, whose
 * filter has every sequence of five characters in it. A search reads only the blocks whose filters
 * have all the bits of its text.
 */
import type { DuckDBAppender } from "@duckdb/node-api";
import { SQL_INDEX_DATABASE } from "./index-paths.ts";
import { RowAppender } from "./row-appender.ts";

export const BLOOM_FILTER_TABLE = `${SQL_INDEX_DATABASE}.signature`;
/**
 * The number of payload characters that share one Bloom filter. That is about 2,000 typical
 * payloads, the fewest that DuckDB decompresses at a time.
 */
const BLOCK_CHARACTERS = 768 * 1024;
/**
 * The length of the substrings (n-grams) in the Bloom filters. With shorter substrings, a search
 * for something like an order number would match nearly every filter.
 */
const GRAM = 5;
/**
 * The 32-bit words of a Bloom filter that one table row holds. A filter is spread over rows and
 * columns, so that a search reads only a small part of it.
 */
const WORDS_PER_ROW = 32;
/**
 * The number of 32-bit words in a block's Bloom filter, which has one bit for each result of
 * `bitOf`.
 */
const WORDS = 2 ** 20 / 32;
/**
 * The most Bloom filter bits that are tested for a search text. More bits would rule out few
 * additional blocks.
 */
const TESTED_MAX = 12;

const NAMES = ["block", "row_count", "slot"].concat(
  Array.from({ length: WORDS_PER_ROW }, (_, word) => `word_${word}`),
);
const COLUMNS = NAMES.map(() => ({ form: "uint32", words: [] }) as const);
/**
 * The column definitions of the Bloom filter table. The filter's bits are random, so they are
 * stored uncompressed.
 */
export const BLOOM_FILTER_COLUMNS = NAMES.map((name) =>
  name.startsWith("word") ? `${name} UINTEGER USING COMPRESSION uncompressed` : `${name} UINTEGER`,
).join(", ");

/** Creates the appender that `OpenPayloadBlock.seal` writes to. */
export function createBloomFilterAppender(appender: DuckDBAppender): RowAppender {
  return new RowAppender(appender, COLUMNS);
}

/**
 * The block that currently receives payloads. It has no Bloom filter in the table yet, so every
 * search reads it.
 */
export class OpenPayloadBlock {
  number = 0;
  readonly #words = new Int32Array(WORDS);
  #characterCount = 0;
  #rowCount = 0;

  get isFull(): boolean {
    return this.#characterCount >= BLOCK_CHARACTERS;
  }

  /** Adds the texts of one row, as strings or as ASCII bytes. */
  add(input: string | Uint8Array, result: string | Uint8Array): void {
    setBits(this.#words, input);
    setBits(this.#words, result);
    this.#characterCount += input.length + result.length;
    this.#rowCount++;
  }

  /** Writes the block's Bloom filter, and starts the next block. */
  seal(rows: RowAppender): void {
    for (let slot = 0; slot < WORDS / WORDS_PER_ROW; slot++) {
      rows.set(0, this.number);
      rows.set(1, this.#rowCount);
      rows.set(2, slot);
      for (let word = 0; word < WORDS_PER_ROW; word++) {
        rows.set(3 + word, this.#words[slot * WORDS_PER_ROW + word]);
      }
      rows.endRow();
    }
    this.number++;
    this.#words.fill(0);
    this.#characterCount = 0;
    this.#rowCount = 0;
  }
}

/**
 * Returns SQL that selects the blocks in which no payload can match, in ascending order.
 * @param alternatives a payload matches if it contains all texts of one alternative
 * @returns undefined if an alternative is too short to rule out any block
 */
export function nonMatchingBlocksSql(
  alternatives: readonly (readonly string[])[],
): string | undefined {
  const bits = alternatives.map(testedBits);
  if (bits.length === 0 || bits.some(({ length }) => length === 0)) return undefined;
  const tests = bits.flatMap((own, alternative) => own.map((bit) => ({ alternative, bit })));
  const wordOf = (bit: number) => (bit >>> 5) % WORDS_PER_ROW;
  const column = (name: string, value: (test: (typeof tests)[number]) => number) =>
    `unnest([${tests.map(value).join(", ")}]::UINTEGER[]) AS ${name}`;
  const words = [...new Set(tests.map(({ bit }) => wordOf(bit)))];
  return `
    SELECT block FROM ${BLOOM_FILTER_TABLE} JOIN (
      SELECT ${column("alternative", ({ alternative }) => alternative)},
        ${column("slot", ({ bit }) => Math.floor((bit >>> 5) / WORDS_PER_ROW))},
        ${column("word", ({ bit }) => wordOf(bit))}, ${column("shift", ({ bit }) => bit & 31)}
    ) USING (slot)
    WHERE (CASE word ${words.map((word) => `WHEN ${word} THEN word_${word}`).join(" ")} END
      >> shift) & 1 = 0
    GROUP BY block HAVING count(DISTINCT alternative) = ${bits.length} ORDER BY block`;
}

function testedBits(texts: readonly string[]): readonly number[] {
  const bits = new Set<number>();
  for (const text of texts) {
    for (let at = 0, hash = 0; at < text.length; at++) {
      hash = nextHash(hash, text.charCodeAt(at));
      if (at >= GRAM - 1) bits.add(bitOf(hash));
    }
  }
  const step = Math.ceil(bits.size / TESTED_MAX);
  return [...bits].filter((_, index) => index % step === 0);
}

function setBits(words: Int32Array, text: string | Uint8Array): void {
  if (typeof text === "string") setBitsOfString(words, text);
  else setBitsOfAscii(words, text);
}

function setBitsOfString(words: Int32Array, text: string): void {
  for (let at = 0, hash = 0; at < text.length; at++) {
    hash = nextHash(hash, text.charCodeAt(at));
    setBit(words, bitOf(hash));
  }
}

/** Spells out `nextHash`, `bitOf` and `setBit`, which V8 does not always inline. */
function setBitsOfAscii(words: Int32Array, text: Uint8Array): void {
  for (let at = 0, hash = 0, end = text.length; at < end; at++) {
    hash = (hash << 7) ^ Math.imul(text[at] as number, 0x2c1b3c6d);
    const bit = Math.imul(hash, 0x61c88647) >>> 12;
    words[bit >>> 5] = (words[bit >>> 5] as number) | (1 << (bit & 31));
  }
}

function setBit(words: Int32Array, bit: number): void {
  words[bit >>> 5] = (words[bit >>> 5] as number) | (1 << (bit & 31));
}

/** Advances a rolling hash over the last five characters. */
function nextHash(hash: number, code: number): number {
  return (hash << 7) ^ Math.imul(code, 0x2c1b3c6d);
}

/** Maps a hash to a bit position in the Bloom filter: a 20-bit number. */
function bitOf(hash: number): number {
  return Math.imul(hash, 0x61c88647) >>> 12;
}
