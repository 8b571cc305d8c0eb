import { type InvocationId, type ScheduleStatus, scheduleIdOf } from "#core/model/index";
import type { RowFollower, WrittenRow } from "./row-table.ts";

/**
 * Which schedules belong to which set. Costs nothing until the first question, which reads all
 * schedules once; then it follows what is written.
 */
export class ScheduleSets implements RowFollower<ScheduleStatus> {
  /** Sets by the ids of their schedules; undefined until the first question. */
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
   * Schedules of a set, and perhaps some that have left it while all were read.
   *
   * @param schedules all that are stored, after writing what is applied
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
      // What was written meanwhile is newer.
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
