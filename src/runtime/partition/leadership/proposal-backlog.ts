import type { WatchedQueue } from "#base/watched-queue";

/** A proposal that waits for space in the log. */
export interface WaitingProposal {
  /** Name of the sender: proposals of one sender keep their order. */
  readonly sender: string;
  /** Approximate payload size. */
  readonly bytes: number;
  /** The proposal, and those of its sender behind it, also wait for this. It never rejects. */
  readonly ready?: Promise<void> | undefined;
  /** Tries to propose. Returns false if the log is still full. */
  propose(): boolean;
  /** Called instead of `propose` if leadership ends first. */
  drop?(): void;
}

/**
 * A proposal with more payload than this is large, and does not delay the small proposals of other
 * senders. The log's own threshold is 64 KiB, but counts the whole record, with its headers.
 */
export const LARGE_PROPOSAL_BYTES = 32 * 1024;

/**
 * Queues the proposals that the log has refused because it was full, and those that are still
 * being compressed.
 *
 * Senders are served round-robin, so a sender with many proposals does not starve the rest. Senders
 * whose next proposal is large wait in a separate rotation.
 */
export class ProposalBacklog implements WatchedQueue {
  readonly #mayHoldBack: () => boolean;
  readonly #queues = new Map<string, WaitingProposal[]>();
  /** Senders in round-robin order, split by the size of their next proposal. */
  readonly #small = new Set<string>();
  readonly #large = new Set<string>();
  #count = 0;

  /** @param mayHoldBack returns whether the log gives the proposals a reason to wait */
  constructor(mayHoldBack: () => boolean) {
    this.#mayHoldBack = mayHoldBack;
  }

  get hasLostWakeUp(): boolean {
    return this.#small.size + this.#large.size > 0 && !this.#mayHoldBack();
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
  wake(): void {
    let [takesSmall, takesLarge] = [true, true];
    do {
      takesSmall = this.#serve(this.#small);
      takesLarge = takesLarge && this.#serve(this.#large);
    } while (takesSmall && this.#small.size > 0);
  }

  /** Serves one rotation until it is empty. Returns false if the log refuses a proposal first. */
  #serve(turns: Set<string>): boolean {
    for (const sender of turns) {
      const queue = this.#queues.get(sender) ?? [];
      if (queue[0]?.propose() === false) return false;
      turns.delete(sender);
      queue.shift();
      this.#count--;
      const [next] = queue;
      if (next === undefined) this.#queues.delete(sender);
      else this.#queue(sender, next);
    }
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

  /** Puts a sender at the end of a rotation, once its next proposal is ready. */
  #queue(sender: string, next: WaitingProposal): void {
    const turns = next.bytes > LARGE_PROPOSAL_BYTES ? this.#large : this.#small;
    if (next.ready === undefined) turns.add(sender);
    void next.ready?.then(() => {
      if (this.#queues.get(sender)?.[0] !== next) return;
      turns.add(sender);
      this.wake();
    });
  }
}
