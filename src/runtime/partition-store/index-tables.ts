import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { AnyTimer } from "#core/state-machine/index";
import { invocationKey, tablePrefixes } from "./keys.ts";
import { rowAssertion } from "./row-assertion.ts";
import { timerRow } from "./timer-keys.ts";
import type { UndoLog } from "./undo-log.ts";
import { WriteOnlyTable } from "./write-only-table.ts";

const EMPTY = new Uint8Array(0);
const emptyValue = () => EMPTY;

/** The tables that have only keys, which leaders scan: running invocations, timers and expiries. */
export class IndexTables {
  readonly invoked: WriteOnlyTable;
  readonly timer: WriteOnlyTable;
  readonly expiry: WriteOnlyTable;
  readonly #prefixes: ReturnType<typeof tablePrefixes>;

  constructor(partitionId: number, undo: UndoLog) {
    this.#prefixes = tablePrefixes(partitionId);
    this.invoked = new WriteOnlyTable(undo, rowAssertion(partitionId, "invoked"));
    // A handler may ask for the same sleep twice; whether the first was written differs by replica.
    this.timer = new WriteOnlyTable(undo, rowAssertion(partitionId, "timer"), { mayRepeat: true });
    this.expiry = new WriteOnlyTable(undo, rowAssertion(partitionId, "expiry"));
  }

  /** The status of an invocation changes; undefined stands for no row. */
  noteStatus(id: InvocationId, before?: InvocationStatus, after?: InvocationStatus): void {
    const isInvoked = after?.kind === "invoked";
    if ((before?.kind === "invoked") === isInvoked) return;
    const key = () => invocationKey(this.#prefixes.invoked, id);
    if (isInvoked) this.invoked.add(id, key, emptyValue);
    else this.invoked.remove(id, key);
  }

  addTimer(timer: AnyTimer): void {
    const { table, name, key } = timerRow(this.#prefixes, timer);
    this[table].add(name, key, emptyValue);
  }

  removeTimer(timer: AnyTimer): void {
    const { table, name, key } = timerRow(this.#prefixes, timer);
    this[table].remove(name, key);
  }
}
