import { isPayloadField, type Pattern, type PayloadField, type Term } from "#filter-words";
import type { EngineConnection } from "../engine/engine-connection.ts";
import { MIRROR_TABLE } from "../mirror/mirror-store.ts";
import { inOneCase, PAYLOAD_TABLE, type PayloadPlace } from "../mirror/payload-table.ts";
import { conditionOn, containsAsTyped, type FoundKeys } from "./conditions.ts";

/** Searches that are kept: a filter has at most as many words. */
const SEARCHES_MAX = 50;
/** Keys that they may have together, before a question adds its own. */
const KEYS_MAX = 4_000_000;
const COLUMNS: Readonly<Record<PayloadField, readonly string[]>> = {
  contains: ["input", "result"],
  input: ["input"],
  result: ["result"],
};

interface Search {
  readonly table: string;
  place: PayloadPlace;
  keyCount: number;
}

/**
 * Finds texts in inputs and results. It keeps what it has found, so the next page, and a list that
 * follows changes, only look at the payloads that have come since.
 */
export class PayloadSearch {
  readonly #connection: EngineConnection;
  /** The least recently used first. */
  readonly #searches = new Map<string, Search>();
  #lastNumber = 0;

  constructor(connection: EngineConnection) {
    this.#connection = connection;
  }

  /** Finds what each term means once, for all statements of a question. */
  async find(terms: readonly Term[], place: PayloadPlace): Promise<FoundKeys> {
    const found = new Map<Term, string>();
    const searched = terms.flatMap((term) =>
      "values" in term && isPayloadField(term.field)
        ? [{ term, where: conditionOf(term.field, term.values as readonly Pattern[]) }]
        : [],
    );
    const used = new Set(searched.map(({ where }) => where));
    await this.#makeRoom(used, place);
    for (const [index, { term, where }] of searched.entries()) {
      const selects = [`FROM ${await this.#search(where, place)}`];
      if (term.field === "contains") {
        // Errors change, so what is found in rows themselves is not kept.
        await this.#connection.run(
          `CREATE OR REPLACE TEMP TABLE found_rows_${index} AS SELECT payload_key
           FROM ${MIRROR_TABLE} WHERE ${conditionOn([{ ...term, isNot: false }])}`,
        );
        selects.push(`FROM temp.found_rows_${index}`);
      }
      found.set(term, selects.join(" UNION ALL "));
    }
    return found;
  }

  async #search(where: string, place: PayloadPlace): Promise<string> {
    const search = this.#searches.get(where) ?? (await this.#begin(place));
    this.#searches.delete(where);
    this.#searches.set(where, search);
    if (search.place.batch === place.batch) return search.table;
    const rows = await this.#connection.read(
      `INSERT INTO ${search.table} SELECT payload_key FROM ${PAYLOAD_TABLE}
       WHERE batch > ${search.place.batch} AND batch <= ${place.batch} AND (${where})`,
    );
    search.keyCount += Number(rows[0]?.[0]);
    search.place = place;
    return search.table;
  }

  async #begin({ edition }: PayloadPlace): Promise<Search> {
    const name = `found_${++this.#lastNumber}`;
    await this.#connection.run(`CREATE TEMP TABLE ${name} (payload_key UBIGINT)`);
    return { table: `temp.${name}`, place: { edition, batch: 0 }, keyCount: 0 };
  }

  async #makeRoom(used: ReadonlySet<string>, { edition }: PayloadPlace): Promise<void> {
    let keyCount = [...this.#searches.values()].reduce((sum, each) => sum + each.keyCount, 0);
    for (const [where, search] of this.#searches) {
      const isFull = this.#searches.size > SEARCHES_MAX || keyCount > KEYS_MAX;
      if (search.place.edition === edition && (used.has(where) || !isFull)) continue;
      this.#searches.delete(where);
      keyCount -= search.keyCount;
      await this.#connection.run(`DROP TABLE ${search.table}`);
    }
  }
}

function conditionOf(field: PayloadField, patterns: readonly Pattern[]): string {
  const lowered = patterns.map(({ parts }) => ({ parts: parts.map(inOneCase) }));
  return lowered
    .flatMap((pattern) => COLUMNS[field].map((column) => containsAsTyped(column, pattern)))
    .join(" OR ");
}
