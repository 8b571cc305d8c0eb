import {
  type FilterTerm,
  isPayloadField,
  type PayloadField,
  type TextPattern,
} from "#core/filter-words/index";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { SQL_INDEX_TABLE } from "../sql-index/index-store.ts";
import { foldCase, PAYLOAD_TABLE, type PayloadTablePosition } from "../sql-index/payload-table.ts";
import { nonMatchingBlocksSql } from "../sql-index/signatures.ts";
import {
  containsCaseSensitiveSql,
  invocationFilterSql,
  type PayloadMatches,
} from "./conditions.ts";

/** Maximum number of cached searches. A filter has at most this many terms. */
const SEARCHES_MAX = 50;
/**
 * Maximum total number of matches in all cached searches. The matches of the current query may come
 * on top.
 */
const KEYS_MAX = 4_000_000;
const COLUMNS: Readonly<Record<PayloadField, readonly string[]>> = {
  contains: ["input", "result"],
  input: ["input"],
  result: ["result"],
};

interface Wanted {
  readonly columns: readonly string[];
  /** The patterns, in lower case. Any of them may match. */
  readonly patterns: readonly TextPattern[];
}

interface Found {
  readonly term: FilterTerm;
  /** A statement that selects the keys of the matching payloads. */
  readonly keys: string;
  readonly keyCount: number;
}

interface Search {
  readonly table: string;
  position: PayloadTablePosition;
  keyCount: number;
}

/**
 * Searches inputs and results for text. It caches the matches in temporary tables, so the next
 * page, or a list that follows changes, scans only the payloads that were added since.
 */
export class PayloadSearch {
  readonly #connection: EngineConnection;
  /** The cached searches, least recently used first. */
  readonly #searches = new Map<string, Search>();
  #lastNumber = 0;

  constructor(connection: EngineConnection) {
    this.#connection = connection;
  }

  /** True if the search for one of these filter terms is cached. */
  knows(terms: readonly FilterTerm[]): boolean {
    return searchedIn(terms).some(({ wanted }) => this.#searches.has(JSON.stringify(wanted)));
  }

  /** Runs the search for each payload term once, for use by all statements of a query. */
  async find(
    terms: readonly FilterTerm[],
    position: PayloadTablePosition,
  ): Promise<PayloadMatches> {
    const searched = searchedIn(terms);
    const used = new Set(searched.map(({ wanted }) => JSON.stringify(wanted)));
    await this.#evict(used, position);
    const found: Found[] = [];
    for (const [index, { term, wanted }] of searched.entries()) {
      const { table, keyCount } = await this.#search(wanted, position);
      if (term.field !== "contains") {
        found.push({ term, keys: `FROM ${table}`, keyCount });
        continue;
      }
      // `contains:` also matches columns such as the error. Those can change, so their matches are
      // not cached.
      const rows = await this.#connection.read(
        `CREATE OR REPLACE TEMP TABLE found_rows_${index} AS SELECT payload_key
         FROM ${SQL_INDEX_TABLE} WHERE ${invocationFilterSql([{ ...term, isNot: false }])}`,
      );
      const keys = `FROM ${table} UNION ALL FROM temp.found_rows_${index}`;
      found.push({ term, keys, keyCount: keyCount + Number(rows[0]?.[0]) });
    }
    return narrowed(found);
  }

