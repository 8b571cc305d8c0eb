import { REPLAYED_JOURNAL_BYTES_MAX } from "#core/api-types/replay-check";
import {
  COMMAND_TYPES,
  entryTypeName,
  invocationIdToBytes,
  type JournalEntry,
  NOTIFICATION_TYPES,
  parseInvocationId,
  parseSeed,
  randomSeedOf,
  rerunTagOf,
  type ServiceType,
  type SignalId,
  type Uint64Halves,
} from "#core/model/index";
import type { AwaitedNotifications, RecordedCall } from "./recorded-call.ts";

/**
 * Runs a SQL query on a cluster and returns the rows. If `payload` names a column, rejects when the
 * cluster hides that column's value from this client; its `…_length` column reveals that.
 */
export type QueryRows = <T>(query: string, payload?: string) => Promise<readonly T[]>;

/** Selects the calls to replay. */
export interface ReplayCallSelection {
  readonly services: readonly string[];
  readonly count: number;
  /** Also selects the calls of other services that run or ran on this deployment. */
  readonly alsoDeployment?: string | undefined;
  /** Excludes the calls that run or ran on this deployment. */
  readonly exceptDeployment?: string | undefined;
  /** Selects only the calls that run or ran on this deployment. */
  readonly onlyDeployment?: string | undefined;
  /** Selects only the calls with these ids. */
  readonly ids?: readonly string[] | undefined;
  /** Also selects completed calls, whose code outside steps then runs again. */
  readonly withCompleted?: boolean;
}

interface OriginRow {
  readonly id: string;
  readonly created_at: string;
  readonly restarted_from?: string;
}

interface CallRow extends OriginRow {
  readonly target_service_name: string;
  readonly target_handler_name: string;
  readonly target_service_key?: string;
  readonly target_service_ty: string;
  readonly pinned_service_protocol_version?: number;
  readonly scope?: string;
  readonly idempotency_key?: string;
  readonly limit_key?: string;
  readonly has_ended: boolean;
  readonly status: string;
  readonly journal_size: number;
  readonly pinned_deployment_id?: string;
  readonly suspended_waiting_future_json?: string;
  readonly last_awaiting_on_future_json?: string;
}

interface EntryRow {
  readonly entry_type: string;
  readonly raw?: string;
}

interface SizeRow {
  readonly id: string;
  /** The size of the whole journal. */
  readonly bytes: number;
}

const TYPES: ReadonlyMap<string, number> = new Map(
  [...Object.values(COMMAND_TYPES), ...Object.values(NOTIFICATION_TYPES)].map((type) => [
    entryTypeName(type),
    type,
  ]),
);
const SERVICE_TYPES: Readonly<Record<string, ServiceType>> = {
  virtual_object: "virtual-object",
  workflow: "workflow",
};
const STOPPED = ["backing-off", "paused", "completed"];
/** The longest chain of restarts that is followed back. */
const RESTARTS_MAX = 16;
const DETAILS_PER_QUERY = 500;
/** Journals are read in pages of about this size, since hex in JSON takes much more memory. */
const PAGE_BYTES = 4 * 1024 * 1024;
/** Journals up to this size are read in batches, and larger ones individually. */
const SHORT_JOURNAL_BYTES_MAX = 64 * 1024;

/**
 * Finds the calls to replay, without their journals. Unfinished calls come first, and the latest
 * calls of each handler are preferred.
 */
