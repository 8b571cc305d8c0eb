import { assertPresent } from "#base/assert";
import { uncompressedLength } from "#base/compressed-header";
import { type Entry, isConfChange, type Message } from "#raft";
import { SplitProposalAssembler } from "./entry-parts.ts";
import type { StateMachine } from "./state-machine.ts";

/** The services that `Applier` needs from its replica. */
export interface ApplierHost {
  /**
   * Returns the whole payload of a large proposal that this replica split into several entries,
   * given the index of its last entry.
   */
  findWhole(index: number): Uint8Array | undefined;
  /** Puts a membership change into effect; resolves when the new membership is durable. */
  applyChange(entry: Entry): Promise<void>;
  /** Called when all entries of a `storage-apply` message are applied, or covered by a snapshot. */
  finishApply(message: Message): void;
  /**
   * Called whenever the applier stops for now, because it has applied all queued entries or must
   * wait for asynchronous work.
   */
  onPause(): void;
  /** Runs a step after an asynchronous wait, unless the replica has stopped meanwhile. */
  resume(run: () => void): void;
  /** Runs a step after the pending I/O has been handled. */
  defer(run: () => void): void;
  fail(error: unknown): void;
  nowMs(): number;
  /**
   * Reports timing metrics for entries that were applied synchronously: when they were committed,
   * and when applying began.
   */
  onApplied(count: number, committedMs: number, startMs: number): void;
}

/** A task that restores a snapshot. `run` resolves when the state machine holds it durably. */
export interface SnapshotRestoreTask {
  readonly index: number;
  run(): Promise<void>;
  /** Called once `run` has resolved. */
  finish(): void;
}

/** Entries that are applied together. */
interface Slice {
  readonly entries: readonly Entry[];
  readonly bytes: number;
  /**
   * Set on the last slice of a Raft `storage-apply` message's entries: that message, which is
   * finished once this slice is applied.
   */
  readonly ends: Message | undefined;
  readonly committedMs: number;
}

/**
 * The applier yields to the event loop after this many bytes of entries, which hold about 400
 * handler calls. Applying a whole backlog without yielding would keep the node from responding to
 * pings.
 */
const SLICE_BYTES = 128 * 1024;
/**
 * A follower that gets at least this many batches of committed entries in one tick starts to apply
 * them together, once per tick.
 */
const BUSY_PORTIONS = 3;
/** The most batches of committed entries that may wait to be applied at the next tick. */
const GATHERED_PORTIONS_MAX = 64;

/**
 * Passes committed entries to the state machine in order, one batch at a time, and restores
 * snapshots between batches.
 *
 * A membership change is durable in the log before the state machine is given its index. Otherwise
 * a crash could leave the state machine past a change that would never be applied again.
 */
export class Applier {
  appliedIndex: number;
  readonly #machine: StateMachine;
  readonly #host: ApplierHost;
  readonly #queue: Slice[] = [];
  /** Bytes applied since the applier last yielded to the event loop. */
  #bytesInOneGo = 0;
  #restore: SnapshotRestoreTask | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;
  /**
   * The number of batches of committed entries received since the last tick. `#isBusy` is true if
   * the previous tick had at least `BUSY_PORTIONS`.
   */
  #portions = 0;
  #isBusy = false;
  #hasChange = false;
  readonly #parts = new SplitProposalAssembler();
  /** The last log index that was reported to the state machine. */
  #reportedIndex: number;

  constructor(machine: StateMachine, host: ApplierHost) {
    this.#machine = machine;
    this.#host = host;
    this.appliedIndex = machine.appliedIndex;
    this.#reportedIndex = machine.appliedIndex;
  }

  /**
   * True while applying waits for asynchronous work, such as an unfinished batch of the state
   * machine.
   */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /**
   * True while entries wait for the next tick, which must then happen even if the group is
   * quiescent.
   */
  get isWaiting(): boolean {
    return this.#queue.length > 0 && this.#running === undefined;
  }

  get isRestoring(): boolean {
    return this.#restore !== undefined;
  }

  /** Queues committed entries. `run` applies them. */
  push(message: Message): void {
    const { entries } = message;
    const committedMs = this.#host.nowMs();
    for (let from = 0, to = 0; from < entries.length; from = to) {
      let bytes = 0;
      while (to < entries.length && bytes < SLICE_BYTES)
        bytes += uncompressedLength((entries[to++] as Entry).data);
      const ends = to === entries.length ? message : undefined;
      const slice = ends !== undefined && from === 0 ? entries : entries.slice(from, to);
      this.#queue.push({ entries: slice, bytes, ends, committedMs });
    }
    this.#portions++;
    this.#hasChange ||= message.entries.some(({ type }) => isConfChange(type));
  }