  async #search(wanted: Wanted, position: PayloadTablePosition): Promise<Search> {
    const name = JSON.stringify(wanted);
    const search = this.#searches.get(name) ?? (await this.#begin(position));
    this.#searches.delete(name);
    this.#searches.set(name, search);
    if (search.position.batch === position.batch) return search;
    const isNew = `batch > ${search.position.batch} AND batch <= ${position.batch}`;
    const isCandidate = search.position.batch === 0 ? await this.#findCandidates(wanted) : "true";
    // Use one SELECT per column: DuckDB skips rows without reading them only if each condition is
    // on a single column.
    const selects = wanted.columns.map((column) => {
      const hasText = wanted.patterns
        .map((each) => containsCaseSensitiveSql(column, each))
        .join(" OR ");
      return `SELECT payload_key FROM ${PAYLOAD_TABLE}
        WHERE ${isCandidate} AND ${isNew} AND (${hasText})`;
    });
    const rows = await this.#connection.read(
      `INSERT INTO ${search.table} ${selects.join(" UNION ALL ")}`,
    );
    search.keyCount += Number(rows[0]?.[0]);
    search.position = position;
    return search;
  }

  /** Returns a condition that skips the blocks whose Bloom filter rules out all patterns. */
  async #findCandidates({ patterns }: Wanted): Promise<string> {
    const select = nonMatchingBlocksSql(patterns.map(({ parts }) => parts));
    const rows = select === undefined ? [] : await this.#connection.read(select);
    return isNoneOf(rows.map(([block]) => Number(block)));
  }

  async #begin({ edition }: PayloadTablePosition): Promise<Search> {
    const name = `found_${++this.#lastNumber}`;
    await this.#connection.run(`CREATE TEMP TABLE ${name} (payload_key UBIGINT)`);
    return { table: `temp.${name}`, position: { edition, batch: 0 }, keyCount: 0 };
  }

  async #evict(used: ReadonlySet<string>, { edition }: PayloadTablePosition): Promise<void> {
    let keyCount = [...this.#searches.values()].reduce((sum, each) => sum + each.keyCount, 0);
    for (const [name, search] of this.#searches) {
      const isFull = this.#searches.size > SEARCHES_MAX || keyCount > KEYS_MAX;
      if (search.position.edition === edition && (used.has(name) || !isFull)) continue;
      this.#searches.delete(name);
      keyCount -= search.keyCount;
      await this.#connection.run(`DROP TABLE ${search.table}`);
    }
  }
}

/**
 * Speeds up a search for several terms: each large set of matches is narrowed to the matches of the
 * rarest term. This is safe because all terms have to match, and DuckDB then builds smaller join
 * tables.
 */
function narrowed(found: readonly Found[]): PayloadMatches {
  const [rarest] = found
    .filter(({ term }) => !term.isNot)
    .sort((left, right) => left.keyCount - right.keyCount);
  return new Map(
    found.map(({ term, keys, keyCount }) => {
      const isWorthIt = rarest !== undefined && keyCount > 2 * rarest.keyCount;
      return [term, isWorthIt ? `FROM (${keys}) WHERE payload_key IN (${rarest.keys})` : keys];
    }),
  );
}

function searchedIn(terms: readonly FilterTerm[]) {
  return terms.flatMap((term) =>
    "values" in term && isPayloadField(term.field)
      ? [{ term, wanted: wantedBy(term.field, term.values as readonly TextPattern[]) }]
      : [],
  );
}

function wantedBy(field: PayloadField, patterns: readonly TextPattern[]): Wanted {
  const lowered = patterns.map(({ parts }) => ({ parts: parts.map(foldCase) }));
  return { columns: COLUMNS[field], patterns: lowered };
}

/**
 * Returns the SQL condition that a payload row is in none of the given blocks of rows. It uses a
 * bitmap, because with `NOT IN` DuckDB would decompress the text first.
 *
 * @param blocks block numbers, in ascending order
 */
function isNoneOf(blocks: readonly number[]): string {
  const [first] = blocks;
  if (first === undefined) return "true";
  // The bitmap has one extra bit at each end, which stands for all blocks before or after the
  // listed range.
  const bits = new Array<number>((blocks.at(-1) ?? first) - first + 3).fill(1);
  for (const block of blocks) bits[block - first + 1] = 0;
  const bitIndex = `least(greatest(block::BIGINT - ${first - 1}, 0), ${bits.length - 1})::INTEGER`;
  return `get_bit('${bits.join("")}'::BIT, ${bitIndex}) = 1`;
}