export async function findCallsToReplay(
  ask: QueryRows,
  choice: ReplayCallSelection,
): Promise<readonly Omit<RecordedCall, "entries">[]> {
  const { services, count, ids, alsoDeployment, exceptDeployment, onlyDeployment } = choice;
  const also = alsoDeployment && `OR pinned_deployment_id = ${sqlListOf([alsoDeployment])}`;
  const chosen = `(target_service_name IN (${sqlListOf(services)}) ${also ?? ""})`;
  const pinned = (relation: string, id: string | undefined): string =>
    id === undefined ? "" : `AND pinned_deployment_id ${relation} ${sqlListOf([id])}`;
  const deploymentFilter =
    `${pinned("IS DISTINCT FROM", exceptDeployment)} ` + `${pinned("=", onlyDeployment)}`;
  const unfinished = choice.withCompleted === true ? "" : "AND status <> 'completed'";
  const named = ids === undefined ? "" : `AND id IN (${sqlListOf(ids)})`;
  const columns =
    "id, target_service_name, target_handler_name, target_service_key, target_service_ty, " +
    "pinned_service_protocol_version, created_at, scope, idempotency_key, limit_key, " +
    "restarted_from, status, journal_size, pinned_deployment_id, suspended_waiting_future_json, " +
    "last_awaiting_on_future_json";
  const rows = await ask<CallRow>(
    `SELECT ${columns}, has_ended FROM (SELECT ${columns}, row_number() OVER (PARTITION BY ` +
      "target_service_name, target_handler_name, status = 'completed' ORDER BY created_at DESC) " +
      "AS place, status = 'completed' AS has_ended FROM sys_invocation " +
      `WHERE journal_size > 1 AND ${chosen} ${deploymentFilter} ${unfinished} ` +
      `${named}) ORDER BY has_ended, place LIMIT ${count}`,
  );
  const origins = await findOrigins(ask, rows);
  return rows.flatMap((row) => {
    const id = parseInvocationId(row.id);
    if (!id.ok) return [];
    const serviceType = SERVICE_TYPES[row.target_service_ty] ?? "service";
    const target = {
      serviceType,
      // Any handler type will do, since it has no effect on a replay.
      handlerType: "shared" as const,
      service: row.target_service_name,
      handler: row.target_handler_name,
      key: row.target_service_key,
      scope: row.scope,
    };
    const createdAtMs = Date.parse(row.created_at);
    return {
      id: id.value,
      target,
      createdAtMs,
      rerunTag: rerunTagOf(row.id, { restartedFrom: row.restarted_from, createdAtMs }),
      protocolVersion: row.pinned_service_protocol_version,
      hasEnded: row.has_ended,
      isStopped: STOPPED.includes(row.status),
      awaiting: awaitingOf(row),
      deployment: row.pinned_deployment_id,
      idempotencyKey: row.idempotency_key,
      limitKey: row.limit_key,
      earlierSeeds: earlierSeedsOf(row, origins),
    };
  });
}

/** What only Stet's own columns say about a call. */
type StetDetails = Pick<RecordedCall, "libraryOrder" | "randomSeed">;

interface StetColumns {
  readonly id: string;
  readonly library_order?: string;
  readonly kept_random_seed?: string;
}

/** Returns the library's order and the kept random seed of each of these calls, by id. */
export async function findStetDetails(
  ask: QueryRows,
  ids: readonly string[],
): Promise<ReadonlyMap<string, StetDetails>> {
  const details = new Map<string, StetDetails>();
  for (let from = 0; from < ids.length; from += DETAILS_PER_QUERY) {
    const page = sqlListOf(ids.slice(from, from + DETAILS_PER_QUERY));
    // The query names no columns, since Restate and earlier versions of Stet lack these.
    const rows = await ask<StetColumns>(
      `SELECT * FROM sys_invocation_status WHERE id IN (${page})`,
    );
    for (const { id, library_order: libraryOrder, kept_random_seed: seed } of rows) {
      details.set(id, { libraryOrder, randomSeed: seed ? parseSeed(seed) : undefined });
    }
  }
  return details;
}

/** Returns the service of each of these calls, by id. Omits calls that this client cannot see. */
export async function findServicesOfCalls(
  ask: QueryRows,
  ids: readonly string[],
): Promise<ReadonlyMap<string, string>> {
  if (ids.length === 0) return new Map();
  const rows = await ask<{ readonly id: string; readonly service: string }>(
    "SELECT id, target_service_name AS service FROM sys_invocation " +
      `WHERE id IN (${sqlListOf(ids)})`,
  );
  return new Map(rows.map(({ id, service }) => [id, service]));
}

function awaitingOf(row: CallRow): AwaitedNotifications | undefined {
  const { status, journal_size: journalLength } = row;
  const said = status === "running" ? row.last_awaiting_on_future_json : undefined;
  const json = row.suspended_waiting_future_json ?? said;
  if (json === undefined) return undefined;
  const signals: SignalId[] = [];
  const completions: number[] = [];
  JSON.parse(json, (name, value) => {
    if (name === "CompletionId") completions.push(value);
    if (name === "SignalIndex" || name === "SignalName") signals.push(value);
    return value;
  });
  return { signals, completions, isSuspended: status === "suspended", journalLength };
}

/**
 * Finds the calls that `calls` were restarted from, directly or indirectly, as far as the cluster
 * still has them. Returns them by id.
 */
async function findOrigins(
  ask: QueryRows,
  calls: readonly OriginRow[],
): Promise<ReadonlyMap<string, OriginRow>> {
  const origins = new Map<string, OriginRow>();
  let rows = calls;
  for (let depth = 0; depth < RESTARTS_MAX; depth++) {
    const ids = rows.flatMap((row) => row.restarted_from ?? []).filter((id) => !origins.has(id));
    if (ids.length === 0) break;
    rows = await ask<OriginRow>(
      `SELECT id, created_at, restarted_from FROM sys_invocation WHERE id IN (${sqlListOf(ids)})`,
    );
    for (const row of rows) origins.set(row.id, row);
  }
  return origins;
}