  /**
   * Applies the queued entries, or leaves them for the next tick. A follower of a busy leader gets
   * many small batches, and applying them together costs less.
   * @param mayWait true if no caller waits for the queued entries
   */
  proceed(mayWait: boolean): void {
    const isGathering = mayWait && this.#isBusy && !this.#hasChange;
    if (!isGathering || this.#queue.length >= GATHERED_PORTIONS_MAX) this.run();
  }

  /** Applies the entries that were left for this tick. */
  tick(): void {
    this.#isBusy = this.#portions >= BUSY_PORTIONS;
    this.#portions = 0;
    this.run();
  }

  /** Schedules a snapshot to be restored next. Queued entries that it covers are skipped. */
  pushRestore(work: SnapshotRestoreTask): void {
    this.#restore = work;
    this.run();
  }

  /** Applies queued work until the queue is empty or a step has to be awaited. */
  run(): void {
    this.#hasChange = false;
    while (this.#running === undefined && !this.#isStopped) {
      if (this.#restore !== undefined) {
        const work = this.#restore;
        this.#wait(work.run(), () => {
          this.appliedIndex = work.index;
          this.#reportedIndex = work.index;
          this.#parts.clear();
          this.#restore = undefined;
          work.finish();
        });
      } else if (this.#queue.length === 0) {
        break;
      } else if (this.#bytesInOneGo >= SLICE_BYTES) {
        this.#wait(new Promise((resolve) => this.#host.defer(resolve)), () => {
          this.#bytesInOneGo = 0;
        });
      } else {
        this.#apply(this.#queue.shift() as Slice);
      }
    }
    this.#host.onPause();
  }

  /** Stops applying. Resolves when the state machine has finished the work in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /**
   * Stops applying without waiting for the work in progress. Used when that work is what failed.
   */
  abandon(): void {
    this.#isStopped = true;
    this.#running = undefined;
  }

  #apply({ entries, bytes, ends, committedMs }: Slice): void {
    const last = assertPresent(entries.at(-1), "there are entries to apply").index;
    if (last <= this.appliedIndex) {
      this.#finish(ends, this.appliedIndex);
      return;
    }
    this.#bytesInOneGo += bytes;
    const kind = kindOf(entries);
    if (kind === "changes") {
      this.#wait(this.#applyChanges(entries), () => this.#finish(ends, last));
      return;
    }
    const isPlain = kind === "proposals" && this.#parts.firstIndex === undefined;
    const proposals = isPlain ? entries : this.#proposalsOf(entries);
    const startMs = this.#host.nowMs();
    const result = this.#hand(proposals, last);
    if (result === undefined) {
      this.#host.onApplied(proposals.length, committedMs, startMs);
      this.#finish(ends, last);
      return;
    }
    this.#wait(result, () => this.#finish(ends, last));
  }

  #finish(message: Message | undefined, last: number): void {
    this.appliedIndex = last;
    if (message !== undefined) this.#host.finishApply(message);
  }

  /**
   * Applies entries that include membership changes. These are rare, so each change may wait for
   * the disk.
   */
  async #applyChanges(entries: readonly Entry[]): Promise<void> {
    let from = 0;
    for (let at = 0; at < entries.length; at++) {
      const entry = entries[at] as Entry;
      if (!isConfChange(entry.type)) continue;
      await this.#applyRun(entries.slice(from, at));
      if (this.#isStopped) return;
      await this.#host.applyChange(entry);
      from = at;
    }
    await this.#applyRun(entries.slice(from));
  }

  async #applyRun(entries: readonly Entry[]): Promise<void> {
    const last = entries.at(-1)?.index;
    if (last === undefined || this.#isStopped) return;
    await this.#hand(this.#proposalsOf(entries), last);
    this.appliedIndex = last;
  }

  #proposalsOf(entries: readonly Entry[]): readonly Entry[] {
    return this.#parts.take(entries, (index) => this.#host.findWhole(index));
  }

  /**
   * Passes entries to the state machine. If a large proposal spans several entries and is still
   * incomplete, the reported index stays before its first entry, so that a restart replays all of
   * it.
   */
  #hand(proposals: readonly Entry[], last: number): void | Promise<void> {
    const firstPart = this.#parts.firstIndex;
    const reportedIndex = firstPart === undefined ? last : firstPart - 1;
    if (proposals.length === 0 && reportedIndex <= this.#reportedIndex) return undefined;
    this.#reportedIndex = reportedIndex;
    return this.#machine.applyBatch(proposals, reportedIndex);
  }

  /** Pauses applying until `work` is done, then calls `finish` and continues. */
  #wait(work: Promise<void>, finish: () => void): void {
    const goOn = (): void => {
      this.#running = undefined;
      finish();
      this.run();
    };
    this.#running = work.then(
      () => this.#host.resume(goOn),
      (error: unknown) => this.#host.fail(error),
    );
  }
}

/**
 * Classifies a batch of entries: `changes` if any changes the membership, else `gaps` if any is
 * empty or a piece of a split proposal, else `proposals`.
 */
function kindOf(entries: readonly Entry[]): "proposals" | "gaps" | "changes" {
  let kind: "proposals" | "gaps" = "proposals";
  for (const { type, data } of entries) {
    if (isConfChange(type)) return "changes";
    if (data.length === 0 || type !== "normal") kind = "gaps";
  }
  return kind;
}
