import type { InvocationId, InvocationStatus, ScheduleStatus } from "#model";
import { errorFingerprint, scheduleIdOf } from "#model";
import {
  instancePartitionKey,
  type PartitionTables,
  type StoredRun,
  splitInstance,
} from "#partition-store";
import type { JournalEvent } from "#state-machine";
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
import { eventJson } from "./event-json.ts";
import { invocationRow } from "./invocation-row.ts";
import type { PartitionHost, PartitionView } from "./partition-host.ts";

const PAGE_ROWS = 500;

/**
 * Reads the tables of all partitions for introspection, each from its leader. Every scan first
 * writes what is applied there, so a row is at most as old as the call.
 */
export function createScanner(host: PartitionHost): PartitionScanner {
  return {
    invocations: (filter) => invocationRows(host, filter),
    journal: (filter) => journalPages(host, filter),
    journalEvents: (filter) => pages(eventRows(host, filter)),
    state: (filter) => pages(stateRows(host, filter)),
    promises: (filter) => pages(promiseRows(host, filter)),
    inbox: (filter) => pages(inboxRows(host, filter)),
    locks: (filter) => pages(lockRows(host, filter)),
    schedules: (filter) => pages(scheduleRows(host, filter)),
    audit: () => pages(openAuditStore(host).lines(0)),
  };
}

async function* pages<T>(rows: AsyncIterable<T>): AsyncIterable<readonly T[]> {
  let page: T[] = [];
  for await (const row of rows) {
    page.push(row);
    if (page.length < PAGE_ROWS) continue;
    yield page;
    page = [];
  }
  if (page.length > 0) yield page;
}

/** Partitions that can hold what the filter asks for. */
function partitionsOf(host: PartitionHost, filter: ScanFilter): readonly number[] {
  if (filter.invocationId !== undefined) return [host.partitionOf(filter.invocationId)];
  return host.allPartitionIds;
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
      : store.read((state) => state.invocation(invocationId)));
    if (status === undefined || !matches(status, filter)) return;
    yield await withAttempts([[invocationId, status]], { partitionId, attempts });
    return;
  }
  await host.flush();
  for (const partitionId of host.allPartitionIds) {
    const { tables, attempts } = host.view(partitionId);
    for await (const page of pages(tables.invocations())) {
      const found = page.filter(([, status]) => matches(status, filter));
      if (found.length > 0) yield await withAttempts(found, { partitionId, attempts });
    }
  }
}

/** Rows of a page, with what the invoker knows of those that run. */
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

function matches({ metadata }: InvocationStatus, { service, serviceKey }: ScanFilter): boolean {
  const { target } = metadata;
  if (service !== undefined && target.service !== service) return false;
  return serviceKey === undefined || target.key === serviceKey;
}

function tablesFor(host: PartitionHost, partitionId: number, { isLocal }: ScanFilter) {
  const hasReplica = isLocal === true && host.processor(partitionId) !== undefined;
  return hasReplica ? host.tables(partitionId) : host.view(partitionId).tables;
}

async function* journalPages(
  host: PartitionHost,
  filter: ScanFilter,
): AsyncIterable<readonly StoredRun[]> {
  await host.flush();
  for (const partitionId of partitionsOf(host, filter)) {
    yield* tablesFor(host, partitionId, filter).journalRuns(filter.invocationId);
  }
}

