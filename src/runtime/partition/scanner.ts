import type { InvocationId, InvocationStatus, ScheduleStatus } from "#core/model/index";
import {
  errorFingerprint,
  scheduleIdOf,
  scopePartitionKey,
  splitServiceInstanceKey,
} from "#core/model/index";
import type { JournalEvent } from "#core/state-machine/index";
import {
  instancePartitionKey,
  JournalScanPageSizes,
  type PartitionTables,
  type ReadPace,
  type StoredJournalRun,
} from "#runtime/partition-store/index";
import { openAuditStore } from "./audit-store.ts";
import type {
  InboxRow,
  InvocationRow,
  JournalEventRow,
  LockRow,
  PartitionScanner,
  PromiseRow,
  ScanFilter,
  ScheduleFilter,
  StateRow,
} from "./client.ts";
import { journalEventJson } from "./event-json.ts";
import { invocationRow } from "./invocation-row.ts";
import { scanSlotHolders } from "./limit-usage/holder-queries.ts";
import { scanLimitLevels, scanLimitWaits } from "./limit-usage/limit-queries.ts";
import type { PartitionHost, PartitionView } from "./partition-host.ts";
import type { BackgroundScan } from "./scan-budget.ts";
import { scanStreamHeads, scanStreamMessages } from "./scan-streams.ts";

const PAGE_ROWS = 500;
/** A page ends with the row that brings its contents to this size. */
const PAGE_BYTES = 1024 * 1024;

/**
 * Creates a scanner that reads the tables of all partitions for introspection, each from its leader
 * unless the filter has `isLocal`. A scan's rows are at least as recent as the call.
 */
export function createPartitionScanner(host: PartitionHost): PartitionScanner {
  return {
    invocations: (filter) => invocationRows(host, filter),
    journal: (filter) => journalPages(host, filter),
    journalEvents: (filter) => pages(eventRows(host, filter), (row) => row.eventJson?.length ?? 0),
    state: (filter) => pages(stateRows(host, filter), (row) => row.value.length),
    promises: (filter) => pages(promiseRows(host, filter), (row) => bytesOf(row.result)),
    inbox: (filter) => pages(inboxRows(host, filter)),
    locks: (filter) => pages(lockRows(host, filter)),
    schedules: (filter) =>
      pages(scheduleRows(host, filter), (row) => row.definition.call.payload.length),
    streams: (filter) => pages(scanStreamHeads(host, filter)),
    streamMessages: (filter) =>
      pages(scanStreamMessages(host, filter), (row) => row.message.length),
    limitLevels: () => scanLimitLevels(host),
    limitWaits: () => scanLimitWaits(host),
    limitHolders: () => scanSlotHolders(host),
    audit: () => pages(openAuditStore(host).lines(0)),
  };
}

/** Creates a scanner of all invocations, which reads at the node's pace for background scans. */
export function createPacedScanner(host: PartitionHost, scan: BackgroundScan) {
  const { scans } = host;
  async function* invocations(): AsyncIterable<readonly InvocationRow[]> {
    try {
      await host.flush();
      for (const partitionId of host.allPartitionIds) {
        const tables = host.view(partitionId).tables.paced(scans.paceOf(scan));
        for await (const page of pages(tables.invocations(), failureBytesOf)) {
          // The leader, which knows the attempts, may have changed since the last page.
          const { attempts } = host.view(partitionId);
          yield await withAttempts(page, { partitionId, attempts });
        }
      }
      scans.noteRound(scan);
    } catch (error) {
      scans.noteFailure(scan, error);
      throw error;
    }
  }
  return { invocations, forget: () => scans.forget(scan) };
}

/** Like the `schedules` of a scanner, but a read of a whole table keeps the given pace. */
export function pacedSchedules(host: PartitionHost, pace: ReadPace): PartitionScanner["schedules"] {
  return (filter) =>
    pages(scheduleRows(host, filter, pace), (row) => row.definition.call.payload.length);
}

/**
 * Groups rows into pages. A page may be empty, so the reader can stop a scan that finds nothing.
 *
 * @param rows undefined stands for a row that was read and filtered out
 */
async function* pages<T>(
  rows: AsyncIterable<T | undefined>,
  sizeOf: (row: T) => number = () => 0,
): AsyncIterable<readonly T[]> {
  let page: T[] = [];
  let [count, bytes] = [0, 0];
  for await (const row of rows) {
    if (row !== undefined) {
      page.push(row);
      bytes += sizeOf(row);
    }
    if (++count < PAGE_ROWS && bytes < PAGE_BYTES) continue;
    yield page;
    [page, count, bytes] = [[], 0, 0];
  }
  if (page.length > 0) yield page;
}

function bytesOf(result: PromiseRow["result"]): number {
  if (result === undefined) return 0;
  return result.kind === "success" ? result.value.length : result.failure.message.length;
}

