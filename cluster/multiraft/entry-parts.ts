import { type Entry, isConfChange } from "#raft";

/**
 * Returns the whole payload of a proposal, by the index of its last part, if this replica proposed
 * it.
 */
export type FindWholeProposal = (index: number) => Uint8Array | undefined;

/**
 * Reassembles large proposals, which the log stores as several parts.
 *
 * A leader writes all parts of one proposal before the next proposal; only membership changes may
 * come in between. A proposal stays incomplete only if the term changes. It is then dropped, and is
 * never applied.
 */
export class SplitProposalAssembler {
  #waiting: Entry[] = [];

  /** Index of the first part of the proposal that is still incomplete, if any. */
  get firstIndex(): number | undefined {
    return this.#waiting[0]?.index;
  }

  /**
   * Returns the complete proposals among the entries, without empty entries and membership changes.
   * @param findWhole returns this replica's own proposals, by the index of the last part
   */
  take(entries: readonly Entry[], findWhole: FindWholeProposal): readonly Entry[] {
    const proposals: Entry[] = [];
    for (const entry of entries) {
      const { term, index, type, data } = entry;
      if (this.#waiting[0] !== undefined && this.#waiting[0].term !== term) this.#waiting = [];
      if (isConfChange(type) || data.length === 0) continue;
      if (type === "normal") {
        proposals.push(entry);
        continue;
      }
      this.#waiting.push(entry);
      if (type === "part") continue;
      const whole = findWhole(index) ?? Buffer.concat(this.#waiting.map((part) => part.data));
      proposals.push({ term, index, type: "normal", data: whole });
      this.#waiting = [];
    }
    return proposals;
  }

  /** Drops the collected parts, because a snapshot replaces all earlier entries. */
  clear(): void {
    this.#waiting = [];
  }
}
