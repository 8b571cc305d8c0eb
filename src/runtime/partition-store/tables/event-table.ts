import { encodeToSharedChunk } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { storedEventCodec } from "#core/records/row-codec";
import type { StoredEvent } from "#core/state-machine/index";
import { invocationKey, numberedInvocationKey, prefixEnd, TABLES, tablePrefix } from "../keys.ts";
import { rowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";
import { WriteOnlyTable } from "./write-only-table.ts";

/** Up to this many rows are deleted one by one. More are deleted as a range. */
const REMOVED_ONE_BY_ONE_MAX = 1_024;

/**
 * The table of invocations' events, such as failed attempts and pauses. They are no journal
 * entries, and are numbered per invocation.
 */
export class InvocationEventTable extends WriteOnlyTable {
  readonly #prefix: Uint8Array;

  constructor(partitionId: number, undo: UndoLog) {
    super(undo, rowAssertion(partitionId, "event"));
    this.#prefix = tablePrefix(partitionId, TABLES.event);
  }

  append(id: InvocationId, index: number, event: StoredEvent): void {
    const key = () => numberedInvocationKey(this.#prefix, id, index);
    this.add(`${id}/${index}`, key, () => encodeToSharedChunk(storedEventCodec, event));
  }

  /** Removes all `count` events of an invocation. */
  removeAll(id: InvocationId, count: number): void {
    if (count > REMOVED_ONE_BY_ONE_MAX) {
      const start = invocationKey(this.#prefix, id);
      const isInside = (name: string) => name.startsWith(`${id}/`);
      this.removeRange({ start, end: prefixEnd(start) }, isInside);
      return;
    }
    for (let index = 0; index < count; index++) {
      this.remove(`${id}/${index}`, () => numberedInvocationKey(this.#prefix, id, index));
    }
  }
}
