import type { AnyTimer, TimerTable } from "#core/state-machine/index";
import type { WriteBatch } from "#engine";
import { TABLES, tablePrefix } from "../keys.ts";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import type { StoredTable, TableContext } from "../tables/table-registry.ts";
import type { UndoLog } from "../tables/undo-log.ts";
import { emptyValue, WriteOnlyTable } from "../tables/write-only-table.ts";
import { tableOfTimer, timerKey, timerName } from "./timer-keys.ts";

/** Timers and expiries. Their rows have only keys, which the leader scans in order of time. */
export class TimerRows implements TimerTable {
  readonly #timers: WriteOnlyTable;
  readonly #timerPrefix: Uint8Array;
  readonly #expiries: ExpiryRows;
  readonly #metadata: CurrentMetadata;

  constructor({ partitionId, undo, tables, metadata }: TableContext) {
    this.#metadata = metadata;
    // Allow adding an existing timer: a handler may request the same sleep twice, and only some
    // replicas may have flushed the first.
    const timers = new WriteOnlyTable(undo, rowAssertion(partitionId, "timer"), {
      mayRepeat: true,
    });
    this.#timers = tables.add(timers);
    this.#timerPrefix = tablePrefix(partitionId, TABLES.timer);
    this.#expiries = tables.add(new ExpiryRows(tablePrefix(partitionId, TABLES.expiry), undo));
  }

  add(timer: AnyTimer): void {
    if (tableOfTimer(timer) === "expiry") this.#expiries.change(timer, "add");
    else this.#timers.add(timerName(timer), () => timerKey(this.#timerPrefix, timer), emptyValue);
  }

  remove(timer: AnyTimer): void {
    if (tableOfTimer(timer) === "expiry") this.#expiries.change(timer, "remove");
    else this.#timers.remove(timerName(timer), () => timerKey(this.#timerPrefix, timer));
  }

  sweptToMs(): number | undefined {
    return this.#metadata.row.timersSweptToMs;
  }

  setSweptToMs(timersSweptToMs: number): void {
    this.#metadata.change({ timersSweptToMs });
  }
}

/**
 * Buffers added and removed expiries (ends of retention periods) until the next flush. Each call
 * that ends adds one, and hardly any is removed before it is written, so a plain list is enough,
 * and cheaper than a map.
 */
class ExpiryRows implements StoredTable {
  readonly #prefix: Uint8Array;
  readonly #undo: UndoLog;
  #changes: { readonly timer: AnyTimer; readonly kind: "add" | "remove" }[] = [];
  readonly #takeBack = () => void this.#changes.pop();

  constructor(prefix: Uint8Array, undo: UndoLog) {
    this.#prefix = prefix;
    this.#undo = undo;
  }

  get dirtyCount(): number {
    return this.#changes.length;
  }

  change(timer: AnyTimer, kind: "add" | "remove"): void {
    this.#changes.push({ timer, kind });
    this.#undo.push(this.#takeBack);
  }

  collect(batch: WriteBatch): void {
    for (const { timer, kind } of this.#changes) {
      const key = timerKey(this.#prefix, timer);
      if (kind === "add") batch.put(key, emptyValue());
      else batch.delete(key);
    }
    this.#changes = [];
  }
}
