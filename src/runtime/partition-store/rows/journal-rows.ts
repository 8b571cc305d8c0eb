import type { InvocationId, JournalEntry, JournalSize } from "#core/model/index";
import type { JournalTables, StoredEvent } from "#core/state-machine/index";
import { tablePrefixes } from "../keys.ts";
import { PolicyPauseCounter } from "../reads/policy-pauses.ts";
import type { RecordObservers } from "../table-watcher.ts";
import { InvocationEventTable } from "../tables/event-table.ts";
import { JournalTable } from "../tables/journal-table.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import type { TableContext } from "../tables/table-registry.ts";

/** The journals of invocations, and the events that are stored with them. */
export class JournalRows extends JournalTable implements JournalTables {
  readonly policyPauses = new PolicyPauseCounter();
  readonly #events: InvocationEventTable;
  readonly #observers: RecordObservers;

  constructor(
    context: TableContext,
    observers: RecordObservers,
    sizeOf: (id: InvocationId) => JournalSize | undefined,
  ) {
    const { partitionId, reader, budgets, undo, tables } = context;
    super(tablePrefixes(partitionId), {
      reader,
      undo,
      assert: rowAssertion(partitionId, "journal"),
      sizeOf,
      budget: budgets.journals,
      entriesBudget: budgets.entries,
      pieceBytes: budgets.journalPieceBytes,
    });
    tables.add(this);
    this.#events = tables.add(new InvocationEventTable(partitionId, undo));
    this.#observers = observers;
  }

  override append(id: InvocationId, index: number, entry: JournalEntry): void {
    this.#observers.appendedTypes.push(entry.type);
    this.#observers.watcher?.onEntry(id, index, entry);
    super.append(id, index, entry);
  }

  appendEvent(id: InvocationId, index: number, event: StoredEvent): void {
    this.policyPauses.noteEvent(id, event);
    this.#events.append(id, index, event);
  }

  deleteEvents(id: InvocationId, count: number): void {
    this.#events.removeAll(id, count);
  }
}
