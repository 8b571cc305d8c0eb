import { areSameRules } from "#core/records/row-codec";
import type { PartitionRule } from "#core/state-machine/index";

interface Leader {
  updateRules(rules: readonly PartitionRule[]): void;
}

interface Replica {
  readonly leader: Leader | undefined;
}

/** Holds this node's copy of the rules, and decides when its leaders may propose them. */
export class KnownRules {
  /** Fetches the current rules, however long that takes. Returns false if the node stops first. */
  refresh = async (): Promise<boolean> => true;
  #rules: readonly PartitionRule[] | undefined;
  /**
   * Leaders that wait for a refresh, because their partitions may have newer rules than this node.
   */
  readonly #waiting = new Set<Leader>();

  /** Undefined until the node has read the rules. */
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
   * Makes a new leader propose this node's rules if they differ from the partition's. The rules may
   * have changed while the partition had no leader. But this node may also be the one that is
   * behind, and with older rules invocations would end without their events, so it refreshes first.
   *
   * @param stored the partition's rules when its leader was elected
   */
  async catchUp(leader: Leader, stored: readonly PartitionRule[]): Promise<void> {
    if (this.#rules === undefined || areSameRules(this.#rules, stored)) return;
    if (!isHarmless(this.#rules, stored)) {
      this.#waiting.add(leader);
      if (!(await this.refresh())) return;
      this.#waiting.delete(leader);
    }
    if (!areSameRules(this.#rules, stored)) leader.updateRules(this.#rules);
  }
}

/**
 * Returns true if the rules remove no stored rule and limit no call, so they are safe to propose
 * even if outdated. New clusters start this way.
 */
function isHarmless(rules: readonly PartitionRule[], stored: readonly PartitionRule[]): boolean {
  return stored.length === 0 && rules.every(({ kind }) => kind === "waits");
}
