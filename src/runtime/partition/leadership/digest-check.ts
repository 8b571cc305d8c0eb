import { unlessAborted } from "#async/unless-aborted";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import type { DigestSlice } from "#core/state-machine/index";
import { compareDigests, type DigestVerdict } from "../digest/compare-digests.ts";
import type { ReplicaDigest } from "../digest/digester.ts";

export interface DigestCheckOptions {
  readonly clock: Pick<Clock, "nowMs">;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly nodeId: number;
  /** Time between the end of a round and the next; 0 means only on request. */
  readonly intervalMs: number;
  /** Returns the size of a slice, or undefined while the format allows only whole partitions. */
  sliceBytes(): number | undefined;
  /** Returns the slice that any leader has proposed last. */
  storedSlice(): DigestSlice | undefined;
  /** Log index of the last applied record. */
  appliedIndex(): number;
  /** Nodes that hold a replica. */
  nodes(): readonly number[];
  /** Proposes a record at which all replicas compute a digest. Calls back when it is applied. */
  propose(slice: DigestSlice | undefined, onApplied: () => void): boolean;
  /**
   * Returns the digest of a node's replica, which may be the local one, or undefined if it has
   * none.
   */
  digestOf(node: number, index: number): Promise<ReplicaDigest | undefined>;
  onVerdict(verdict: DigestVerdict, index: number): void;
  onError(error: unknown): void;
}

/** The outcome of one comparison, of a slice or of the whole partition. */
interface Comparison extends Pick<ReplicaDigest, "next" | "restMs"> {
  readonly verdict: DigestVerdict;
  readonly index: number;
}

const START = new Uint8Array(0);
/** Timers cannot wait much longer than this. */
const REST_MS_MAX = 20 * 86_400_000;

/**
 * Compares a partition's replicas in rounds. A round goes through the rows slice by slice, and
 * rests after each slice for as long as the slowest replica's node asks. It moves on only after a
 * slice that is equal on all replicas; otherwise it tries that slice again after the interval.
 */
export class DigestCheck {
  readonly #options: DigestCheckOptions;
  #next: ScheduledCall | undefined;
  /** Where the next slice begins. It is undefined until this leader has finished one. */
  #from: Uint8Array | undefined;
  /** The index of the round's latest record, if the round has seen no other record. */
  #quietIndex: number | undefined;
  /** The round has begun again since the latest slice was proposed. */
  #isRestarted = false;
  #equalAtMs: number | undefined;
  #problem: string | undefined;
  /** See `DigestSlice.difference`. Every slice stores it, for followers and the next leader. */
  #difference: string | undefined;
  readonly #closing = new AbortController();

  constructor(options: DigestCheckOptions) {
    this.#options = options;
    this.#difference = options.storedSlice()?.difference;
  }

  /** The time at which a round last found all replicas equal, if the partition has several. */
  get equalAtMs(): number | undefined {
    const { nodes, storedSlice } = this.#options;
    return nodes().length < 2 ? undefined : (this.#equalAtMs ?? storedSlice()?.equalAtMs);
  }

  /** Says why the round cannot go on, or is undefined if it can. */
  get problem(): string | undefined {
    return this.#options.nodes().length < 2 ? undefined : (this.#problem ?? this.#difference);
  }

  /** Begins or continues a round after 20 to 100 percent of the interval. */
  start(): void {
    const { intervalMs, random } = this.#options;
    if (intervalMs > 0) this.#schedule((intervalMs * (20 + random.nextBelow(81))) / 100);
  }

  close(): void {
    this.#closing.abort();
    this.#next?.cancel();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /**
   * Compares the whole partition now. Returns undefined if this leader cannot, if there is no other
   * replica, or as soon as the leadership ends, since its record may then never be applied.
   */
  async run(): Promise<DigestVerdict | undefined> {
    const verdict = (await this.#compare(undefined))?.verdict;
    if (verdict?.kind === "equal") this.#noteEqual();
    if (verdict?.kind === "undecided") this.#difference = describeProblem(verdict);
    if (verdict?.kind === "diverged" || verdict?.kind === "undecided") this.#restartRound();
    return verdict;
  }

  /** A difference may lie behind the round's position, so every leader has to begin again. */
  #restartRound(): void {
    this.#isRestarted = true;
    this.#from = START;
    this.#storeRound();
  }

  #nextSlice(bytesMax: number): DigestSlice {
    const from = this.#from ?? this.#options.storedSlice()?.from ?? START;
    return { from, bytesMax, equalAtMs: this.equalAtMs, difference: this.#difference };
  }

  /** Stores the state of the round by an empty slice. */
  #storeRound(onApplied = (): void => undefined): void {
    const { propose, sliceBytes } = this.#options;
    if (sliceBytes() !== undefined) propose(this.#nextSlice(0), onApplied);
  }

  #setDifference(difference: string | undefined): void {
    this.#difference = difference;
    if (difference !== this.#options.storedSlice()?.difference) this.#storeRound();
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    const { scheduler, onError } = this.#options;
    this.#next = scheduler.after(Math.min(delayMs, REST_MS_MAX), () => {
      this.#step().then((restMs) => this.#schedule(restMs), onError);
    });
  }

