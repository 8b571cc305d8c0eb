/** Reads Restate's data other than unfinished invocations: results, state and promises. */
import { forEachLimited } from "#async/for-each-limited";
import { urlPath } from "#base/url-path";
import {
  COMMAND_TYPES,
  decodeOutput,
  type Failure,
  type InvocationResult,
  type JournalEntry,
  serviceInstanceKeyOf,
} from "#core/model/index";
import type { ComparableImportedRow } from "#core/state-machine/imported-rows";
import { sqlLiteral } from "../admin/sql-text.ts";
import { ColumnReader, UnreadableValue } from "./columns.ts";
import { COMPLETED_JOURNAL_LIMITS } from "./compared-tables.ts";
import { loadJournalsInBatches } from "./journals.ts";
import type { EmitRow } from "./read-unfinished.ts";
import type { RestateClient } from "./source.ts";
import { withRetries } from "./sql-client.ts";
import {
  type InvocationStatusRow,
  parseInvocationOutcome,
  parseInvocationRow,
  SELECT_INVOCATION_STATUS,
} from "./status-row.ts";
import type { ImportContext } from "./stop-source.ts";

const FETCHES_MAX = 8;
/**
 * Request options that accept only responses with the header of Restate's ingress. Since a result
 * can be any bytes, nothing else tells it apart from, say, a proxy's sign-in page.
 */
const OF_INGRESS = { expectedHeader: "x-restate-id" };

export async function readCompletedInvocations(
  move: ImportContext & { ingress: RestateClient },
  emit: EmitRow,
): Promise<void> {
  const { run, source, ingress, file } = move;
  const take = async (
    row: InvocationStatusRow,
    journal: readonly JournalEntry[],
  ): Promise<void> => {
    const { atMs, failure } = parseInvocationOutcome(row);
    const result =
      resultIn(journal, failure) ??
      (await withRetries(run, () => fetchResultFromIngress(ingress, row.id, failure)).catch(
        async (error) => {
          // Ignore the error if the invocation's retention has just ended.
          if (await source.count(`sys_invocation_status WHERE id = ${sqlLiteral(row.id)}`))
            throw error;
        },
      ));
    if (result === undefined) return;
    const bytes = journal.reduce((sum, { body }) => sum + body.length, 0);
    const fits =
      journal.length <= COMPLETED_JOURNAL_LIMITS.entriesMax &&
      bytes <= COMPLETED_JOURNAL_LIMITS.bytesMax;
    const stage = { kind: "completed", atMs, result } as const;
    await emit({ ...parseInvocationRow(row, file), entries: fits ? journal : [], stage });
  };
  await source.eachPage<InvocationStatusRow>(
    `${SELECT_INVOCATION_STATUS} WHERE status = 'completed'`,
    (page) =>
      loadJournalsInBatches(source, page, (some) =>
        forEachLimited(some, FETCHES_MAX, (one) => take(...one)),
      ),
  );
}

/** Returns the result from the journal, or undefined if only the ingress has the full result. */
function resultIn(
  journal: readonly JournalEntry[],
  failure: Failure | undefined,
): InvocationResult | undefined {
  const output = journal.findLast(({ type }) => type === COMMAND_TYPES.output);
  const result = output && decodeOutput(output.body);
  if (failure === undefined || journal.length === 0) return result;
  // Use the journal's output only if it matches the invocation's failure. A killed invocation has
  // no output entry, or a different one.
  const isOwn = result?.kind === "failure" && result.failure.message === failure.message;
  return isOwn ? result : { kind: "failure", failure };
}

/**
 * Fetches the result of a completed invocation from Restate's ingress.
 * @param failure the failure as SQL shows it, without its metadata; undefined if the invocation
 *   succeeded
 */
export async function fetchResultFromIngress(
  ingress: RestateClient,
  id: string,
  failure?: Failure,
): Promise<InvocationResult> {
  if (failure === undefined)
    return {
      kind: "success",
      value: await ingress.fetch(urlPath`/restate/output/${id}`, OF_INGRESS),
    };
  type Status = { error?: { metadata?: Record<string, string> } } | undefined;
  const error = (await ingress.call<Status>(urlPath`/restate/status/${id}`))?.error;
  if (error === undefined) throw new UnreadableValue(`${id} at its ingress`, "error");
  const metadata = error.metadata && Object.entries(error.metadata).sort();
  return { kind: "failure", failure: { ...failure, metadata } };
}

interface ValueRow {
  readonly scope: string | undefined;
  readonly service_name?: string;
  readonly service_key?: string;
  readonly key?: string;
  readonly value?: string;
  readonly completion_success_value?: string;
  readonly completion_failure?: string;
}

const NAMES = "scope, service_name, service_key, key";

export const SELECT_STATE = `SELECT ${NAMES}, value FROM state`;
/**
 * Selects the completed workflow promises. Pending promises need no rows, since the invocations
 * that wait for them are found in the journals.
 */
export const SELECT_PROMISES = `SELECT ${NAMES}, completion_success_value, completion_failure
  FROM sys_promise WHERE completed`;

export async function readState({ source }: ImportContext, emit: EmitRow): Promise<void> {
  await source.stream<ValueRow>(SELECT_STATE, async (page) => {
    for (const row of page) await emit(parseStateRow(row));
  });
}

export async function readPromises({ source }: ImportContext, emit: EmitRow): Promise<void> {
  await source.stream<ValueRow>(SELECT_PROMISES, async (page) => {
    for (const row of page) await emit(parsePromiseRow(row));
  });
}

/**
 * Converts a row of Restate's `state` table to a row to import.
 * @throws UnreadableValue
 */
export function parseStateRow(row: ValueRow): ComparableImportedRow {
  const { columns, ...names } = namesOf("state", row);
  return { kind: "state", ...names, value: columns.bytes("value") };
}

/**
 * Converts a completed promise from Restate's `sys_promise` to a row to import.
 * @throws UnreadableValue
 */
export function parsePromiseRow(row: ValueRow): ComparableImportedRow {
  const { columns, ...names } = namesOf("promise", row);
  const result: InvocationResult =
    row.completion_failure === undefined
      ? { kind: "success", value: columns.bytes("completion_success_value") }
      : { kind: "failure", failure: columns.failure("completion_failure") };
  return { kind: "promise", ...names, result };
}

function namesOf(kind: string, row: ValueRow) {
  const subject = `the ${kind} ${row.key} of ${row.service_name}/${row.service_key}`;
  const columns = new ColumnReader(subject, row);
  const [service, key] = [columns.get("service_name"), columns.get("service_key")];
  const instance = serviceInstanceKeyOf({ scope: row.scope, service, key });
  return { columns, instance, name: columns.get("key") };
}
