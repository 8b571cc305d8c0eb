/** Reads from their journals what the invocations of a partition wait for. */
import { decode } from "#base/wire-codec";
import {
  type InvocationId,
  type InvocationStatus,
  invocationIdFromBytes,
  invocationIdToBytes,
  type JournalEntry,
} from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import type { PartitionTables, StoredInvocation } from "#runtime/partition-store/index";
import { filterUnknownToCallee } from "./answers.ts";
import {
  awaitedCompletionIds,
  inheritedCalleeOf,
  type OpenCall,
  OpenCallSearch,
} from "./open-calls.ts";
import type { CallWait } from "./wait.ts";

/** A page of the waits of a partition. */
export interface WaitsPage {
  readonly waits: readonly CallWait[];
  /** Invocation after which the next page begins; undefined after the last one. */
  readonly next: InvocationId | undefined;
}

/** Most invocations in one page. Few of them have a journal that must be read. */
const ROWS_MAX = 10_000;
/** A page ends once it has this many waits. A single invocation may have more. */
const WAITS_MAX = 1_000;
/** Number of journals that are read concurrently. */
const JOURNALS = 32;

/**
 * Reads a page of the calls whose results the partition's invocations are waiting for, starting
 * behind the invocation `after`.
 */
export async function readCallWaitsPage(
  tables: PartitionTables,
  after: InvocationId | undefined,
): Promise<WaitsPage> {
  const waits: CallWait[] = [];
  let open: StoredInvocation[] = [];
  let rowCount = 0;
  const read = async (): Promise<void> => {
    const found = await Promise.all(open.map((row) => waitsOf(tables, row)));
    waits.push(...found.flat());
    open = [];
  };
  for await (const row of tables.storedInvocations(after && invocationIdToBytes(after))) {
    rowCount++;
    open.push(row);
    if (open.length >= JOURNALS) await read();
    if (rowCount < ROWS_MAX && waits.length < WAITS_MAX) continue;
    await read();
    return { waits, next: invocationIdFromBytes(row.id) };
  }
  await read();
  return { waits, next: undefined };
}

/** Returns the waits whose callers have made no progress since the wait was read. */
export async function filterStillOpen(
  tables: PartitionTables,
  waits: readonly CallWait[],
): Promise<readonly CallWait[]> {
  const callerIds = [...new Set(waits.map(({ callerId }) => callerId))];
  const lengths = new Map<string, number>();
  for (const { id, status: stored } of await tables.someInvocations(
    callerIds.map(invocationIdToBytes),
  )) {
    const started = startedOf(decode(statusCodec, stored));
    if (started === undefined) continue;
    const { incarnation, journalLength } = started;
    lengths.set(`${invocationIdFromBytes(id)}/${incarnation}`, journalLength);
  }
  return waits.filter(({ callerId, incarnation, journalLength }) => {
    return lengths.get(`${callerId}/${incarnation}`) === journalLength;
  });
}

async function waitsOf(
  tables: PartitionTables,
  { id, status: stored }: StoredInvocation,
): Promise<readonly CallWait[]> {
  const status = decode(statusCodec, stored);
  const started = startedOf(status);
  if (started === undefined) return [];
  // A suspended invocation records which results it awaits. For any other invocation, check all
  // calls without a result, since it may await them later.
  const awaited = status.kind === "suspended" ? awaitedCompletionIds(status.awaiting) : undefined;
  if (awaited?.size === 0) return [];
  const callerId = invocationIdFromBytes(id);
  const waits: CallWait[] = [];
  for (const { named, ...call } of await unansweredCalls(tables.latestEntries(id), awaited)) {
    const wait = { callerId, ...started, ...call };
    const inheritedId = inheritedCalleeOf(named, status.metadata);
    // A tenant's call without a scope may run in another partition than that scope's invocations.
    if (inheritedId !== undefined && status.metadata.target.scope === undefined) {
      waits.push({ ...wait, inheritedId });
      continue;
    }
    // An attach command may have inherited the caller's scope, which the journal does not record.
    // Assume that it did if the callee in that scope, which is in this partition, lists the caller
    // as waiting.
    const inScope = inheritedId && { ...wait, calleeId: inheritedId };
    waits.push(
      inScope && (await filterUnknownToCallee(tables, [inScope])).length === 0 ? inScope : wait,
    );
  }
  return waits;
}

/** Returns the incarnation and journal length of an invocation that has started and not ended. */
function startedOf(
  status: InvocationStatus,
): Pick<CallWait, "incarnation" | "journalLength"> | undefined {
  if (status.kind === "completed" || status.kind === "scheduled") return undefined;
  const journal = status.kind === "inboxed" ? status.resumed?.journal : status.journal;
  if (journal === undefined) return undefined;
  return { incarnation: status.metadata.incarnation, journalLength: journal.length };
}

/**
 * Returns the calls in a journal that have no result yet.
 * @param entries the journal, newest entry first
 */
async function unansweredCalls(
  entries: AsyncIterable<JournalEntry>,
  awaited: Set<number> | undefined,
): Promise<readonly OpenCall[]> {
  const search = new OpenCallSearch(awaited);
  for await (const entry of entries) {
    search.add(entry);
    if (search.isOver) break;
  }
  return search.found;
}
