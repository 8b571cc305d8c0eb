import type { Clock } from "#base/clock";
import type { InvocationStatus } from "#core/model/index";
import type { PartitionTables, RowWriteListener, WrittenRow } from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import { type AttemptChange, type AttemptSource, AttemptWatch } from "./attempt-watch.ts";
import { floorStatusTimes, IndexRowEncoder } from "./index-row-encoder.ts";
import type { IndexWatchReply, IndexWatchRequest, WatchedAttempt } from "./watch-codec.ts";

export interface IndexWatchServiceOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly invoker: AttemptSource;
  processor(partitionId: number): PartitionProcessor | undefined;
  /** Returns the tables of a partition in this node's store. */
  tables(partitionId: number): PartitionTables;
  flush(): Promise<void>;
}

/** Most attempts in one reply. */
const ATTEMPTS_MAX = 2_000;
/** Most bytes of rows buffered for a node. Beyond this, the node has to reread the partition. */
const ROWS_BYTES_MAX = 32 * 1024 * 1024;
/** A node's session expires if the node has not polled for this long. */
const UNUSED_MS = 60_000;

/** Tracks what one node has been sent about one partition. */
interface Session {
  name: string;
  readonly partitionId: number;
  /** Encodes rows for a node without a replica. Undefined for a node that needs only attempts. */
  readonly rows: IndexRowEncoder | undefined;
  readonly watch: AttemptWatch;
  attempts: AttemptChange[];
  appliedIndex: number;
  usedAtMs: number;
}

/**
 * Serves other nodes' `IndexWatchClient`. For the partitions that this node leads, it sends attempt
 * status, and also rows to nodes that have no replica.
 */
export class IndexWatchService implements RowWriteListener<InvocationStatus> {
  readonly #options: IndexWatchServiceOptions;
  readonly #sessions = new Map<string, Session>();
  #sendsRows = false;
  #lastNumber: number;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(options: IndexWatchServiceOptions) {
    this.#options = options;
    // Seeding with the time keeps session names distinct from those of earlier processes.
    this.#lastNumber = options.clock.nowMs();
  }

  get isFollowing(): boolean {
    return this.#sendsRows;
  }

  onWritten(row: WrittenRow<InvocationStatus>): void {
    const partitionId = (row.key[0] as number) * 256 + (row.key[1] as number);
    for (const [key, { partitionId: wanted, rows }] of this.#sessions) {
      if (wanted !== partitionId || rows === undefined) continue;
      rows.onWritten(row);
      if (rows.writer.length > ROWS_BYTES_MAX) this.#sessions.delete(key);
    }
  }

  /** Handles a node's poll of a partition that this node leads. */
  async answer(node: number, request: IndexWatchRequest): Promise<IndexWatchReply> {
    const { partitionId, wantsRows } = request;
    this.#forgetUnused();
    // Expire sessions on a timer: they hold a copy of each attempt, and the next request may be
    // days away.
    this.#unusedTimer ??= setTimeout(() => this.#forgetUnused(), 2 * UNUSED_MS).unref();
    this.#unusedTimer.refresh();
    const key = `${node}/${partitionId}`;
    const known = this.#sessions.get(key);
    const isNew = known?.name !== request.session || (known.rows !== undefined) !== wantsRows;
    const session = isNew || known === undefined ? this.#begin(partitionId, wantsRows) : known;
    this.#sessions.set(key, session);
    this.#noteRows();
    if (session.attempts.length === 0) await this.#collectChanges(session);
    const attempts = session.attempts.splice(0, ATTEMPTS_MAX).map(toWatched);
    // Rename the session with each reply, so the next request proves that this reply arrived.
    session.name = this.#nextName();
    return {
      session: session.name,
      isNew,
      appliedIndex: session.appliedIndex,
      attempts,
      rows: session.rows?.writer.take() ?? new Uint8Array(0),
      isMore: session.attempts.length > 0,
    };
  }

  #begin(partitionId: number, wantsRows: boolean): Session {
    const attempts = () => this.#options.invoker.attempts(partitionId);
    const { processor, tables } = this.#options;
    const onAdded = (): void => undefined;
    const rows = new IndexRowEncoder({ attempts: { attempts }, processor, tables, onAdded });
    return {
      name: "",
      partitionId,
      rows: wantsRows ? rows : undefined,
      watch: new AttemptWatch({ attempts }),
      attempts: [],
      appliedIndex: 0,
      usedAtMs: this.#options.clock.monotonicMs(),
    };
  }

  async #collectChanges(session: Session): Promise<void> {
    session.usedAtMs = this.#options.clock.monotonicMs();
    session.appliedIndex = this.#options.processor(session.partitionId)?.appliedIndex ?? 0;
    if (session.rows === undefined) {
      for await (const page of session.watch.changes()) session.attempts.push(...page);
    } else {
      await this.#options.flush();
      await session.rows.addUnreadWaits(this.#options.flush);
      await session.rows.addChangedAttempts();
    }
  }

  #forgetUnused(): void {
    const oldestMs = this.#options.clock.monotonicMs() - UNUSED_MS;
    for (const [key, { usedAtMs }] of this.#sessions) {
      if (usedAtMs < oldestMs) this.#sessions.delete(key);
    }
    this.#noteRows();
  }

  #noteRows(): void {
    this.#sendsRows = [...this.#sessions.values()].some(({ rows }) => rows !== undefined);
  }

  #nextName(): string {
    return `${this.#options.nodeId}.${++this.#lastNumber}`;
  }
}

function toWatched({ invocationId, status }: AttemptChange): WatchedAttempt {
  return { invocationId, status: status && floorStatusTimes(status) };
}
