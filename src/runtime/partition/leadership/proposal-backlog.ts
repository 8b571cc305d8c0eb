/** A proposal that waits for space in the log. */
export interface WaitingProposal {
  /** Name of the sender: proposals of one sender keep their order. */
  readonly sender: string;
  /** Approximate payload size. */
  readonly bytes: number;
  /** Tries to propose. Returns false if the log is still full. */
  propose(): boolean;
  /** Called instead of `propose` if leadership ends first. */
  drop?(): void;
}

/** A proposal above this size is large, and does not delay the small proposals of other senders. */
export const LARGE_PROPOSAL_BYTES = 64 * 1024;

/**
 * Queues the proposals that the log has refused because it was full.
 *
 * Senders are served round-robin, so a sender with many proposals does not starve the rest. Senders
 * whose next proposal is large wait in a separate rotation.
 */
export class ProposalBacklog {
  readonly #queues = new Map<string, WaitingProposal[]>();
  /** Senders in round-robin order, split by the size of their next proposal. */
  readonly #small = new Set<string>();
  readonly #large = new Set<string>();
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** True if the sender has queued proposals, behind which its later proposals must queue. */
  holds(sender: string): boolean {
    return this.#count > 0 && this.#queues.has(sender);
  }

  push(proposal: WaitingProposal): void {
    const { sender } = proposal;
    this.#count++;
    const queue = this.#queues.get(sender);
    if (queue !== undefined) {
      queue.push(proposal);
      return;
    }
    this.#queues.set(sender, [proposal]);
    this.#queue(sender, proposal);
  }

  /**
   * Proposes as many queued proposals as the log accepts, small ones first. The log calls back only
   * after a refusal, so this goes on until each rotation is empty or has been refused.
   */
  retry(): void {
    let [takesSmall, takesLarge] = [true, true];
    while (true) {
      if (takesSmall && this.#small.size > 0) takesSmall = this.#proposeNext(this.#small);
      else if (takesLarge && this.#large.size > 0) takesLarge = this.#proposeNext(this.#large);
      else return;
    }
  }

  /** Proposes for the first sender of a rotation. Returns false if the log refuses. */
  #proposeNext(turns: Set<string>): boolean {
    const sender = turns.values().next().value as string;
    const queue = this.#queues.get(sender) ?? [];
    if (queue[0]?.propose() === false) return false;
    turns.delete(sender);
    queue.shift();
    this.#count--;
    const [next] = queue;
    if (next === undefined) this.#queues.delete(sender);
    else this.#queue(sender, next);
    return true;
  }

  /** Drops all proposals. Called when leadership ends. */
  clear(): void {
    const queues = [...this.#queues.values()];
    this.#queues.clear();
    this.#small.clear();
    this.#large.clear();
    this.#count = 0;
    for (const queue of queues) for (const proposal of queue) proposal.drop?.();
  }

  /** Puts a sender at the end of the rotation for small or for large proposals. */
  #queue(sender: string, { bytes }: WaitingProposal): void {
    (bytes > LARGE_PROPOSAL_BYTES ? this.#large : this.#small).add(sender);
  }
}
