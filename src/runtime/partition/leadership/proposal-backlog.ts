/** Something for the log that waits until there is room for it. */
export interface WaitingProposal {
  /** Name of the sender: proposals of one sender keep their order. */
  readonly sender: string;
  /** Payload bytes, roughly. */
  readonly bytes: number;
  /** Proposes it; false if there is still no room. */
  propose(): boolean;
  /** Called instead when leadership ends first. */
  drop?(): void;
}

/** From here on a proposal does not hold up the small ones of other senders. */
export const LARGE_BYTES = 64 * 1024;

/**
 * What a leader has to propose and the log has refused for want of room.
 *
 * Senders have turns, so that one with many proposals does not keep the others waiting. Those whose
 * next one is large wait among themselves.
 */
export class ProposalBacklog {
  readonly #lines = new Map<string, WaitingProposal[]>();
  /** Senders by the size of what is first in their line, in the order of their turns. */
  readonly #small = new Set<string>();
  readonly #large = new Set<string>();
  #count = 0;

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** True if proposals of a sender wait: later ones have to follow them. */
  holds(sender: string): boolean {
    return this.#count > 0 && this.#lines.has(sender);
  }

  push(proposal: WaitingProposal): void {
    const { sender } = proposal;
    this.#count++;
    const line = this.#lines.get(sender);
    if (line !== undefined) {
      line.push(proposal);
      return;
    }
    this.#lines.set(sender, [proposal]);
    this.#queue(sender, proposal);
  }

  /** Proposes what there is room for. */
  retry(): void {
    for (const turns of [this.#small, this.#large]) {
      for (const sender of turns) {
        const line = this.#lines.get(sender) ?? [];
        if (line[0]?.propose() === false) break;
        turns.delete(sender);
        line.shift();
        this.#count--;
        const [next] = line;
        if (next === undefined) this.#lines.delete(sender);
        else this.#queue(sender, next);
      }
    }
  }

  /** Drops everything: leadership is over. */
  clear(): void {
    const lines = [...this.#lines.values()];
    this.#lines.clear();
    this.#small.clear();
    this.#large.clear();
    this.#count = 0;
    for (const line of lines) for (const proposal of line) proposal.drop?.();
  }

  /** Puts a sender behind those who wait for room of the same kind. */
  #queue(sender: string, { bytes }: WaitingProposal): void {
    (bytes > LARGE_BYTES ? this.#large : this.#small).add(sender);
  }
}