async function* eventRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<JournalEventRow> {
  await host.flush();
  let lastError = "";
  for (const partitionId of partitionsOf(host, filter)) {
    const tables = tablesFor(host, partitionId, filter);
    for await (const [id, stored] of tables.events(filter.invocationId)) {
      const { afterJournalEntryIndex, appendedAtMs, event } = stored;
      const isFailure = event.kind === "transient-error";
      if (isFailure && filter.withRepeats !== true) {
        // The original has one event for attempts in a row that fail in the same way.
        const error = `${id}/${afterJournalEntryIndex}/${errorFingerprint(event.cause)}`;
        if (error === lastError) continue;
        lastError = error;
      }
      yield {
        invocationId: id,
        afterJournalEntryIndex,
        appendedAtMs,
        eventType: EVENT_TYPES[event.kind],
        eventJson: eventJson(event),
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
      const ids = await store.scheduleSets.read(set, () => tables.schedules());
      for (const id of ids) {
        const status = await readSchedule(host, id);
        if (status?.definition.set === set) yield status;
      }
      continue;
    }
    for await (const status of tables.schedules(from)) {
      if (set === undefined || status.definition.set === set) yield status;
    }
  }
}

async function readSchedule(
  host: PartitionHost,
  id: InvocationId,
): Promise<ScheduleStatus | undefined> {
  const { store, tables } = host.view(host.partitionOf(id));
  return await (store?.read((state) => state.schedule(id)) ?? tables.schedule(id));
}

function namesOf(instance: string) {
  const { scope, service, key } = splitInstance(instance);
  return { partitionKey: instancePartitionKey(instance), scope, service, serviceKey: key };
}

function isWanted(
  names: { readonly service: string; readonly serviceKey: string },
  { service, serviceKey }: ScanFilter,
): boolean {
  if (service !== undefined && names.service !== service) return false;
  return serviceKey === undefined || names.serviceKey === serviceKey;
}

/** Tables that can hold what the filter asks for, and the instance if it names one. */
async function* tablesOf(
  host: PartitionHost,
  { service, serviceKey }: ScanFilter,
): AsyncIterable<{ readonly tables: PartitionTables; readonly instance: string | undefined }> {
  await host.flush();
  const isNamed = service !== undefined && serviceKey !== undefined;
  // Neither scopes nor services have a separator in them.
  if (isNamed && service.includes("/")) return;
  const all = host.allPartitionIds.map(async (partitionId) => {
    const scopes = isNamed ? await host.scopes(partitionId) : undefined;
    const { tables } = host.view(partitionId);
    if (scopes === undefined) return [{ tables, instance: undefined }];
    return ["", ...scopes]
      .map((scope) => `${scope}/${service}/${serviceKey}`)
      .filter((instance) => host.partitionOfKey(instancePartitionKey(instance)) === partitionId)
      .map((instance) => ({ tables, instance }));
  });
  for (const places of await Promise.all(all)) yield* places;
}

async function* stateRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<StateRow> {
  for await (const { tables, instance: only } of tablesOf(host, filter)) {
    for await (const { instance, key, value } of tables.state(only)) {
      const names = namesOf(instance);
      if (isWanted(names, filter)) yield { ...names, key, value };
    }
  }
}

async function* promiseRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<PromiseRow> {
  for await (const { tables, instance: only } of tablesOf(host, filter)) {
    for await (const { instance, key, value } of tables.promises(only)) {
      const names = namesOf(instance);
      if (isWanted(names, filter)) yield { ...names, key, result: value.result };
    }
  }
}

async function* inboxRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<InboxRow> {
  for await (const { tables, instance: only } of tablesOf(host, filter)) {
    for await (const { instance, sequence, value } of tables.inbox(only)) {
      const { partitionKey, service, serviceKey } = namesOf(instance);
      if (value.kind !== "invocation" || !isWanted({ service, serviceKey }, filter)) continue;
      const { invocationId } = value;
      yield { partitionKey, service, serviceKey, invocationId, sequence };
    }
  }
}

async function* lockRows(host: PartitionHost, filter: ScanFilter): AsyncIterable<LockRow> {
  for await (const { tables, instance: only } of tablesOf(host, filter)) {
    for await (const { instance, value: invocationId } of tables.locks(only)) {
      const { partitionKey, service, serviceKey } = namesOf(instance);
      if (!isWanted({ service, serviceKey }, filter)) continue;
      yield { partitionKey, service, serviceKey, invocationId };
    }
  }
}