/** Returns the partitions that can hold rows matching the filter. */
function partitionsOf(host: PartitionHost, filter: ScanFilter): readonly number[] {
  if (filter.invocationId !== undefined) return [host.partitionOf(filter.invocationId)];
  if (filter.scope !== undefined) return [host.partitionOfKey(scopePartitionKey(filter.scope))];
  return host.allPartitionIds;
}

function inScope({ scope }: ScanFilter) {
  return scope === undefined ? undefined : { scope };
}

function isInScope({ scope }: { readonly scope?: string | undefined }, filter: ScanFilter) {
  return filter.scope === undefined || scope === filter.scope;
}

async function* invocationRows(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<readonly InvocationRow[]> {
  const { invocationId } = filter;
  if (invocationId !== undefined) {
    const partitionId = host.partitionOf(invocationId);
    const { store, tables, attempts } = host.view(partitionId);
    const status = await (store === undefined
      ? tables.invocation(invocationId)
      : store.read((state) => state.invocations.get(invocationId)));
    if (status === undefined || !matches(status, filter)) return;
    yield await withAttempts([[invocationId, status]], { partitionId, attempts });
    return;
  }
  await host.flush();
  for (const partitionId of partitionsOf(host, filter)) {
    const { tables, attempts } = host.view(partitionId);
    for await (const page of pages(tables.invocations(inScope(filter)), failureBytesOf)) {
      const found = page.filter(([, status]) => matches(status, filter));
      yield await withAttempts(found, { partitionId, attempts });
    }
  }
}

/** Builds the rows of a page, adding the invoker's status for running invocations. */
async function withAttempts(
  page: readonly StatusRow[],
  { partitionId, attempts }: Pick<PartitionView, "attempts"> & { readonly partitionId: number },
): Promise<readonly InvocationRow[]> {
  const running = page.filter(([, { kind }]) => kind === "invoked").map(([id]) => id);
  const known = running.length === 0 ? [] : await attempts(running);
  const attemptById = new Map(running.map((id, i) => [id, known[i]]));
  return page.map(([id, status]) =>
    invocationRow(id, status, { partitionId, attempt: attemptById.get(id) }),
  );
}

type StatusRow = readonly [InvocationId, InvocationStatus];

function failureBytesOf([, status]: StatusRow): number {
  const failure = status.kind === "invoked" ? status.retry?.cause?.failure : undefined;
  if (failure !== undefined) return failure.message.length + (failure.stacktrace?.length ?? 0);
  return status.kind === "completed" && status.result.kind === "failure"
    ? bytesOf(status.result)
    : 0;
}

function matches({ metadata }: InvocationStatus, filter: ScanFilter): boolean {
  const { scope, service, key: serviceKey } = metadata.target;
  return isWanted({ scope, service, serviceKey }, filter);
}

function tablesFor(host: PartitionHost, partitionId: number, { isLocal }: ScanFilter) {
  const hasReplica = isLocal === true && host.processor(partitionId) !== undefined;
  return hasReplica ? host.tables(partitionId) : host.view(partitionId).tables;
}

async function* journalPages(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<readonly StoredJournalRun[]> {
  await host.flush();
  const { invocationId, scope, withScopes } = filter;
  const choice = { scope, withScopes, sizes: new JournalScanPageSizes() };
  for (const partitionId of partitionsOf(host, filter)) {
    for await (const runs of tablesFor(host, partitionId, filter).journalRuns(
      invocationId,
      choice,
    )) {
      yield scope === undefined ? runs : runs.filter((run) => isInScope(run, filter));
    }
  }
}

async function* eventRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<JournalEventRow> {
  await host.flush();
  let lastError = "";
  let owner: { readonly id: InvocationId; readonly scope: string | undefined } | undefined;
  const withScopes = filter.withScopes ?? filter.scope !== undefined;
  for (const partitionId of partitionsOf(host, filter)) {
    const tables = tablesFor(host, partitionId, filter);
    for await (const [id, stored] of tables.events(filter.invocationId ?? inScope(filter))) {
      if (withScopes && id !== owner?.id) {
        owner = { id, scope: (await tables.invocation(id))?.metadata.target.scope };
      }
      if (owner !== undefined && !isInScope(owner, filter)) continue;
      const { afterJournalEntryIndex, appendedAtMs, event } = stored;
      const isFailure = event.kind === "transient-error";
      if (isFailure && filter.withRepeats !== true) {
        // Restate reports one event for consecutive attempts that fail in the same way.
        const error = `${id}/${afterJournalEntryIndex}/${errorFingerprint(event.cause)}`;
        if (error === lastError) continue;
        lastError = error;
      }
      yield {
        invocationId: id,
        scope: owner?.scope,
        afterJournalEntryIndex,
        appendedAtMs,
        eventType: EVENT_TYPES[event.kind],
        eventJson: journalEventJson(event),
        failedCommand: isFailure ? event.cause.relatedCommandIndex : undefined,
      };
    }
  }
}

const EVENT_TYPES: Readonly<Record<JournalEvent["kind"], JournalEventRow["eventType"]>> = {
  "transient-error": "TransientError",
  paused: "Paused",
  suspended: "Suspended",
};

async function* scheduleRows(
  host: PartitionHost,
  { name, set, after }: ScheduleFilter,
  pace?: ReadPace,
): AsyncIterable<ScheduleStatus> {
  if (name !== undefined) {
    const status = await readSchedule(host, scheduleIdOf(name));
    if (status !== undefined) yield status;
    return;
  }
  await host.flush();
  const first = after === undefined ? 0 : host.partitionOf(after);
  for (const partitionId of host.allPartitionIds) {
    if (partitionId < first) continue;
    const from = partitionId === first ? after : undefined;
    const { store, tables } = host.view(partitionId);
    if (set !== undefined && store !== undefined) {
      const ids = await store.schedules.sets.read(set, () => tables.schedules());
      for (const id of ids) {
        const status = await readSchedule(host, id);
        if (status?.definition.set === set) yield status;
      }
      continue;
    }
    for await (const status of (pace ? tables.paced(pace) : tables).schedules(from)) {
      if (set === undefined || status.definition.set === set) yield status;
    }
  }
}

async function readSchedule(
  host: PartitionHost,
  id: InvocationId,
): Promise<ScheduleStatus | undefined> {
  const { store, tables } = host.view(host.partitionOf(id));
  return await (store?.read((state) => state.schedules.get(id)) ?? tables.schedule(id));
}

function namesOf(instance: string) {
  const { scope, service, key } = splitServiceInstanceKey(instance);
  return { partitionKey: instancePartitionKey(instance), scope, service, serviceKey: key };
}

function isWanted(
  names: Pick<StateRow, "scope" | "service"> & { readonly serviceKey: string | undefined },
  filter: ScanFilter,
): boolean {
  const { service, serviceKey } = filter;
  if (!isInScope(names, filter)) return false;
  if (service !== undefined && names.service !== service) return false;
  return serviceKey === undefined || names.serviceKey === serviceKey;
}

/**
 * Yields the tables of each partition that can hold matching rows, with the object or scope to
 * which the scan is restricted, if any.
 */
async function* tablesOf(
  host: PartitionHost,
  { scope, service, serviceKey }: ScanFilter,
): AsyncIterable<{
  readonly tables: PartitionTables;
  readonly only: Parameters<PartitionTables["state"]>[0];
}> {
  await host.flush();
  const isNamed = service !== undefined && serviceKey !== undefined;
  // A service name never contains a slash, the separator in row keys, so nothing can match.
  if (isNamed && service.includes("/")) return;
  if (scope !== undefined) {
    const { tables } = host.view(host.partitionOfKey(scopePartitionKey(scope)));
    return yield { tables, only: isNamed ? `${scope}/${service}/${serviceKey}` : { scope } };
  }
  const all = host.allPartitionIds.map(async (partitionId) => {
    const scopes = isNamed ? await host.scopes(partitionId) : undefined;
    const { tables } = host.view(partitionId);
    if (scopes === undefined) return [{ tables, only: undefined }];
    return ["", ...scopes]
      .map((each) => `${each}/${service}/${serviceKey}`)
      .filter((instance) => host.partitionOfKey(instancePartitionKey(instance)) === partitionId)
      .map((instance) => ({ tables, only: instance }));
  });
  for (const locations of await Promise.all(all)) yield* locations;
}

async function* stateRows(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<StateRow | undefined> {
  for await (const { tables, only } of tablesOf(host, filter)) {
    for await (const { instance, key, value } of tables.state(only)) {
      const names = namesOf(instance);
      yield isWanted(names, filter) ? { ...names, key, value } : undefined;
    }
  }
}

async function* promiseRows(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<PromiseRow | undefined> {
  for await (const { tables, only } of tablesOf(host, filter)) {
    for await (const { instance, key, value } of tables.promises(only)) {
      const names = namesOf(instance);
      yield isWanted(names, filter) ? { ...names, key, result: value.result } : undefined;
    }
  }
}

async function* inboxRows(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<InboxRow | undefined> {
  for await (const { tables, only } of tablesOf(host, filter)) {
    for await (const { instance, sequence, value } of tables.inbox(only)) {
      const names = namesOf(instance);
      yield value.kind === "invocation" && isWanted(names, filter)
        ? { ...names, invocationId: value.invocationId, sequence }
        : undefined;
    }
  }
}

async function* lockRows(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<LockRow | undefined> {
  for await (const { tables, only } of tablesOf(host, filter)) {
    for await (const { instance, value: invocationId } of tables.locks(only)) {
      const row = { ...namesOf(instance), invocationId };
      yield isWanted(row, filter) ? row : undefined;
    }
  }
}
