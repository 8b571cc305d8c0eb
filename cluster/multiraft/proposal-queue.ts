import { EntryLengths, uncompressedLength } from "#base/compressed-header";
import type { Entry, RawNode } from "#raft";
import type { CapacityWaiter } from "./capacity-waiters.ts";
import type { ProposeResult } from "./partition-log.ts";
import type { ReplicaHost } from "./replica-host.ts";

/**
 * The most payload bytes that one group adds to a batch at a time, so that other groups are not
 * starved.
 */
const PROPOSED_BYTES_MAX = 1024 * 1024;
/**
 * Proposals above this size have a separate limit, and do not count against the limit of small
 * ones.
 */
const SMALL_PROPOSAL_BYTES_MAX = 64 * 1024;

/** A piece of a large proposal, which becomes a separate log entry. */
interface ProposedPart {
  readonly data: Uint8Array;
  readonly isLast: boolean;
}

/** A batch of proposals that were appended to the log together. */
interface ProposedBatch {
  /** Log index of the batch's last proposal. */
  readonly index: number;
  readonly count: number;
  readonly bytes: number;
  /** Time at which the batch's first proposal was made. */
  readonly startMs: number;
}

/**
 * Queues one group's proposals until the Raft core takes them, and limits the bytes that are
 * accepted but not applied yet. It counts them uncompressed, as the state machine holds them.
 *
 * Small and large proposals have separate limits, so a small call is accepted however many large
 * values are in flight. A large proposal is accepted whenever the pending bytes are below the
 * limit, so that a value above the limit can pass on its own.
 */
export class ProposalQueue implements CapacityWaiter {
  readonly #host: ReplicaHost;
  readonly #onCapacity: () => void;
  #proposals: Uint8Array[] = [];
  readonly #appliedLengths = new EntryLengths();
  #smallBytes = 0;
  #largeBytes = 0;
  /**
   * Size of the smallest proposal that was refused for lack of capacity since the last `onCapacity`
   * callback.
   */
  #refusedBytes: number | undefined;
  /**
   * Bytes of the first queued proposal that are already in the log, while it is being split into
   * several entries.
   */
  #writtenBytes = 0;
  /**
   * Whole payloads of the proposals that were split into several entries, by the index of the last
   * entry. They are kept until applied.
   */
  readonly #wholes = new Map<number, Uint8Array>();
  /** Time at which the first of `#proposals` was made. */
  #startMs = 0;
  /** Batches that are not committed yet, oldest first; bounded by the pending bytes. */
  #batches: ProposedBatch[] = [];

  /** @param onCapacity called when a refused proposal is worth retrying */
  constructor(host: ReplicaHost, onCapacity: () => void) {
    this.#host = host;
    this.#onCapacity = onCapacity;
  }

  get isEmpty(): boolean {
    return this.#proposals.length === 0;
  }

  /** True if the next proposal is larger than `messageBytesMax`. */
  get isHugeNext(): boolean {
    const [next] = this.#proposals;
    return next !== undefined && next.length > this.#host.limits.messageBytesMax;
  }

