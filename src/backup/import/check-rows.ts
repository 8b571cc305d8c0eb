/** Refuses rows that the state machine could not apply: they would stop all replicas. */
import { errorMessage } from "#base/error-message";
import { decode } from "#base/wire-codec";
import { IMPORT_JOURNAL_ENTRIES_MAX, IMPORT_ROWS_MAX } from "#core/api-types/import";
import { ServerError } from "#core/errors/index";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import {
  COMMAND_TYPES,
  decodeInput,
  decodeNotification,
  type Future,
  type InvocationId,
  type JournalEntry,
  keyedPartitionKey,
  NOTIFICATION_TYPES,
  parseInvocationId,
  partitionKeyOf,
  serviceInstanceKeyOf,
  splitServiceInstanceKey,
  TIME_MS_MAX,
} from "#core/model/index";
import { importBatchCodec } from "#core/records/import-codec";
import { decodeCommand, isSupportedVersion } from "#core/service-protocol/index";
import type { ImportedInvocation, ImportedRow } from "#core/state-machine/imported-rows";

const INSTANCE = /^[\w.-]{0,36}\/[\w.-]+\//;
const FUTURE_DEPTH_MAX = 200;
const CLOCK_SKEW_MS_MAX = 24 * 3_600_000;
const NOTIFICATIONS: readonly number[] = Object.values(NOTIFICATION_TYPES);
const { call, attachInvocation, getInvocationOutput, callInvocationId } = NOTIFICATION_TYPES;
const RESULTS: readonly number[] = [call, attachInvocation, getInvocationOutput];
const OWN_HANDLERS = { service: "shared", "virtual-object": "exclusive", workflow: "workflow" };

/**
 * Decodes and validates a batch of rows to import.
 * @throws ServerError `INVALID_ARGUMENT`
 */
export function decodeImportRows(body: Uint8Array): readonly ImportedRow[] {
  let subject = "The rows";
  try {
    const { rows } = decode(importBatchCodec, body);
    need(rows.length <= IMPORT_ROWS_MAX, `at most ${IMPORT_ROWS_MAX} rows`);
    const entryCount = rows.reduce(
      (sum, row) => sum + ("entries" in row ? row.entries.length : 0),
      0,
    );
    need(
      entryCount <= IMPORT_JOURNAL_ENTRIES_MAX,
      `at most ${IMPORT_JOURNAL_ENTRIES_MAX} journal entries`,
    );
    for (const [index, row] of rows.entries()) {
      subject = "id" in row && parseInvocationId(row.id).ok ? row.id : `Row ${index}`;
      checkRow(row);
    }
    return rows;
  } catch (error) {
    const text = `${subject} cannot be imported: ${errorMessage(error)}`;
    throw new ServerError("INVALID_ARGUMENT", text);
  }
}

/** Returns the partition key of an imported row, or of the key that identifies such a row. */
export function partitionKeyOfRow(
  row: { readonly instance: string } | { readonly id: InvocationId },
): bigint {
  if ("id" in row) return partitionKeyOf(row.id);
  const { scope, key } = splitServiceInstanceKey(row.instance);
  return keyedPartitionKey(scope ?? key);
}

export function isValidInstanceKey(text: string): boolean {
  return INSTANCE.test(text);
}

function checkRow(row: ImportedRow): void {
  if ("instance" in row) need(isValidInstanceKey(row.instance), "a valid scope and service");
  else checkId(row.id);
  if (row.kind === "invocation") checkInvocation(row);
  if (row.kind === "sleep") checkTimes(row.timeMs);
  if (row.kind === "entries") {
    checkNames(row.scope);
    for (const [at, entry] of row.entries.entries()) checkEntry(entry, row.from + at);
  }
  if (row.kind === "await-result") {
    checkId(row.targetId);
    need(RESULTS.includes(row.notificationType), "the notification of a call or an attach");
  }
}

function checkInvocation(row: ImportedInvocation): void {
  const { id, entries, stage, pin, runningAtMs } = row;
  const { target, limitKey, retention, invokedBy, createdAtMs, executionTimeMs } = row.metadata;
  const { serviceType, handlerType, service, key, scope } = target;
  checkNames(scope, ...(limitKey?.split("/") ?? []));
  need(
    isValidInstanceKey(serviceInstanceKeyOf(target)) && !service.includes("/"),
    "a valid service",
  );
  need((serviceType === "service") === (key === undefined), "a key exactly for keyed services");
  need(["shared", OWN_HANDLERS[serviceType]].includes(handlerType), "a handler of its service");
  const hasTargetKey =
    partitionKeyOfRow({ instance: serviceInstanceKeyOf(target) }) === partitionKeyOf(id);
  need(hasTargetKey || (scope ?? key) === undefined, "an id with the partition key of its target");
  if ("invocationId" in invokedBy) checkId(invokedBy.invocationId);
  checkTimes(createdAtMs, runningAtMs, executionTimeMs ?? 0, ...Object.values(retention));
  entries.forEach(checkEntry);
  if (stage.kind === "completed") {
    checkTimes(stage.atMs);
  } else if (stage.kind === "delayed" || stage.kind === "queued") {
    need(entries.length === 1, "only an input before the start");
    if (stage.kind === "delayed") {
      need(executionTimeMs !== undefined, "the time of the start");
      // Refuse a delayed call that starts before it was created. That detects `stet import` of
      // version 0.4.0, which sends a start time in 1970 for every delayed call.
      const isAhead = (executionTimeMs as number) > createdAtMs - CLOCK_SKEW_MS_MAX;
      need(
        isAhead,
        'a start after the creation of the call. Use the "stet import" of this version',
      );
    }
  } else {
    need(entries.length > 0 && runningAtMs > 0, "a journal and the time of the start");
    need(pin === undefined || isSupportedVersion(pin.protocolVersion), "a known protocol version");
    if (stage.kind === "suspended") checkFuture(stage.awaiting, 0);
  }
}

function checkEntry({ type, body, appendedAtMs }: JournalEntry, index: number): void {
  checkTimes(appendedAtMs);
  if (index === 0) {
    need(type === COMMAND_TYPES.input, "an input as the first entry");
    decodeInput(body);
  } else if (NOTIFICATIONS.includes(type)) {
    const { result } = decodeNotification(body);
    if (type === callInvocationId) checkId("invocationId" in result ? result.invocationId : "");
  } else {
    need(decodeCommand(type, body) !== undefined, `a known type of entry at ${index}`);
  }
}

function checkFuture({ nested }: Future, depth: number): void {
  need(depth < FUTURE_DEPTH_MAX, `at most ${FUTURE_DEPTH_MAX} levels of futures`);
  for (const each of nested) checkFuture(each, depth + 1);
}

function checkId(id: string): void {
  need(parseInvocationId(id).ok, "a valid invocation id");
}

function checkNames(...names: readonly (string | undefined)[]): void {
  const isValid = names.every((name) => name === undefined || !findScopeNameProblem(name));
  need(isValid, "a valid scope and limit key");
}

function checkTimes(...times: readonly number[]): void {
  need(Math.max(...times) <= TIME_MS_MAX, "times before the year 10000");
}

function need(condition: boolean, expected: string): void {
  if (!condition) throw new Error(`expected ${expected}`);
}
