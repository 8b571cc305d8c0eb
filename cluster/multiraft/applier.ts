import { assertPresent } from "#base/assert";
import { type Entry, isConfChange, type Message } from "#raft";
import { EntryParts } from "./entry-parts.ts";
import type { StateMachine } from "./state-machine.ts";

/** What applying asks of the replica. */
export interface ApplierHost {
  /** What this replica has proposed in parts, by the index of the last one. */
  findWhole(index: number): Uint8Array | undefined;
  /** Puts a membership change into effect; resolves when the new membership is durable. */
  applyChange(entry: Entry): Promise<void>;
  /** Everything in the message is applied, or stands in a snapshot. */
  finishApply(message: Message): void;
  /** Nothing is being applied right now, or what was has just ended. */
  onPause(): void;
  /** Runs a step after a wait; nothing happens when the replica has stopped meanwhile. */
  resume(run: () => void): void;
  /** Runs a step after the input and output that are waiting. */
  defer(run: () => void): void;
  fail(error: unknown): void;
  nowMs(): number;
  /** Entries were applied at once: those were committed, and that began, at these times. */
  onApplied(count: number, committedMs: number, startMs: number): void;
}

/** Takes over a snapshot; resolves when the state machine holds it durably. */
export interface RestoreWork {
  readonly index: number;
  run(): Promise<void>;
  /** Called once that is done. */
  finish(): void;
}

/** Entries that are applied together. */
interface Slice {
  readonly entries: readonly Entry[];
  readonly bytes: number;
  /** Set for the last slice of a message. */
  readonly ends: Message | undefined;
  readonly committedMs: number;
}

/**
 * After this many bytes of entries, applying gives way to the rest of the node. They hold about 400
 * calls; a backlog that is applied in one go would keep the node from answering pings.
 */
const SLICE_BYTES = 128 * 1024;
/** Portions of entries in one tick from which a follower gathers them. */
const BUSY_PORTIONS = 3;
/** Portions that wait at most. */
const GATHERED_PORTIONS_MAX = 64;

/**
 * Hands committed entries to the state machine in order, one batch at a time, and snapshots in
 * between.
 *
 * A membership change is durable in the log before the state machine hears of its index: otherwise
 * a crash could leave a state machine that is past a change which would not be applied again.
 */
export class Applier {
  appliedIndex: number;
  readonly #machine: StateMachine;
  readonly #host: ApplierHost;
  readonly #queue: Slice[] = [];
  /** Applied since applying last gave way. */
  #bytesInOneGo = 0;
  #restore: RestoreWork | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;
  /** Portions since the last tick, and whether there were many before that. */
  #portions = 0;
  #isBusy = false;
  #hasChange = false;
  readonly #parts = new EntryParts();
  /** How far the state machine was told that the log has come. */
  #toldIndex: number;

  constructor(machine: StateMachine, host: ApplierHost) {
    this.#machine = machine;
    this.#host = host;
    this.appliedIndex = machine.appliedIndex;
    this.#toldIndex = machine.appliedIndex;
  }

  /** True while the state machine has not finished what it was given. */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** True while entries wait for the next tick, which has to come even if the group rests. */
  get isWaiting(): boolean {
    return this.#queue.length > 0 && this.#running === undefined;
  }

  get isRestoring(): boolean {
    return this.#restore !== undefined;
  }

  /** Queues committed entries; `run` starts them. */
  push(message: Message): void {
    const { entries } = message;
    const committedMs = this.#host.nowMs();
    for (let from = 0, to = 0; from < entries.length; from = to) {
      let bytes = 0;
      while (to < entries.length && bytes < SLICE_BYTES)
        bytes += (entries[to++] as Entry).data.length;
      const ends = to === entries.length ? message : undefined;
      const slice = ends !== undefined && from === 0 ? entries : entries.slice(from, to);
      this.#queue.push({ entries: slice, bytes, ends, committedMs });
    }
    this.#portions++;
    this.#hasChange ||= message.entries.some(({ type }) => isConfChange(type));
  }

  /**
   * Applies what is queued, or leaves it for the next tick: a follower of a busy leader gets many
   * small portions, and to apply them together costs less.
   *
   * @param mayWait true if no caller waits for what is queued
   */
  proceed(mayWait: boolean): void {
    const isGathering = mayWait && this.#isBusy && !this.#hasChange;
    if (!isGathering || this.#queue.length >= GATHERED_PORTIONS_MAX) this.run();
  }

  /** Applies what was left. */
  tick(): void {
    this.#isBusy = this.#portions >= BUSY_PORTIONS;
    this.#portions = 0;
    this.run();
  }

  /** Takes over a snapshot next; entries that were queued before and are in it are left out. */
  pushRestore(work: RestoreWork): void {
    this.#restore = work;
    this.run();
  }

  /** Applies what is queued, until the state machine wants to be waited for. */
  run(): void {
    this.#hasChange = false;
    while (this.#running === undefined && !this.#isStopped) {
      if (this.#restore !== undefined) {
        const work = this.#restore;
        this.#wait(work.run(), () => {
          this.appliedIndex = work.index;
          this.#toldIndex = work.index;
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

  /** Applies nothing more; resolves when the state machine has finished what it had begun. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** As `stop`, when what runs is what failed. */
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

  /** Entries with membership changes among them: rare, so each change may wait for the disk. */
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

  /** After a restart the first part of what is not complete has to come again. */
  #hand(proposals: readonly Entry[], last: number): void | Promise<void> {
    const firstPart = this.#parts.firstIndex;
    const told = firstPart === undefined ? last : firstPart - 1;
    if (proposals.length === 0 && told <= this.#toldIndex) return undefined;
    this.#toldIndex = told;
    return this.#machine.applyBatch(proposals, told);
  }

  /** Applies nothing else until `work` is done, and then goes on. */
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

/** What is in a list: proposals only, empty entries or parts among them, or changes, too. */
function kindOf(entries: readonly Entry[]): "proposals" | "gaps" | "changes" {
  let kind: "proposals" | "gaps" = "proposals";
  for (const { type, data } of entries) {
    if (isConfChange(type)) return "changes";
    if (data.length === 0 || type !== "normal") kind = "gaps";
  }
  return kind;
}
