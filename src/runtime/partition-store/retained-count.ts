import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { KeyValueReader } from "#engine";
import { keyAfter, prefixEnd, TABLES, tablePrefix } from "./keys.ts";
import { PartitionTables } from "./scans.ts";
import { kindOfTimerKey } from "./timer-keys.ts";

type Kind = InvocationStatus["kind"] | undefined;

/** Rows that are read together. */
const PAGE_ROWS = 1_024;

/**
 * How many invocations of a partition have one status. Follows what records change; what was
 * there before is counted once, whenever that is done.
 */
export class StatusCount {
  readonly #kind: Kind;
  #before: number | undefined;
  #since = 0;
  #ofRecord = 0;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** Undefined until the invocations are counted that were there when the tables were opened. */
  get value(): number | undefined {
    return this.#before === undefined ? undefined : Math.max(0, this.#before + this.#since);
  }

  /** Takes how many there were when the tables were opened. */
  begin(count: number): void {
    this.#before = count;
  }

  /** The record that is being applied changes an invocation. */
  note(before: Kind, after: Kind): void {
    if (before === this.#kind) this.#ofRecord--;
    if (after === this.#kind) this.#ofRecord++;
  }

  commitRecord(): void {
    this.#since += this.#ofRecord;
    this.#ofRecord = 0;
  }

  rollBackRecord(): void {
    this.#ofRecord = 0;
  }
}

/**
 * Counts the invocations that a partition keeps: each has one row that says when its result
 * expires, which is much smaller than its own.
 *
 * @param pause called after each thousand rows, so that live work is not held up
 */
export async function countRetained(
  reader: KeyValueReader,
  partitionId: number,
  pause: () => Promise<void>,
): Promise<number> {
  let start = tablePrefix(partitionId, TABLES.expiry);
  const end = prefixEnd(start);
  for (let count = 0; ; ) {
    const rows = await reader.scan({ start, end }, { limit: PAGE_ROWS, keysOnly: true });
    for (const { key } of rows) if (kindOfTimerKey(key) === "completion") count++;
    const last = rows.at(-1);
    if (last === undefined || rows.length < PAGE_ROWS) return count;
    start = keyAfter(last.key);
    await pause();
  }
}

/**
 * Counts the paused invocations of a partition by the events of their journals, which are far fewer
 * than the invocations. One that an import has brought in as paused has no such event.
 */
export async function countPaused(
  reader: KeyValueReader,
  partitionId: number,
  pause: () => Promise<void>,
): Promise<number> {
  const tables = new PartitionTables(reader, partitionId);
  let [count, rows] = [0, 0];
  let last: InvocationId | undefined;
  for await (const [id, { event }] of tables.events()) {
    if (++rows % PAGE_ROWS === 0) await pause();
    if (event.kind !== "paused" || id === last) continue;
    last = id;
    if ((await tables.invocation(id))?.kind === "paused") count++;
  }
  return count;
}
