import { unlessAborted } from "#async/unless-aborted";
import type { ScheduledCall, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import { compareDigests, type DigestVerdict, type DigestVotes } from "../digest/compare-digests.ts";

export interface DigestCheckOptions {
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly nodeId: number;
  /** Time between comparisons; 0 means only on request. */
  readonly intervalMs: number;
  /** Returns the load of this node, from 0 to 1. */
  busyShare(): number;
  /** Log index of the last applied record. */
  appliedIndex(): number;
  /** Nodes that hold a replica. */
  nodes(): readonly number[];
  /** Proposes a record at which all replicas compute a digest. Calls back when it is applied. */
  propose(onApplied: () => void): boolean;
  /**
   * Returns the digest of a node's replica, which may be the local one, or undefined if it has
   * none.
   */
  digestOf(node: number, index: number): Promise<string | undefined>;
  onVerdict(verdict: DigestVerdict, index: number): void;
  onError(error: unknown): void;
}

/** A comparison reads all rows on every replica, so a node that is busier than this skips it. */
const BUSY_SHARE = 0.5;
/** Most consecutive skips, so that replicas that are always busy are still compared. */
const SKIPS_MAX = 5;

/** Periodically compares the digests of a partition's replicas at the same log index. */
export class DigestCheck {
  readonly #options: DigestCheckOptions;
  #next: ScheduledCall | undefined;
  /** Applied index just after the last comparison. */
  #checkedIndex = -1;
  #skips = 0;
  readonly #closing = new AbortController();

  constructor(options: DigestCheckOptions) {
    this.#options = options;
  }

  /**
   * Compares once per interval. The first comparison is after 20 to 100 percent of the interval.
   */
  start(): void {
    const { intervalMs, random } = this.#options;
    if (intervalMs === 0) return;
    const drawn = random.nextBelow(81);
    // Start the count of skipped comparisons at a random value. Otherwise busy partitions whose
    // leader changes often would never be compared.
    this.#skips = drawn % (SKIPS_MAX + 1);
    this.#schedule((intervalMs * (20 + drawn)) / 100);
  }

  close(): void {
    this.#closing.abort();
    this.#next?.cancel();
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /**
   * Compares now. Returns undefined if this leader cannot, if there is no other replica, or as soon
   * as the leadership ends, since its record may then never be applied.
   */
  async run(): Promise<DigestVerdict | undefined> {
    const collecting = unlessAborted(this.#collectDigests(), this.#closing.signal);
    const votes = await collecting.catch((error: unknown) => {
      if (!this.#isClosed) throw error;
    });
    if (votes === undefined || this.#isClosed) return undefined;
    this.#checkedIndex = votes.index;
    const verdict = compareDigests(votes);
    this.#options.onVerdict(verdict, votes.index);
    return verdict;
  }

  async #collectDigests(): Promise<(DigestVotes & { readonly index: number }) | undefined> {
    const { nodes, propose, appliedIndex, digestOf } = this.#options;
    const others = nodes();
    if (this.#isClosed || others.length < 2) return undefined;
    const { promise, resolve } = Promise.withResolvers<number>();
    if (!propose(() => resolve(appliedIndex()))) return undefined;
    const index = await promise;
    const digests = await Promise.all(
      others.map(async (node) => [node, await digestOf(node, index)] as const),
    );
    return { index, digests: new Map(digests) };
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return;
    this.#next = this.#options.scheduler.after(delayMs, () => {
      const { intervalMs, busyShare, onError } = this.#options;
      // Skip a partition that has applied nothing since the last comparison.
      const isUnchanged = this.#options.appliedIndex() === this.#checkedIndex;
      const isSkipped = busyShare() > BUSY_SHARE && this.#skips < SKIPS_MAX;
      this.#skips = isSkipped ? this.#skips + 1 : 0;
      const checked = isUnchanged || isSkipped ? Promise.resolve() : this.run();
      checked.catch(onError).finally(() => this.#schedule(intervalMs));
    });
  }
}