  /**
   * Whether a proposal of this size would be accepted now. If not, `onCapacity` is called later.
   */
  hasCapacity(bytes: number): boolean {
    if (this.#host.isAccepting && this.#fits(bytes)) return true;
    this.#host.capacityWaiters.add(this);
    this.#refusedBytes = Math.min(bytes, this.#refusedBytes ?? bytes);
    return false;
  }

  /**
   * True if the smallest refused proposal is worth retrying: it would now be accepted, or refused
   * for a reason other than capacity.
   */
  get isCapacityFree(): boolean {
    const bytes = this.#refusedBytes;
    return bytes === undefined || !this.#host.isAccepting || this.#fits(bytes);
  }

  /** True if a refused proposal cannot be accepted yet, or `onCapacity` is about to be called. */
  get awaitsCapacity(): boolean {
    const { isAccepting, capacityWaiters } = this.#host;
    if (this.#refusedBytes === undefined) return false;
    return !isAccepting || capacityWaiters.isOffering || !this.#fits(this.#refusedBytes);
  }

  useCapacity(): void {
    this.#refusedBytes = undefined;
    this.#onCapacity();
  }

  /** Queues a proposal, or refuses it if too many bytes are pending or the node accepts none. */
  push(data: Uint8Array): Exclude<ProposeResult, "not-leader"> {
    const host = this.#host;
    const bytes = uncompressedLength(data);
    if (!this.hasCapacity(bytes)) return this.#refuse();
    host.metrics.recordBytes.observe(data.length);
    if (this.#proposals.length === 0) this.#startMs = host.nowMs();
    this.#hold(bytes);
    host.proposedRecords++;
    host.proposedBytes += bytes;
    this.#proposals.push(data);
    return "accepted";
  }

  /**
   * Passes the proposals for this batch to the Raft core. A huge proposal goes in parts, so that
   * other groups can write in between. Returns false if the core accepts nothing now; the proposals
   * then stay queued.
   */
  proposeTo(node: Pick<RawNode, "proposeBatch" | "proposePart" | "lastIndex">): boolean {
    const part = this.#nextPart();
    if (part !== undefined) {
      if (node.proposePart(part.data, part.isLast) !== "accepted") return false;
      this.#acceptPart(part, node.lastIndex);
      return true;
    }
    const proposals = this.next();
    if (node.proposeBatch(proposals) !== "accepted") return false;
    this.accept(proposals, node.lastIndex);
    return true;
  }

  /** Returns the proposals for this batch, at least one. They stay queued until `accept`. */
  next(): readonly Uint8Array[] {
    const proposals = this.#proposals;
    if (this.#smallBytes + this.#largeBytes <= PROPOSED_BYTES_MAX) return proposals;
    const count = fitting(proposals);
    return count === proposals.length ? proposals : proposals.slice(0, count);
  }

  /**
   * Returns the next piece of a proposal that is too large for one log entry, or undefined if the
   * next proposal is not split.
   */
  #nextPart(): ProposedPart | undefined {
    const [next] = this.#proposals;
    if (next === undefined || !this.isHugeNext || !this.#host.writesParts()) return undefined;
    const end = this.#writtenBytes + this.#host.limits.messageBytesMax;
    return { data: next.subarray(this.#writtenBytes, end), isLast: end >= next.length };
  }

  /** Records that the Raft core has appended one piece of a split proposal at `index`. */
  #acceptPart({ data, isLast }: ProposedPart, index: number): void {
    this.#writtenBytes += data.length;
    if (!isLast) return;
    this.#writtenBytes = 0;
    const taken = this.#proposals.slice(0, 1);
    this.#wholes.set(index, taken[0] as Uint8Array);
    this.accept(taken, index);
  }

  /**
   * Removes and returns the complete payload of a proposal that was split into several entries,
   * given the index of its last entry.
   */
  takeWhole(index: number): Uint8Array | undefined {
    const whole = this.#wholes.get(index);
    this.#wholes.delete(index);
    return whole;
  }

  /** A proposal that is split counts as large, since its parts do when they are applied. */
  #isLarge(bytes: number): boolean {
    return bytes > SMALL_PROPOSAL_BYTES_MAX || bytes > this.#host.limits.messageBytesMax;
  }

  #fits(bytes: number): boolean {
    const { limits, pendingBytes, pendingLargeBytes } = this.#host;
    if (this.#isLarge(bytes)) {
      const { pendingLargeBytesMax, nodePendingLargeBytesMax } = limits;
      return (
        this.#largeBytes < pendingLargeBytesMax && pendingLargeBytes < nodePendingLargeBytesMax
      );
    }
    // Accept the proposal if this group has no small proposals pending, whatever the limits, so
    // that every group makes progress.
    if (this.#smallBytes === 0) return true;
    const { pendingBytesMax, nodePendingBytesMax } = limits;
    const nodeSmallBytes = pendingBytes - pendingLargeBytes;
    return (
      this.#smallBytes + bytes <= pendingBytesMax && nodeSmallBytes + bytes <= nodePendingBytesMax
    );
  }

  #hold(bytes: number): void {
    const host = this.#host;
    host.pendingBytes += bytes;
    if (!this.#isLarge(bytes)) {
      this.#smallBytes += bytes;
      return;
    }
    this.#largeBytes += bytes;
    host.pendingLargeBytes += bytes;
  }

  #refuse(): "overloaded" | "storage-full" {
    const { isDiskFull, metrics } = this.#host;
    (isDiskFull ? metrics.proposals.storageFull : metrics.proposals.overloaded).add();
    return isDiskFull ? "storage-full" : "overloaded";
  }

  /**
   * Removes the proposals that `next` returned, once the core has accepted them.
   * @param index the log index of the last of them
   */
  accept(taken: readonly Uint8Array[], index: number): void {
    let bytes = 0;
    for (const data of taken) bytes += data.length;
    this.#batches.push({ index, count: taken.length, bytes, startMs: this.#startMs });
    this.#proposals = taken === this.#proposals ? [] : this.#proposals.slice(taken.length);
  }

  committed(index: number): void {
    const batches = this.#batches;
    if (batches.length === 0) return;
    const { metrics } = this.#host;
    const nowMs = this.#host.nowMs();
    let done = 0;
    for (const batch of batches) {
      if (batch.index > index) break;
      metrics.commitDuration.observe((nowMs - batch.startMs) / 1_000);
      metrics.proposals.committed.add(batch.count);
      metrics.proposals.committedBytes.add(batch.bytes);
      done++;
    }
    if (done === batches.length) this.#batches = [];
    else batches.splice(0, done);
  }

  /**
   * Frees the pending bytes of applied entries. It is also called for entries that other nodes
   * proposed.
   */
  applied(entries: readonly Entry[]): void {
    const host = this.#host;
    let smallBytes = 0;
    let largeBytes = 0;
    for (const entry of entries) {
      const isPart = entry.type === "part" || entry.type === "last-part";
      const bytes = this.#appliedLengths.next(entry);
      if (isPart || this.#isLarge(bytes)) largeBytes += bytes;
      else smallBytes += bytes;
    }
    host.appliedRecords += entries.length;
    host.appliedBytes += smallBytes + largeBytes;
    this.#release(smallBytes, largeBytes);
  }

  #release(smallBytes: number, largeBytes: number): void {
    const host = this.#host;
    const small = Math.min(smallBytes, this.#smallBytes);
    const large = Math.min(largeBytes, this.#largeBytes);
    this.#smallBytes -= small;
    this.#largeBytes -= large;
    host.pendingBytes -= small + large;
    host.pendingLargeBytes -= large;
    host.capacityWaiters.offer();
  }

  /** Drops all proposals, because leadership is lost. */
  drop(): void {
    const { dropped } = this.#host.metrics.proposals;
    for (const { count } of this.#batches) dropped.add(count);
    this.#batches = [];
    dropped.add(this.#proposals.length);
    this.#proposals = [];
    this.#writtenBytes = 0;
    this.#wholes.clear();
    this.#release(this.#smallBytes, this.#largeBytes);
  }
}

/** Returns how many of the first proposals fit into `PROPOSED_BYTES_MAX`; at least one. */
function fitting(proposals: readonly Uint8Array[]): number {
  let bytes = 0;
  let count = 0;
  for (const data of proposals) {
    bytes += data.length;
    if (bytes > PROPOSED_BYTES_MAX && count > 0) break;
    count++;
  }
  return count;
}