function earlierSeedsOf(call: OriginRow, origins: ReadonlyMap<string, OriginRow>): Uint64Halves[] {
  const seeds: Uint64Halves[] = [];
  let row = origins.get(call.restarted_from ?? "");
  while (row !== undefined && seeds.length < RESTARTS_MAX) {
    const id = parseInvocationId(row.id);
    if (!id.ok) break;
    seeds.push(randomSeedOf(invocationIdToBytes(id.value), Date.parse(row.created_at)));
    // A rerun under the same key has replaced its origin.
    row = row.restarted_from === row.id ? undefined : origins.get(row.restarted_from ?? "");
  }
  return seeds;
}

/** Formats strings as a comma-separated list of SQL literals. */
export function sqlListOf(texts: readonly string[]): string {
  return texts.map((text) => `'${text.replaceAll("'", "''")}'`).join(", ");
}

/** Thrown for a journal that exceeds the byte limit of a replay. */
export class JournalTooLong extends Error {}

/**
 * Reads the journal of a call. Returns an empty list if the journal no longer exists.
 *
 * @throws JournalTooLong
 */
export async function readJournal(
  ask: QueryRows,
  id: string,
  bytesMax = REPLAYED_JOURNAL_BYTES_MAX,
): Promise<RecordedCall["entries"]> {
  const lengths = await ask<{ readonly raw_length: number }>(
    `SELECT raw_length FROM sys_journal WHERE id = '${id}' ORDER BY "index"`,
  );
  const sizes = lengths.map(({ raw_length }) => Number(raw_length));
  if (sizes.reduce((sum, size) => sum + size, 0) > bytesMax) {
    throw new JournalTooLong(`The journal of ${id} has more than ${bytesMax} bytes`);
  }
  const entries: JournalEntry[] = [];
  for (const end of pageEndsOf(sizes)) {
    const rows = await ask<EntryRow>(
      `SELECT entry_type, raw, raw_length FROM sys_journal WHERE id = '${id}' ` +
        `AND "index" >= ${entries.length} AND "index" < ${end} ORDER BY "index"`,
      "raw",
    );
    for (const row of rows) entries.push(entryOf(row));
    if (entries.length < end) return [];
  }
  return entries;
}

/** Splits entries of these sizes into pages, and yields the index after each page. */
function* pageEndsOf(sizes: readonly number[]): Generator<number> {
  let bytes = 0;
  for (const [index, size] of sizes.entries()) {
    bytes += size;
    if (bytes < PAGE_BYTES && index + 1 < sizes.length) continue;
    yield index + 1;
    bytes = 0;
  }
}

/** Returns the size of each call's journal in bytes, unless the journal no longer exists. */
export async function readJournalSizes(
  ask: QueryRows,
  ids: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  const sizes = await ask<SizeRow>(
    "SELECT id, sum(raw_length) AS bytes FROM sys_journal " +
      `WHERE id IN (${sqlListOf(ids)}) GROUP BY id`,
  );
  return new Map(sizes.map(({ id, bytes }) => [id, Number(bytes)]));
}

/**
 * Reads the short journals of the given calls in one batch, since a query costs more than a replay.
 */
export async function readShortJournals(
  ask: QueryRows,
  sizes: ReadonlyMap<string, number>,
): Promise<ReadonlyMap<string, RecordedCall["entries"]>> {
  const short = [...sizes]
    .filter(([, bytes]) => bytes <= SHORT_JOURNAL_BYTES_MAX)
    .map(([id]) => id);
  if (short.length === 0) return new Map();
  const rows = await ask<EntryRow & Pick<SizeRow, "id">>(
    "SELECT id, entry_type, raw, raw_length FROM sys_journal " +
      `WHERE id IN (${sqlListOf(short)}) ORDER BY "index"`,
    "raw",
  );
  const journals = [...Map.groupBy(rows, ({ id }) => id)];
  return new Map(journals.map(([id, entries]) => [id, entries.map(entryOf)]));
}

function entryOf({ entry_type: name, raw = "" }: EntryRow): JournalEntry {
  const type = TYPES.get(name);
  if (type === undefined) throw new Error(`Its journal has an entry of an unknown kind: ${name}`);
  return { type, body: Buffer.from(raw, "hex"), appendedAtMs: 0 };
}
