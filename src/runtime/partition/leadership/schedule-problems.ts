import { type ScheduleProblem, scheduleProblemOf } from "#core/model/index";
import type { PartitionTables } from "#runtime/partition-store/index";

/** Most schedules that are tracked. Further failing schedules are not reported. */
const NAMES_MAX = 100;

/** Tracks the schedules that fail to make their calls, to report them to operators. */
export class ScheduleProblems {
  readonly #problems = new Map<string, ScheduleProblem>();

  get byName(): ReadonlyMap<string, ScheduleProblem> {
    return this.#problems;
  }

  note(name: string, problem: ScheduleProblem | undefined): void {
    this.#problems.delete(name);
    if (problem !== undefined && this.#problems.size < NAMES_MAX) this.#problems.set(name, problem);
  }

  /** Reads from the tables the problems that began under an earlier leader. */
  async read(tables: PartitionTables): Promise<void> {
    for await (const status of tables.schedules()) {
      const problem = scheduleProblemOf(status);
      if (problem !== undefined) this.note(status.definition.name, problem);
    }
  }
}
