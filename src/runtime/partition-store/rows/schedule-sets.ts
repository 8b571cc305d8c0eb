import { type InvocationId, type ScheduleStatus, scheduleIdOf } from "#core/model/index";
import type { RowWriteListener, WrittenRow } from "../tables/row-table.ts";

/**
 * An in-memory index of the schedules in each named set (schedules that were declared together).
 * The first query builds it by reading all schedules, and later writes keep it current.
 */
export class ScheduleSetIndex implements RowWriteListener<ScheduleStatus> {
  /** The set of each schedule, by id. Undefined until the first query. */
  #setOf: Map<InvocationId, string> | undefined;
  readonly #members = new Map<string, Set<InvocationId>>();
  #reading: Promise<void> | undefined;

  get isFollowing(): boolean {
    return this.#setOf !== undefined;
  }

  onWritten({ name, value }: WrittenRow<ScheduleStatus>): void {
    this.#note(name as InvocationId, value?.definition.set);
  }

  /**
   * Returns the schedules of a set, perhaps including some that left it during the initial read.
   * @param schedules flushes the store, and lists all stored schedules
   */
  async read(
    set: string,
    schedules: () => AsyncIterable<ScheduleStatus>,
  ): Promise<readonly InvocationId[]> {
    this.#setOf ??= new Map();
    this.#reading ??= this.#readAll(schedules()).catch((error: unknown) => {
      this.#reading = undefined;
      throw error;
    });
    await this.#reading;
    return [...(this.#members.get(set) ?? [])].sort();
  }

  async #readAll(schedules: AsyncIterable<ScheduleStatus>): Promise<void> {
    for await (const { definition } of schedules) {
      const id = scheduleIdOf(definition.name);
      // Keep a schedule that a concurrent write has already indexed, since that entry is newer than
      // this scan.
      if (this.#setOf?.has(id) === false) this.#note(id, definition.set);
    }
  }

  #note(id: InvocationId, set: string | undefined): void {
    const before = this.#setOf?.get(id);
    if (before === set) return;
    if (before !== undefined) {
      const left = this.#members.get(before);
      left?.delete(id);
      if (left?.size === 0) this.#members.delete(before);
    }
    this.#setOf?.delete(id);
    if (set === undefined) return;
    this.#setOf?.set(id, set);
    const members = this.#members.get(set) ?? new Set();
    this.#members.set(set, members.add(id));
  }
}
