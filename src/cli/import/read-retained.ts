/** Reads what Restate keeps beside unfinished invocations: results, state and promises. */
import { forEachLimited } from "#async/for-each-limited";
import { urlPath } from "#base/url-path";
import {
  COMMAND_TYPES,
  decodeOutput,
  type InvocationResult,
  instanceOf,
  type JournalEntry,
} from "#core/model/index";
import { literal } from "../admin/sql-text.ts";
import { withJournals } from "./journals.ts";
import type { Emit } from "./read-unfinished.ts";
import { persist, type Source } from "./source.ts";
import { failureIn, invocationOf, SELECT_STATUS, type StatusRow, timeOf } from "./status-row.ts";
import type { Move } from "./stop-source.ts";

/** The journal of a completed invocation moves in one record, or only its result does. */
export const ENDED_JOURNAL = { entriesMax: 16_384, bytesMax: 15 * 1024 * 1024 };

const FETCHES_MAX = 8;
/** A result can be any bytes, so only a header tells it from a proxy's sign-in page. */
const OF_INGRESS = { expectedHeader: "x-restate-id" };

export async function readCompleted(move: Move & { ingress: Source }, emit: Emit): Promise<void> {
  const { run, source, ingress, file } = move;
  const take = async (row: StatusRow, journal: readonly JournalEntry[]): Promise<void> => {
    const result =
      resultIn(row, journal) ??
      (await persist(run, () => fetchResult(ingress, row)).catch(async (error) => {
        // Its retention may have ended just now.
        if (await source.count(`sys_invocation_status WHERE id = ${literal(row.id)}`)) throw error;
      }));
    if (result === undefined) return;
    const bytes = journal.reduce((sum, { body }) => sum + body.length, 0);
    const fits = journal.length <= ENDED_JOURNAL.entriesMax && bytes <= ENDED_JOURNAL.bytesMax;
    const atMs = timeOf(row.completed_at ?? row.created_at);
    const stage = { kind: "completed", atMs, result } as const;
    await emit({ ...invocationOf(row, file), entries: fits ? journal : [], stage });
  };
  await source.eachPage<StatusRow>(`${SELECT_STATUS} WHERE status = 'completed'`, (page) =>
    withJournals(source, page, (some) => forEachLimited(some, FETCHES_MAX, (one) => take(...one))),
  );
}

/** Undefined if only the ingress knows the whole result. */
function resultIn(row: StatusRow, journal: readonly JournalEntry[]): InvocationResult | undefined {
  const output = journal.findLast(({ type }) => type === COMMAND_TYPES.output);
  const result = output && decodeOutput(output.body);
  if (row.completion_failure === undefined || journal.length === 0) return result;
  // One that was killed has no output, or another one.
  const failure = failureIn(row.completion_failure);
  const isOwn = result?.kind === "failure" && result.failure.message === failure.message;
  return isOwn ? result : { kind: "failure", failure };
}

export async function fetchResult(
  ingress: Source,
  { id, completion_failure: text }: Pick<StatusRow, "id" | "completion_failure">,
): Promise<InvocationResult> {
  if (text === undefined)
    return {
      kind: "success",
      value: await ingress.fetch(urlPath`/restate/output/${id}`, OF_INGRESS),
    };
  type Status = { error?: { metadata?: Record<string, string> } };
  const metadata = (await ingress.call<Status>(urlPath`/restate/status/${id}`)).error?.metadata;
  const failure = { ...failureIn(text), metadata: metadata && Object.entries(metadata).sort() };
  return { kind: "failure", failure };
}

interface ValueRow {
  readonly scope: string | undefined;
  readonly service: string;
  readonly key: string;
  readonly name: string;
  readonly value?: string;
  readonly failure?: string;
}

const NAMES = "scope, service_name AS service, service_key AS key, key AS name";

export async function readState({ source }: Move, emit: Emit): Promise<void> {
  await source.stream<ValueRow>(`SELECT ${NAMES}, value FROM state`, async (page) => {
    for (const row of page)
      await emit({ kind: "state", instance: instanceOf(row), name: row.name, value: bytesOf(row) });
  });
}

/** A promise without a result exists only for its waiters, which their journals name. */
export async function readPromises({ source }: Move, emit: Emit): Promise<void> {
  const query = `SELECT ${NAMES}, completion_success_value AS value, completion_failure AS failure
    FROM sys_promise WHERE completed`;
  await source.stream<ValueRow>(query, async (page) => {
    for (const row of page) {
      const result: InvocationResult =
        row.failure === undefined
          ? { kind: "success", value: bytesOf(row) }
          : { kind: "failure", failure: failureIn(row.failure) };
      await emit({ kind: "promise", instance: instanceOf(row), name: row.name, result });
    }
  });
}

function bytesOf({ value = "" }: ValueRow): Uint8Array {
  return Buffer.from(value, "hex");
}
