import { limitWaiterCodec } from "#core/records/row-codec";
import { splitTagAndMinCost } from "#core/state-machine/flow-control/coordinator/queue-names";
import { type FlowTables, LimitQueue, type LimitWaiter } from "#core/state-machine/index";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { ResidentTable } from "../tables/resident-table.ts";
import {
  KEYED_BY_TEXT,
  NUMBER_VALUES,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import type { TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";

/** The table that counts the concurrency slots in use, keyed by limit path. */
export const SLOT_COUNT_LAYOUT: RowLayout<string, number> = {
  table: "slots",
  ...KEYED_BY_TEXT,
  ...NUMBER_VALUES,
};

/** The table of invocations that wait for a concurrency slot, keyed by `scope/sequence`. */
const WAITERS: RowLayout<string, LimitWaiter> = {
  table: "limitWaiter",
  ...KEYED_BY_TEXT,
  ...valueFormOfCodec(limitWaiterCodec),
};

/** The slots of concurrency limits, and the invocations that wait for one. All are in memory. */
export class FlowRows implements FlowTables {
  readonly #slots: ResidentTable<string, number>;
  readonly #waiters: ResidentTable<string, LimitWaiter>;
  /**
   * The names of slot counters that include a cost, keyed by the same name without the cost. Such
   * counters count placeholders (stand-ins for slots that waiting calls have freed).
   */
  readonly #costed = new Map<string, readonly string[]>();
  readonly #queue = new LimitQueue();
  readonly #undo: UndoLog;
  readonly #metadata: CurrentMetadata;

  constructor(context: TableContext) {
    const enqueue = (name: string, waiter?: LimitWaiter, before?: LimitWaiter): void => {
      if (before !== undefined) this.#queue.delete(scopeOf(name), before);
      if (waiter !== undefined) this.#queue.add(scopeOf(name), waiter);
    };
    const onSet = (name: string, count?: number) => this.#indexCost(name, count);
    this.#slots = context.tables.add(new ResidentTable(SLOT_COUNT_LAYOUT, context, { onSet }));
    this.#waiters = context.tables.add(new ResidentTable(WAITERS, context, { onSet: enqueue }));
    this.#undo = context.undo;
    this.#metadata = context.metadata;
  }

  slotsInUse(path: string): number {
    return this.#slots.get(path) ?? 0;
  }

  costedPlaceholders(name: string): readonly string[] {
    return this.#costed.get(name) ?? [];
  }

  #indexCost(name: string, count: number | undefined): void {
    if (!name.includes("/:")) return;
    const [base, minCost] = splitTagAndMinCost(name);
    if (minCost === undefined) return;
    const others = this.costedPlaceholders(base).filter((each) => each !== name);
    const names = count === undefined ? others : [...others, name];
    if (names.length === 0) this.#costed.delete(base);
    else this.#costed.set(base, names);
  }

  pathsInUse(): readonly string[] {
    // Skip the counters of placeholders (stand-ins for slots that waiting calls have freed). Their
    // names have `/:` after the limit path.
    return [...this.#slots.rows.keys()].filter((path) => !path.includes("/:"));
  }

  setSlotsInUse(path: string, count: number): void {
    this.#slots.set(path, count === 0 ? undefined : count);
    if (this.#queue.hasLevel(path)) this.#reopen(path);
  }

  #reopen(path: string): void {
    this.#queue.reopen(path);
    // Reopen the limit path again on undo: the queue may mark it as full during this log record,
    // and undoing the record may restore its capacity.
    this.#undo.push(() => this.#queue.reopen(path));
  }

  /**
   * Makes the queue of waiting invocations check all limit paths again, since the current log
   * record changes the rules.
   */
  onRulesChanged(): void {
    this.#queue.reopenAll();
    this.#undo.push(() => this.#queue.reopenAll());
  }

  firstWaiter(
    hasCapacity: (path: string) => boolean,
    scope: string | undefined,
  ): LimitWaiter | undefined {
    return this.#queue.first(hasCapacity, scope);
  }

  /** All waiters, in no particular order. */
  *waiters(): Iterable<{ readonly scope: string; readonly waiter: LimitWaiter }> {
    for (const [name, waiter] of this.#waiters.rows) yield { scope: scopeOf(name), waiter };
  }

  addWaiter(scope: string, waiter: LimitWaiter): void {
    this.#metadata.assertNewest(waiter.sequence);
    this.#waiters.set(`${scope}/${waiter.sequence}`, waiter);
  }

  removeWaiter(scope: string, sequence: number): boolean {
    const name = `${scope}/${sequence}`;
    if (this.#waiters.get(name) === undefined) return false;
    this.#waiters.set(name, undefined);
    return true;
  }
}

function scopeOf(name: string): string {
  return name.slice(0, name.indexOf("/"));
}
