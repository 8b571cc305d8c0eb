/** What the invocations of a partition wait for, as their journals say. */
import { decode } from "#base/wire-codec";
import { traitsOf } from "#core/journal/index";
import {
  decodeNotification,
  type Future,
  type InvocationId,
  type InvocationStatus,
  invocationIdFromBytes,
  invocationIdToBytes,
  isInvocationless,
  isNotificationType,
  type JournalEntry,
  parseInvocationId,
} from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import { type AttachTarget, decodeCommand } from "#core/service-protocol/index";
import { type CallSubject, invocationIdOf } from "#runtime/calls/call-subject";
import type { PartitionTables, StoredInvocation } from "#runtime/partition-store/index";
import { readUnknown } from "./answers.ts";
import type { Wait } from "./wait.ts";

/** Some of the waits of a partition. */
export interface WaitsPage {
  readonly waits: readonly Wait[];
  /** Invocation after which the next page begins; undefined after the last one. */
  readonly next: InvocationId | undefined;
}

/** Invocations of one page; few of them have a journal that is to be read. */
const ROWS_MAX = 10_000;
/** Waits after which a page ends; a single invocation may have more. */
const WAITS_MAX = 1_000;
/** Journals that are read at a time. */
const JOURNALS = 32;

/** Reads a page of what invocations wait for. */
export async function readWaits(
  tables: PartitionTables,
  after: InvocationId | undefined,
): Promise<WaitsPage> {
  const waits: Wait[] = [];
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

/** Those of some waits whose callers have not moved since. */
export async function readOpen(
  tables: PartitionTables,
  waits: readonly Wait[],
): Promise<readonly Wait[]> {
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
): Promise<readonly Wait[]> {
  const status = decode(statusCodec, stored);
  const started = startedOf(status);
  if (started === undefined) return [];
  // One that is suspended says what it waits for; others may come to wait for anything.
  const awaited = status.kind === "suspended" ? completionsOf(status.awaiting) : undefined;
  if (awaited?.size === 0) return [];
  const callerId = invocationIdFromBytes(id);
  const { scope } = status.metadata.target;
  const waits: Wait[] = [];
  for (const { named, ...call } of await unansweredCalls(tables.latestEntries(id), awaited)) {
    const wait = { callerId, ...started, ...call };
    // The journal does not say whether an attach has inherited the scope. If it has, its callee is
    // in this partition, and knows of it.
    const inScope = scope && named && { ...wait, calleeId: invocationIdOf({ ...named, scope }) };
    waits.push(inScope && (await readUnknown(tables, [inScope])).length === 0 ? inScope : wait);
  }
  return waits;
}

interface OpenCall extends Pick<Wait, "completionId" | "calleeId"> {
  /** What an attach has named without a scope. */
  readonly named?: CallSubject | undefined;
}

/** The run of an invocation that has begun and not ended. */
function startedOf(
  status: InvocationStatus,
): Pick<Wait, "incarnation" | "journalLength"> | undefined {
  if (status.kind === "completed" || status.kind === "scheduled") return undefined;
  const journal = status.kind === "inboxed" ? status.resumed?.journal : status.journal;
  if (journal === undefined) return undefined;
  return { incarnation: status.metadata.incarnation, journalLength: journal.length };
}

function completionsOf({ completions, nested }: Future): Set<number> {
  return new Set([...completions, ...nested.flatMap((future) => [...completionsOf(future)])]);
}

/** @param entries the newest one first: results before what has asked for them */
async function unansweredCalls(
  entries: AsyncIterable<JournalEntry>,
  awaited: Set<number> | undefined,
): Promise<readonly OpenCall[]> {
  const found: OpenCall[] = [];
  const answered = new Set<number>();
  const calleeIds = new Map<number, string>();
  for await (const { type, body } of entries) {
    if (isNotificationType(type)) {
      const { id, result } = decodeNotification(body);
      if (id.kind !== "completion") continue;
      answered.add(id.completionId);
      if (result.kind === "invocation-id") calleeIds.set(id.completionId, result.invocationId);
    } else if (traitsOf(type)?.awaits === "call") {
      const call = readCall({ type, body }, calleeIds);
      const isAwaited = call !== undefined && (awaited?.delete(call.completionId) ?? true);
      if (isAwaited && !answered.has(call.completionId)) found.push(call);
    }
    if (awaited?.size === 0) break;
  }
  return found;
}

function readCall(
  { type, body }: Pick<JournalEntry, "type" | "body">,
  calleeIds: ReadonlyMap<number, string>,
): OpenCall | undefined {
  const command = decodeCommand(type, body);
  // The handler waits for room in a limit, or for a stream.
  if (command?.kind === "call" && isInvocationless(command.request.service)) return undefined;
  let calleeId: InvocationId | undefined;
  if (command?.kind === "call") calleeId = idOf(calleeIds.get(command.invocationIdCompletionId));
  else if (command !== undefined && "target" in command) calleeId = idOfTarget(command.target);
  else return undefined;
  const target = "target" in command ? command.target : undefined;
  const named = target?.kind === "invocation" || target?.scope ? undefined : target;
  return calleeId && { completionId: command.completionId, calleeId, named };
}

function idOfTarget(target: AttachTarget): InvocationId | undefined {
  return target.kind === "invocation"
    ? idOf(target.invocationId)
    : invocationIdOf({ ...target, scope: target.scope === "" ? undefined : target.scope });
}

function idOf(text: string | undefined): InvocationId | undefined {
  const parsed = text === undefined ? undefined : parseInvocationId(text);
  return parsed?.ok === true ? parsed.value : undefined;
}
