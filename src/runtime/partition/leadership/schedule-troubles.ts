import { type ScheduleTrouble, troubleOf } from "#core/model/index";
import type { PartitionTables } from "#runtime/partition-store/index";

/** Names that are kept: who has more of them is told of these. */
const NAMES_MAX = 100;

/** Schedules that make no calls though they should, for operators. */
export class ScheduleTroubles {
  readonly #troubles = new Map<string, ScheduleTrouble>();

  get byName(): ReadonlyMap<string, ScheduleTrouble> {
    return this.#troubles;
  }

  note(name: string, trouble: ScheduleTrouble | undefined): void {
    this.#troubles.delete(name);
    if (trouble !== undefined && this.#troubles.size < NAMES_MAX) this.#troubles.set(name, trouble);
  }

  /** Finds those of the time of an earlier leader. */
  async read(tables: PartitionTables): Promise<void> {
    for await (const status of tables.schedules()) {
      const trouble = troubleOf(status);
      if (trouble !== undefined) this.note(status.definition.name, trouble);
    }
  }
}
