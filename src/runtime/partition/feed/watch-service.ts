import type { Clock } from "#base/clock";
import type { InvocationStatus } from "#core/model/index";
import type { PartitionTables, RowFollower, WrittenRow } from "#runtime/partition-store/index";
import type { PartitionProcessor } from "../processor.ts";
import { type AttemptChange, type AttemptSource, AttemptWatch } from "./attempt-watch.ts";
import { inWholeMs, RowTeller } from "./row-teller.ts";
import type { WatchedAttempt, WatchReply, WatchRequest } from "./watch-codec.ts";

/** What answering other nodes takes. */
export interface WatchServiceOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly invoker: AttemptSource;
  processor(partitionId: number): PartitionProcessor | undefined;
  /** What the store of this node holds of a partition. */
  tables(partitionId: number): PartitionTables;
  flush(): Promise<void>;
}

/** Attempts in one answer. */
const ATTEMPTS_MAX = 2_000;
/** Rows that wait for a node; beyond, it has to read the partition again. */
const ROWS_BYTES_MAX = 32 * 1024 * 1024;
/** A node that has not asked for so long begins anew. */
const UNUSED_MS = 60_000;

/** What one node has been told of one partition. */
interface Session {
  name: string;
  readonly partitionId: number;
  /** Tells rows, to nodes without a replica; the others need the attempts alone. */
  readonly rows: RowTeller | undefined;
  readonly watch: AttemptWatch;
  attempts: AttemptChange[];
  appliedIndex: number;
  usedAtMs: number;
}

/** Tells other nodes what the leaders of this node know better than replicas do. */
export class WatchService implements RowFollower<InvocationStatus> {
  readonly #options: WatchServiceOptions;
  readonly #sessions = new Map<string, Session>();
  #tellsRows = false;
  #lastNumber: number;
  #unusedTimer: NodeJS.Timeout | undefined;

  constructor(options: WatchServiceOptions) {
    this.#options = options;
    // No session of an earlier process has the same name.
    this.#lastNumber = options.clock.nowMs();
  }

  get isFollowing(): boolean {
    return this.#tellsRows;
  }

  onWritten(row: WrittenRow<InvocationStatus>): void {
    const partitionId = (row.key[0] as number) * 256 + (row.key[1] as number);
    for (const [key, { partitionId: wanted, rows }] of this.#sessions) {
      if (wanted !== partitionId || rows === undefined) continue;
      rows.onWritten(row);
      if (rows.writer.length > ROWS_BYTES_MAX) this.#sessions.delete(key);
    }
  }

  /** Answers a node about a partition that is led here. */
  async answer(node: number, request: WatchRequest): Promise<WatchReply> {
    const { partitionId, wantsRows } = request;
    this.#forgetUnused();
    // This may be the last request for days, and sessions have a copy of each attempt.
    this.#unusedTimer ??= setTimeout(() => this.#forgetUnused(), 2 * UNUSED_MS).unref();
    this.#unusedTimer.refresh();
    const key = `${node}/${partitionId}`;
    const known = this.#sessions.get(key);
    const isNew = known?.name !== request.session || (known.rows !== undefined) !== wantsRows;
    const session = isNew || known === undefined ? this.#begin(partitionId, wantsRows) : known;
    this.#sessions.set(key, session);
    this.#noteRows();
    if (session.attempts.length === 0) await this.#look(session);
    const attempts = session.attempts.splice(0, ATTEMPTS_MAX).map(toWatched);
    // Its next request proves that this answer has arrived.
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
    const rows = new RowTeller({ attempts: { attempts }, processor, tables, onAdded });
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

  async #look(session: Session): Promise<void> {
    session.usedAtMs = this.#options.clock.monotonicMs();
    session.appliedIndex = this.#options.processor(session.partitionId)?.appliedIndex ?? 0;
    if (session.rows === undefined) {
      for await (const page of session.watch.changes()) session.attempts.push(...page);
    } else {
      await this.#options.flush();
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
    this.#tellsRows = [...this.#sessions.values()].some(({ rows }) => rows !== undefined);
  }

  #nextName(): string {
    return `${this.#options.nodeId}.${++this.#lastNumber}`;
  }
}

function toWatched({ invocationId, status }: AttemptChange): WatchedAttempt {
  return { invocationId, status: status && inWholeMs(status) };
}
