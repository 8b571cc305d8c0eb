import { isSameBook } from "#core/records/row-codec";
import type { PartitionRule } from "#core/state-machine/index";

interface Leader {
  updateRules(rules: readonly PartitionRule[]): void;
}

interface Replica {
  readonly leader: Leader | undefined;
}

/** The rule book as this node knows it, and when its leaders may propose it. */
export class KnownRules {
  /** Brings the book up to date, however long that takes; false if the node stops first. */
  refresh = async (): Promise<boolean> => true;
  #rules: readonly PartitionRule[] | undefined;
  /** Their partitions may have a newer book than this node. */
  readonly #waiting = new Set<Leader>();

  /** Undefined until the node has read the book. */
  get known(): readonly PartitionRule[] | undefined {
    return this.#rules;
  }

  set(rules: readonly PartitionRule[], replicas: Iterable<Replica>): void {
    this.#rules = rules;
    for (const { leader } of replicas) {
      if (leader !== undefined && !this.#waiting.has(leader)) leader.updateRules(rules);
    }
  }

  /**
   * The book may have changed while a partition had no leader. But it may also be this node that
   * is behind, and with an older book, invocations would end without their events.
   *
   * @param stored what the partition had when its leader was elected
   */
  async catchUp(leader: Leader, stored: readonly PartitionRule[]): Promise<void> {
    if (this.#rules === undefined || isSameBook(this.#rules, stored)) return;
    if (!isHarmless(this.#rules, stored)) {
      this.#waiting.add(leader);
      if (!(await this.refresh())) return;
      this.#waiting.delete(leader);
    }
    if (!isSameBook(this.#rules, stored)) leader.updateRules(this.#rules);
  }
}

/** Such a book removes no rule and limits no call, however old it is. New clusters begin so. */
function isHarmless(rules: readonly PartitionRule[], stored: readonly PartitionRule[]): boolean {
  return stored.length === 0 && rules.every(({ kind }) => kind === "waits");
}
