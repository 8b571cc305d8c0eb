import type { RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { GroupMembers } from "./group-members.ts";
import type { CompactionReason } from "./partition-log.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** The parts of a replica that log compaction needs. */
export interface CompactionTarget {
  readonly log: GroupLog;
  readonly members: GroupMembers;
  node(): RawNode | undefined;
}

/**
 * Decides how far to compact a replica's log, at most up to the index that its state machine has
 * stored durably.
 *
 * A group with one member keeps no such entries. A larger group keeps a short tail, since the next
 * leader may find a member slightly behind. A leader also keeps the entries that a member lacks, up
 * to a limit beyond which a snapshot is cheaper. If that member's node is down, the leader keeps
 * them for about as long as a restart takes.
 */
export class LogCompactor {
  readonly #host: ReplicaHost;
  readonly #group: CompactionTarget;
  /** The log index up to which the state machine has flushed its state to disk. */
  #flushedIndex = 0;
  /** Log bytes that this replica has flushed and no longer needs, but keeps for lagging members. */
  #heldBytes = 0;
  /**
   * Compaction up to this index was explicitly requested, so it does not wait for nodes that are
   * down.
   */
  #requestedIndex = 0;
  #isHolding = false;

  constructor(host: ReplicaHost, group: CompactionTarget) {
    this.#host = host;
    this.#group = group;
  }

  /**
   * True while entries are kept for a lagging member. They can be dropped once it catches up, or
   * its node has been down too long.
   */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  /**
   * Payload bytes that could be compacted if the state machine flushed. Those that a start would
   * have to replay count uncompressed.
   */
  get pendingBytes(): number {
    const { log } = this.#group;
    // `bytesToCompact` also counts old segment files that this log keeps from being reused. Use it
    // only if no entries are kept for lagging members, since a flush would otherwise not free those
    // files.
    if (this.#heldBytes === 0) return this.#host.store.bytesToCompact(log) + log.unflushedSavings;
    return Math.max(0, log.appendedBytes - this.#heldBytes) + log.unflushedSavings;
  }

  /**
   * Records the index that the state machine holds durably, and compacts. Returns true if entries
   * were dropped.
   */
  flushed(index: number, reason: CompactionReason): boolean {
    this.#group.log.unflushedSavings = 0;
    if (reason === "request") this.#requestedIndex = Math.max(this.#requestedIndex, index);
    this.#flushedIndex = Math.max(this.#flushedIndex, index);
    return this.cut();
  }

  /** Compacts the entries that are no longer needed. Returns true if any were dropped. */
  cut(): boolean {
    const { log } = this.#group;
    const limit = this.#limit();
    this.#heldBytes =
      limit < this.#flushedIndex
        ? log.recordBytesUpTo(this.#flushedIndex) - log.recordBytesUpTo(limit)
        : 0;
    if (limit <= log.compacted.index) return false;
    this.#host.store.compact(log, limit);
    return true;
  }

  #limit(): number {
    const { limits, store } = this.#host;
    const { log, members, node } = this.#group;
    const followers = members.followers(node());
    this.#isHolding = false;
    if (followers === undefined) return this.#flushedIndex;
    let limit = Math.min(this.#flushedIndex, log.indexBelowNewest(limits.keptTailBytes));
    const boundary = log.indexBelowNewest(limits.keptForFollowersBytesMax);
    for (const { id, match, pendingSnapshot } of followers) {
      let needed = Math.max(match, pendingSnapshot, boundary);
      if (!members.isAlive(id)) {
        needed = Math.max(needed, this.#requestedIndex, log.compacted.index);
        // A `match` of 0 does not show that the member needs a snapshot: a new leader may not know
        // its progress yet.
        const needsSnapshot = match > 0 && needed > match;
        const pinnedBytesMax = Math.min(limits.pinnedForDownNodesBytesMax, store.spareBytes);
        if (needsSnapshot || store.bytesPinnedBy(log) > pinnedBytesMax) members.giveUpOn(id);
        if (!members.isExpectedBack(id)) continue;
      }
      if (needed >= limit) continue;
      limit = needed;
      this.#isHolding = true;
    }
    return limit;
  }
}