  /** Compares the next slice, and returns the time until the one after it. */
  async #step(): Promise<number> {
    const { intervalMs, nodes, appliedIndex, sliceBytes } = this.#options;
    if (nodes().length < 2) {
      this.#problem = undefined;
      this.#setDifference(undefined);
      return intervalMs;
    }
    const bytesMax = sliceBytes();
    const slice = bytesMax === undefined ? undefined : this.#nextSlice(bytesMax);
    const isFirst = slice === undefined || slice.from.length === 0;
    if (isFirst && appliedIndex() === this.#quietIndex) {
      // The partition has not changed since the last round began, so its verdict stands.
      this.#noteEqual();
      return intervalMs;
    }
    this.#isRestarted = false;
    const compared = await this.#compare(slice);
    if (compared?.verdict.kind !== "equal") {
      this.#problem = describeProblem(compared?.verdict);
      if (compared?.verdict.kind === "undecided") this.#setDifference(this.#problem);
      this.#quietIndex = undefined;
      return Math.max(intervalMs, compared?.restMs ?? 0);
    }
    const { index, next, restMs } = compared;
    if (this.#isRestarted) return restMs;
    this.#problem = undefined;
    this.#noteOwnRecord(index, isFirst);
    this.#from = next ?? START;
    if (next !== undefined) return restMs;
    this.#noteEqual();
    if (!isFirst) {
      // Store the end of the round, or the next leader would take its last slice for a new round.
      this.#storeRound(() => this.#noteOwnRecord(appliedIndex(), false));
    }
    return Math.max(intervalMs, restMs);
  }

  #noteOwnRecord(index: number, isFirst: boolean): void {
    this.#quietIndex = isFirst || this.#quietIndex === index - 1 ? index : undefined;
  }

  #noteEqual(): void {
    this.#equalAtMs = Math.floor(this.#options.clock.nowMs());
    this.#problem = undefined;
    this.#setDifference(undefined);
  }

  async #compare(slice: DigestSlice | undefined): Promise<Comparison | undefined> {
    const collecting = unlessAborted(this.#collectDigests(slice), this.#closing.signal);
    const compared = await collecting.catch((error: unknown) => {
      if (!this.#isClosed) throw error;
    });
    if (compared === undefined || this.#isClosed) return undefined;
    this.#options.onVerdict(compared.verdict, compared.index);
    return compared;
  }

  async #collectDigests(slice: DigestSlice | undefined): Promise<Comparison | undefined> {
    const { nodeId, nodes, propose, appliedIndex, digestOf } = this.#options;
    const holders = nodes();
    if (this.#isClosed || holders.length < 2) return undefined;
    const { promise, resolve } = Promise.withResolvers<number>();
    if (!propose(slice, () => resolve(appliedIndex()))) return undefined;
    const index = await promise;
    const own = digestOf(nodeId, index);
    // A request may time out while a large partition is read. So ask again once the local replica
    // has read the same rows.
    const ask = async (node: number) =>
      (await digestOf(node, index)) ?? own.then(() => digestOf(node, index));
    // The local digest says where the slice ends, so it counts even if this replica is moving away.
    const voters = holders.includes(nodeId) ? holders : [...holders, nodeId];
    const replies = await Promise.all(voters.map((node) => (node === nodeId ? own : ask(node))));
    const digests = new Map(voters.map((node, at) => [node, replies[at]?.digest]));
    const restMs = Math.max(...replies.map((reply) => reply?.restMs ?? 0));
    return { verdict: compareDigests({ digests }), index, restMs, next: (await own)?.next };
  }
}

function describeProblem(verdict: Exclude<DigestVerdict, { kind: "equal" }> | undefined): string {
  if (verdict === undefined) return "the log takes no record";
  const list = (nodes: readonly number[]) => nodes.map((node) => `N${node}`).join(", ");
  return verdict.kind === "incomplete"
    ? `no digest from ${list(verdict.missing)}`
    : `the replicas on ${list(verdict.nodes)} differ`;
}
