import {
  type InvocationId,
  type InvocationResult,
  type InvocationStatus,
  isStarted,
} from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { InvocationTable } from "#core/state-machine/index";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { InvocationStatusCounter } from "../reads/retained-count.ts";
import type { PartitionStoreOptions } from "../store-options.ts";
import type { RecordObservers } from "../table-watcher.ts";
import { RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { JournalRows } from "./journal-rows.ts";
import { LongJournals } from "./long-journals.ts";
import { RetryCounter } from "./retry-rows.ts";
import { invocationFormat } from "./row-formats.ts";

/**
 * A call that may wait this long or longer in its call group (such as a debounce or batch) is
 * evicted from the caches, and read again later.
 */
const LONG_WAIT_MS = 10_000;

/** The statuses of invocations, and an index of the running ones for a new leader. */
export class InvocationRows implements InvocationTable {
  readonly journals: JournalRows;
  readonly retained = new InvocationStatusCounter("completed");
  readonly paused = new InvocationStatusCounter("paused");
  readonly retries = new RetryCounter();
  readonly longJournals = new LongJournals();
  readonly #statuses: RowTable<InvocationStatus>;
  readonly #metadata: CurrentMetadata;
  readonly #observers: RecordObservers;

  constructor(context: TableContext, options: PartitionStoreOptions, observers: RecordObservers) {
    const { partitionId, reader, budgets, undo, tables } = context;
    const takeJournal = (id: InvocationId) =>
      this.journals.takeShort(id, formatAllows(options.format(), "ended-journals"));
    const { follower } = options;
    const format = invocationFormat(partitionId, budgets, { follower, takeJournal });
    // Register the status table before the journals, so that a flush collects it first: an ended
    // invocation's status row takes over its short journal.
    this.#statuses = tables.add(new RowTable(format, reader, undo));
    this.journals = new JournalRows(context, observers, (id) => {
      const status = this.getIfStored(id);
      return status !== undefined && isStarted(status) ? status.journal : undefined;
    });
    this.#metadata = context.metadata;
    this.#observers = observers;
  }

  get(id: InvocationId): InvocationStatus | undefined {
    return this.#statuses.get(id);
  }

  expect(ids: readonly InvocationId[]): void {
    this.#statuses.require(ids);
  }

  markFresh(id: InvocationId): void {
    this.#statuses.markAbsent(id);
  }

  put(id: InvocationId, status: InvocationStatus): void {
    const before = this.#statuses.get(id);
    if (before?.kind === "completed" && status.kind === "completed")
      this.journals.keepInside(id, status.journalLength);
    this.retained.note(before?.kind, status.kind);
    this.paused.note(before?.kind, status.kind);
    if (before?.kind === "paused" && status.kind !== "paused")
      this.journals.policyPauses.notePauseEnded(id);
    this.retries.note(id, before, status);
    this.longJournals.noteStatus(id, status);
    this.#observers.watcher?.onPut(id, before, status);
    this.#statuses.put(id, status);
    this.#observers.changedIds?.add(id);
    if (status.kind !== "completed" && !waitsLong(status)) return;
    this.journals.release(id);
    this.#statuses.release(id);
  }

  delete(id: InvocationId, result?: InvocationResult): void {
    const before = this.#statuses.get(id);
    this.retained.note(before?.kind, undefined);
    this.paused.note(before?.kind, undefined);
    if (before?.kind === "paused") this.journals.policyPauses.notePauseEnded(id);
    this.retries.note(id, before, undefined);
    this.longJournals.noteStatus(id, undefined);
    this.#observers.watcher?.onDelete(id, before, result);
    this.#statuses.delete(id);
    this.#observers.changedIds?.add(id);
  }

  purgedUpToMs(): number | undefined {
    return this.#metadata.row.purgedUpToMs;
  }

  notePurge(createdAtMs: number): void {
    this.#metadata.change({ purgedUpToMs: Math.max(createdAtMs, this.purgedUpToMs() ?? 0) });
  }

  /** Loads the statuses that are not in memory, with one read. */
  preload(ids: readonly InvocationId[]): Promise<void> {
    return this.#statuses.loadMissing(ids);
  }

  isLoaded(id: InvocationId): boolean {
    return this.#statuses.isLoaded(id);
  }

  /** The current status, but only if it is in memory and the engine has a row for it. */
  getIfStored(id: InvocationId): InvocationStatus | undefined {
    return this.#statuses.storedValue(id);
  }
}

function waitsLong(status: InvocationStatus): boolean {
  if (status.kind !== "inboxed" || status.queue.kind !== "group") return false;
  const { quietMs, maxWaitMs } = status.metadata.flow?.group ?? {};
  return Math.min(quietMs ?? maxWaitMs ?? 0, maxWaitMs ?? Infinity) >= LONG_WAIT_MS;
}
