import { areSameRules } from "#core/records/row-codec";
import type { PartitionRule } from "#core/state-machine/index";

interface Leader {
  updateRules(rules: readonly PartitionRule[]): void;
}

interface Replica {
  readonly leader: Leader | undefined;
}

/**
 * Holds this node's copy of the rules (such as limits and event rules), and decides when its
 * leaders may propose them to their partitions.
 */
export class PartitionRuleCache {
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
   * Makes a new leader propose this node's rules if they differ from the partition's, as after a
   * change while the partition had no leader. The node refreshes its rules first, since proposing
   * outdated event rules would let invocations end without publishing their events.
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
 * Returns true if the partition has no rules yet and the given rules limit no call, as in a new
 * cluster. They are then safe to propose even if outdated.
 */
function isHarmless(rules: readonly PartitionRule[], stored: readonly PartitionRule[]): boolean {
  return stored.length === 0 && rules.every(({ kind }) => kind === "waits");
}
