import type { InvocationId, OpenSleep } from "#core/model/index";
import { type StoredSleepPage, sleepPageCodec } from "#core/records/row-codec";
import type { SleepPageId, SleepPageTable } from "#core/state-machine/partition-state";
import { CacheBudget } from "../cache/generational-cache.ts";
import { concat, invocationKey, TABLES, tablePrefix, uint64Key } from "../keys.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import { valueFormOfCodec } from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";

/** The most pages in one generation of the cache. It is small, since each page is read once. */
const CACHED_MAX = 256;

/** Pages of open sleeps that did not fit into the row of their invocation. */
export class SleepPageRows implements SleepPageTable {
  readonly #rows: RowTable<StoredSleepPage>;
  readonly #assert: RowAssertion;

  constructor({ partitionId, reader, undo, tables }: TableContext) {
    const prefix = tablePrefix(partitionId, TABLES.sleepPage);
    this.#assert = rowAssertion(partitionId, "sleepPage");
    const format: RowFormat<StoredSleepPage> = {
      assert: this.#assert,
      budget: new CacheBudget(CACHED_MAX),
      key: (name) => keyOf(prefix, name),
      ...valueFormOfCodec(sleepPageCodec),
    };
    this.#rows = tables.add(new RowTable(format, reader, undo));
  }

  add(id: SleepPageId, sleeps: readonly OpenSleep[]): void {
    this.#rows.put(nameOf(id), { sleeps });
  }

  take(id: SleepPageId): readonly OpenSleep[] {
    const name = nameOf(id);
    const stored = this.#rows.get(name);
    this.#assert(stored !== undefined, "a page of sleeps is there until it is dropped", name);
    this.#rows.delete(name);
    return (stored as StoredSleepPage).sleeps;
  }
}

function nameOf({ invocationId, incarnation, page }: SleepPageId): string {
  return `${invocationId} ${incarnation} ${page}`;
}

function keyOf(prefix: Uint8Array, name: string): Uint8Array {
  const [id, ...numbers] = name.split(" ");
  return concat(invocationKey(prefix, id as InvocationId), ...numbers.map(Number).map(uint64Key));
}
