import { sleep, withTimeout } from "#async/sleep";
import type { Clock, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Conditions } from "#core/conditions/condition-table";
import type { AuditBatch, AuditEntry, BegunAuditedChange } from "#core/state-machine/index";

export interface AuditQueueOptions {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions: Conditions;
  readonly nodeId: number;
  /** A random id for this run of the node. */
  readonly run: string;
  readonly retentionMs: number;
  readonly bytesMax: number;
  /** Resolves when the batch is in the log of its partition; rejects if that takes too long. */
  submit(batch: AuditBatch): Promise<void>;
}

type Item = { readonly begun: BegunAuditedChange } | { readonly entry: AuditEntry };

interface Queued {
  readonly item: Item;
  /** The monotonic time from which the item is late. */
  readonly dueAtMs: number;
  readonly settle: () => void;
}

const BATCH_ITEMS_MAX = 100;
/**
 * The longest time that a response waits for its entry. It is bounded so that operators can repair
 * a broken cluster.
 */
const WAIT_TIMEOUT_MS = 2_000;
const RETRY_MS = 1_000;
/**
 * The most entries that may wait for the partition. Further entries go only to the node's own log.
 */
const QUEUED_MAX = 10_000;

/** Writes audit entries to the replicated log, in order, one batch at a time. */
export class AuditQueue {
  readonly #options: AuditQueueOptions;
  #queue: Queued[] = [];
  #batch = 0;
  #sending: Promise<void> | undefined;
  /** Set while the partition is not accepting entries in time. Requests then do not wait for it. */
  #isBehind = false;
  #isClosed = false;

  constructor(options: AuditQueueOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the item is in the replicated log. After a timeout, it writes the item to the
   * node's own log and resolves, and the item stays queued for the replicated log.
   */
  async add(item: Item): Promise<void> {
    if (this.#queue.length >= QUEUED_MAX || this.#isClosed) {
      this.#logLocally("An entry is missing in the audit log", item);
      return;
    }
    const { promise, resolve } = Promise.withResolvers<void>();
    const dueAtMs = this.#options.clock.monotonicMs() + WAIT_TIMEOUT_MS;
    this.#queue.push({ item, dueAtMs, settle: resolve });
    this.#sending ??= this.#send();
    if (!this.#isBehind && (await this.#isSoon(promise))) return;
    this.#isBehind = true;
    this.#options.conditions.report("AUDIT_LATE");
    this.#logLocally("An audit log entry is delayed", item);
  }

  /** Sends an empty batch, so that the partition does its per-batch maintenance. */
  sendEmpty(): void {
    this.#sending ??= this.#send({ isEmpty: true });
  }

  /** Flushes the queue, with a timeout. Remaining items go to the node's own log. */
  async close(): Promise<void> {
    if (this.#sending !== undefined) await this.#isSoon(this.#sending);
    this.#isClosed = true;
    for (const { item } of this.#queue) this.#logLocally("An audit log entry may be lost", item);
  }

  async #send({ isEmpty = false } = {}): Promise<void> {
    if (isEmpty) await this.#sendBatch([]);
    while (this.#queue.length > 0 && !this.#isClosed) {
      const taken = this.#queue.slice(0, BATCH_ITEMS_MAX);
      await this.#sendBatch(taken.map(({ item }) => item));
      if (this.#isClosed) return;
      this.#queue = this.#queue.slice(taken.length);
      for (const { settle } of taken) settle();
      if (this.#isBehind) this.#checkCaughtUp(taken);
    }
    this.#sending = undefined;
  }

  /**
   * The log has caught up when nothing is queued, or when it has written a whole batch in time,
   * since a busy node's queue is never empty.
   */
  #checkCaughtUp(written: readonly Queued[]): void {
    const { clock, conditions } = this.#options;
    const nowMs = clock.monotonicMs();
    if (this.#queue.length > 0 && written.some(({ dueAtMs }) => dueAtMs <= nowMs)) return;
    this.#isBehind = false;
    conditions.clear("AUDIT_LATE");
  }

  /**
   * Retries until the batch is in the log. The partition detects duplicates by the batch number.
   */
  async #sendBatch(items: readonly Item[]): Promise<void> {
    const { submit, scheduler, clock, nodeId, run, retentionMs, bytesMax } = this.#options;
    const source = { nodeId, run, batch: ++this.#batch };
    const begun = items.flatMap((item) => ("begun" in item ? item.begun : []));
    const entries = items.flatMap((item) => ("entry" in item ? item.entry : []));
    while (!this.#isClosed) {
      const keepFromMs = Math.max(0, clock.nowMs() - retentionMs);
      try {
        await submit({ source, begun, entries, keepFromMs, bytesMax });
        return;
      } catch (error) {
        this.#options.logger.debug("Could not write to the audit log", { error });
        await sleep(scheduler, RETRY_MS);
      }
    }
  }

  async #isSoon(event: Promise<void>): Promise<boolean> {
    const happened = event.then(() => true);
    return (await withTimeout(this.#options.scheduler, WAIT_TIMEOUT_MS, happened)) ?? false;
  }

  #logLocally(message: string, item: Item): void {
    const { text } = "begun" in item ? item.begun : item.entry;
    this.#options.logger.warn(message, { entry: `{${text}}` });
  }
}
