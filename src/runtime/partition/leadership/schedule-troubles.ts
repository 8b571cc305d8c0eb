import { type ScheduleProblem, scheduleProblemOf } from "#core/model/index";
import type { PartitionTables } from "#runtime/partition-store/index";

/** Most schedules that are tracked. Further failing schedules are not reported. */
const NAMES_MAX = 100;

/** Tracks the schedules that fail to make their calls, to report them to operators. */
export class ScheduleTroubles {
  readonly #troubles = new Map<string, ScheduleProblem>();

  get byName(): ReadonlyMap<string, ScheduleProblem> {
    return this.#troubles;
  }

  note(name: string, trouble: ScheduleProblem | undefined): void {
    this.#troubles.delete(name);
    if (trouble !== undefined && this.#troubles.size < NAMES_MAX) this.#troubles.set(name, trouble);
  }

  /** Reads from the tables the problems that began under an earlier leader. */
  async read(tables: PartitionTables): Promise<void> {
    for await (const status of tables.schedules()) {
      const trouble = scheduleProblemOf(status);
      if (trouble !== undefined) this.note(status.definition.name, trouble);
    }
  }
}
