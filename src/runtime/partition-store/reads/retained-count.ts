import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { KeyValueReader } from "#engine";
import { keyAfter, prefixEnd, TABLES, tablePrefix } from "../keys.ts";
import { kindOfTimerKey } from "../rows/timer-keys.ts";
import { PartitionTables } from "../scans.ts";
import { isPauseByPolicy, PolicyPauses } from "./policy-pauses.ts";

type Kind = InvocationStatus["kind"] | undefined;

/** The number of rows that a count reads at a time. */
const PAGE_ROWS = 1_024;

/**
 * Counts the invocations of a partition that have one status. It tracks the changes that records
 * make, and adds the initial count, which is computed once and may arrive later.
 */
export class InvocationStatusCounter {
  readonly #kind: Kind;
  #before: number | undefined;
  #since = 0;
  #ofRecord = 0;

  constructor(kind: Kind) {
    this.#kind = kind;
  }

  /** The count, or undefined until `begin` has supplied the initial count. */
  get value(): number | undefined {
    return this.#before === undefined ? undefined : Math.max(0, this.#before + this.#since);
  }

  /**
   * Supplies the initial count: how many invocations had the status when the tables were opened.
   */
  begin(count: number): void {
    this.#before = count;
  }

  /** Records a change of status by the record that is being applied. */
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
 * Counts a partition's retained invocations by their expiry rows, which are much smaller than their
 * status rows.
 */
export async function countRetainedInvocations(
  reader: KeyValueReader,
  partitionId: number,
): Promise<number> {
  let start = tablePrefix(partitionId, TABLES.expiry);
  const end = prefixEnd(start);
  for (let count = 0; ;) {
    const rows = await reader.scan({ start, end }, { limit: PAGE_ROWS, keysOnly: true });
    for (const { key } of rows) if (kindOfTimerKey(key) === "completion") count++;
    const last = rows.at(-1);
    if (last === undefined || rows.length < PAGE_ROWS) return count;
    start = keyAfter(last.key);
  }
}

/**
 * Counts a partition's paused invocations by scanning the event table for `paused` events, since it
 * has far fewer rows than there are invocations. This misses invocations that were imported as
 * paused, which have no such event.
 */
export async function countPausedInvocations(
  reader: KeyValueReader,
  partitionId: number,
): Promise<{ readonly count: number; readonly byPolicy: PolicyPauses }> {
  const tables = new PartitionTables(reader, partitionId);
  const byPolicy = new PolicyPauses();
  let count = 0;
  // An invocation can be paused several times, and its last pause counts.
  let last: { readonly id: InvocationId; readonly isByPolicy: boolean } | undefined;
  const countLast = async (): Promise<void> => {
    if (last === undefined || (await tables.invocation(last.id))?.kind !== "paused") return;
    count++;
    if (last.isByPolicy) byPolicy.add(last.id);
  };
  for await (const [id, stored] of tables.events()) {
    if (stored.event.kind !== "paused") continue;
    if (id !== last?.id) await countLast();
    last = { id, isByPolicy: isPauseByPolicy(stored) };
  }
  await countLast();
  return { count, byPolicy };
}
