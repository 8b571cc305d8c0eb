import { type InvocationId, type ScheduleStatus, scheduleWakeTimeOf } from "#core/model/index";
import { scheduleCodec } from "#core/records/schedule-codec";
import type { ScheduleTable } from "#core/state-machine/index";
import { CacheBudget } from "../cache/generational-cache.ts";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { rowAssertion } from "../tables/row-assertion.ts";
import {
  KEYED_BY_ID,
  prefixOfLayout,
  type RowLayout,
  valueFormOfCodec,
} from "../tables/row-layout.ts";
import { type RowFormat, RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { ScheduleSetIndex } from "./schedule-sets.ts";

export const SCHEDULE_LAYOUT: RowLayout<InvocationId, ScheduleStatus> = {
  table: "schedule",
  ...KEYED_BY_ID,
  ...valueFormOfCodec(scheduleCodec),
};

/**
 * The most schedules in one generation of the cache. It is small, since a schedule is needed only
 * when it is due.
 */
const CACHED_MAX = 1_024;
/**
 * A schedule is evicted from memory if it has no running call, and its next wake-up is more than
 * this long after its last change.
 */
const RESTING_MS = 60_000;

/** The schedules of a partition. */
export class ScheduleRows implements ScheduleTable {
  readonly sets = new ScheduleSetIndex();
  readonly #rows: RowTable<ScheduleStatus>;
  readonly #metadata: CurrentMetadata;

  constructor({ partitionId, reader, undo, metadata, tables }: TableContext) {
    const prefix = prefixOfLayout(SCHEDULE_LAYOUT, partitionId);
    const format: RowFormat<ScheduleStatus> = {
      follower: this.sets,
      assert: rowAssertion(partitionId, "schedule"),
      budget: new CacheBudget(CACHED_MAX),
      // The callers of `preload` expect all schedules of a batch to stay in memory.
      ignoresSize: true,
      key: (name) => SCHEDULE_LAYOUT.key(prefix, name as InvocationId),
      encode: SCHEDULE_LAYOUT.encode,
      decode: SCHEDULE_LAYOUT.decode,
    };
    this.#rows = tables.add(new RowTable(format, reader, undo));
    this.#metadata = metadata;
  }

  get(id: InvocationId): ScheduleStatus | undefined {
    return this.#rows.get(id);
  }

  put(id: InvocationId, status: ScheduleStatus): void {
    this.#rows.put(id, status);
    if (isResting(status)) this.#rows.release(id);
  }

  delete(id: InvocationId): void {
    this.#rows.delete(id);
  }

  calledUpToMs(): number {
    return this.#metadata.row.schedulesCalledUpToMs ?? 0;
  }

  noteDueCall(dueMs: number): void {
    if (dueMs > this.calledUpToMs()) this.#metadata.change({ schedulesCalledUpToMs: dueMs });
  }

  /** Loads the schedules that are not in memory, with one read. */
  preload(ids: readonly InvocationId[]): Promise<void> {
    return this.#rows.loadMissing(ids);
  }
}

/** True if the schedule has no running call and is not due soon, so it can leave the cache. */
function isResting(status: ScheduleStatus): boolean {
  const restMs = (scheduleWakeTimeOf(status) ?? Infinity) - status.modifiedAtMs;
  return restMs > RESTING_MS && status.running.length === 0;
}
