import { sleep } from "#async/sleep";
import { type IsScopeKeyDestroyed, parseRetryRange, type QueuedRetry } from "#core/model/index";
import type { RetrySource } from "#runtime/invoker/index";
import type { RetryCursor } from "#runtime/partition-store/index";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

const NEVER = Number.POSITIVE_INFINITY;
const RENEWED_MAX = 256;
const REFUSED_PAUSE_MS = 50;

/**
 * Offers the ranges of the partition's table of retries to the invoker, which decides when to renew
 * how many (`invoker/retries/retry-queue.ts`). The ranges of a paused service are not offered.
 */
export class RetryTask implements LeaderTask {
  readonly #context: LeaderTaskContext;
  readonly #readers = new Map<string, RangeReader>();
  #counts: ReadonlyMap<string, number> = new Map();
  #isClosed = false;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  start(): void {
    const { store, onError } = this.#context;
    store.invocations.retries.counts().then((counts) => {
      if (this.#isClosed) return;
      this.#counts = counts;
      store.invocations.retries.onChange = (range, addedAtMs) => this.#follow(range, addedAtMs);
      this.onResume();
    }, onError);
  }

  onResume(): void {
    for (const range of this.#counts.keys()) this.#follow(range, 0);
  }

  close(): void {
    this.#isClosed = true;
    this.#context.store.invocations.retries.onChange = undefined;
    for (const reader of this.#readers.values()) {
      reader.count = 0;
      this.#context.services.invoker.retries.remove(reader);
    }
  }

  #follow(name: string, addedAtMs: number | undefined): void {
    const { services, paused } = this.#context;
    const reader = this.#readers.get(name) ?? new RangeReader(name, this.#context);
    reader.count = this.#counts.get(name) ?? 0;
    if (reader.count === 0) {
      this.#readers.delete(name);
      services.invoker.retries.remove(reader);
    } else if (addedAtMs !== undefined && paused()?.released.has(reader.range.service) !== false) {
      this.#readers.set(name, reader);
      reader.noteAdded(addedAtMs);
      services.invoker.retries.offer(reader);
    }
  }
}

/**
 * Reads one range from the engine. It keeps no rows in memory, only two cursors, so that a read
 * does not pass over all the deleted rows again.
 */
class RangeReader implements RetrySource {
  readonly range;
  readonly pageMax = RENEWED_MAX;
  count = 0;
  readonly #context: LeaderTaskContext;
  /** The rows up to here were due, and are renewed. */
  #due: RetryCursor = { dueAtMs: Number.MAX_SAFE_INTEGER };
  #firstMs = NEVER;
  /** Early starts go round the range, so that calls that fail again do not hold up the others. */
  #early: RetryCursor | undefined;
  /** The earliest due time among the rows that the engine may not have yet. */
  #unflushedMs = NEVER;

  constructor(name: string, context: LeaderTaskContext) {
    this.range = parseRetryRange(name);
    this.#context = context;
  }

  get nextMs(): number {
    return Math.min(this.#firstMs, this.#unflushedMs);
  }

  noteAdded(dueAtMs: number): void {
    this.#unflushedMs = Math.min(this.#unflushedMs, dueAtMs);
  }

  async renewDestroyed(isDestroyed: IsScopeKeyDestroyed): Promise<void> {
    const { services, onError } = this.#context;
    try {
      await services.flush();
      for (let after: RetryCursor = { dueAtMs: 0 }; this.count > 0;) {
        const rows = await this.#read(after, RENEWED_MAX);
        const isApplied = await this.#apply(rows.filter(({ scope }) => isDestroyed(scope)));
        if (rows.length === 0) return;
        if (isApplied) after = rows.at(-1) ?? after;
        else await sleep(services.scheduler, REFUSED_PAUSE_MS);
      }
    } catch (error) {
      onError(error);
    }
  }

  renew(limit: number, isEarly: boolean): Promise<boolean> {
    const renewed = isEarly ? this.#renewEarly(limit) : this.#renewDue(limit);
    return renewed.catch((error: unknown) => {
      this.#context.onError(error);
      return false;
    });
  }

  async #renewDue(limit: number): Promise<boolean> {
    const nowMs = this.#context.services.clock.nowMs();
    if (this.#unflushedMs <= nowMs) await this.#flush();
    const rows = await this.#read(this.#due, limit + 1);
    const due = rows.slice(0, limit).filter(({ dueAtMs }) => dueAtMs <= nowMs);
    if (!(await this.#apply(due))) return false;
    this.#due = due.at(-1) ?? this.#due;
    this.#firstMs = rows[due.length]?.dueAtMs ?? NEVER;
    return true;
  }

  async #renewEarly(limit: number): Promise<boolean> {
    let rows = this.#early === undefined ? [] : await this.#read(this.#early, limit);
    if (rows.length === 0) {
      await this.#flush();
      rows = await this.#read(this.#due, limit);
    }
    this.#early = rows.at(-1);
    return await this.#apply(rows);
  }

  #flush(): Promise<void> {
    const dueAtMs = this.#unflushedMs;
    this.#unflushedMs = NEVER;
    this.#firstMs = Math.min(this.#firstMs, dueAtMs);
    if (dueAtMs <= this.#due.dueAtMs) this.#due = { dueAtMs };
    return this.#context.services.flush();
  }

  #read(after: RetryCursor, limit: number) {
    const { services, partitionId } = this.#context;
    return services.tables(partitionId).retries(this.range.name, after, limit);
  }

  async #apply(retries: readonly QueuedRetry[]): Promise<boolean> {
    return retries.length === 0 || this.#context.apply({ kind: "renew-retries", retries });
  }
}
