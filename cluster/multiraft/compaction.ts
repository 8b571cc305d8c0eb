import type { RawNode } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { GroupMembers } from "./group-members.ts";
import type { CutReason } from "./partition-log.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** The parts of the replica whose log is cut. */
export interface CompactedGroup {
  readonly log: GroupLog;
  readonly members: GroupMembers;
  node(): RawNode | undefined;
}

/**
 * Decides how far a log is cut, of what its state machine holds durably.
 *
 * The only member keeps nothing. In a group of several a short tail stays, since the next leader
 * may find a member a little behind. A leader keeps what a member lacks, up to a bound beyond which
 * a snapshot is cheaper. If the member's node is down, it does that for as long as a restart takes.
 */
export class Compaction {
  readonly #host: ReplicaHost;
  readonly #group: CompactedGroup;
  /** The state machine holds everything up to here durably. */
  #flushedIndex = 0;
  /** Bytes up to there that stay for others. */
  #heldBytes = 0;
  /** A cut up to here was requested, so it does not wait for nodes that are down. */
  #requestedIndex = 0;
  #isHolding = false;

  constructor(host: ReplicaHost, group: CompactedGroup) {
    this.#host = host;
    this.#group = group;
  }

  /** True while something stays that can go when a member has caught up or its node is lost. */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** Payload bytes that the state machine could make superfluous by flushing. */
  get pendingBytes(): number {
    const { log } = this.#group;
    // A group that pins old segments for others is not helped by a flush.
    if (this.#heldBytes === 0) return this.#host.store.bytesToCompact(log);
    return Math.max(0, log.appendedBytes - this.#heldBytes);
  }

  /** Notes what is durable, and cuts; true if something went. */
  flushed(index: number, reason: CutReason): boolean {
    if (reason === "request") this.#requestedIndex = Math.max(this.#requestedIndex, index);
    this.#flushedIndex = Math.max(this.#flushedIndex, index);
    return this.cut();
  }

  /** Cuts what has become superfluous since; true if something went. */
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
        // A new leader does not know how far the member has come.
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
