/**
 * Ages the store of a stopped node. It reads the rows that real calls have left, and writes copies
 * of them under new ids, keys, scopes and times.
 */
import { hash } from "node:crypto";
import { decode, encode } from "#base/wire-codec";
import { SERVICE_BUCKET_COUNT } from "#core/model/ids/partition-key";
import { ulidFromParts } from "#core/model/ids/ulid";
import {
  deriveInvocationId,
  type InvocationId,
  type InvocationStatus,
  type JournalEntry,
  mintInvocationId,
  partitionKeyOf,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { journalChunkCodec, statusCodec } from "#core/records/row-codec";
import type { AnyTimer } from "#core/state-machine/index";
import { type KeyValueEngine, type KeyValueRow, openRocksDbEngine, WriteBatch } from "#engine";
import { uniformPartitionOfKey } from "#partitioning";
import {
  concat,
  instancePartitionKey,
  instancePrefix,
  invocationIdOfKey,
  invocationKey,
  numberedInvocationKey,
  numberOfInvocationKey,
  prefixEnd,
  readInstanceKey,
  TABLES,
  tablePrefix,
} from "#runtime/partition-store/keys";
import {
  encodeStatusWithJournal,
  journalEntriesInRow,
  statusInRow,
} from "#runtime/partition-store/rows/ended-rows";
import { readTimerKey, timerKey } from "#runtime/partition-store/rows/timer-keys";
import { until } from "../harness.ts";
import { LONG, PARTITION_COUNT } from "./site.ts";

export interface CopyCounts {
  readonly invocations: number;
  readonly objects: number;
  readonly tenants: number;
}

/** A copy of `Orders/place` that a caller can ask for again by its idempotency key. */
export interface KeyedCopy {
  readonly id: InvocationId;
  readonly idempotencyKey: string;
  readonly result: string;
}

type Completed = Extract<InvocationStatus, { kind: "completed" }>;
type Put = (key: Uint8Array, value: Uint8Array) => void;

interface InvocationTemplate {
  readonly status: Completed;
  /** The journal, if it is in the status's row. */
  readonly entries: readonly JournalEntry[];
  readonly runs: { readonly first: number; readonly entries: readonly JournalEntry[] }[];
  readonly expiries: { readonly timer: AnyTimer; readonly value: Uint8Array }[];
}

/** The rows of an object, each with the part of its key that follows the object's name. */
type ObjectTemplate = { table: number; rest: Uint8Array; value: Uint8Array }[];

/** The copies are spread over this time before their templates. The retention must be longer. */
const SPAN_MS = 7 * 24 * 3_600_000;
const BATCH_ROWS = 10_000;
const KEYED_COPIES = 50;
const COMPACTIONS = ["rocksdb.compaction-pending", "rocksdb.num-running-compactions"];

/** Returns the scope and key of a copied object. */
export function objectOf(number: number, { objects, tenants }: CopyCounts) {
  const object = number % objects;
  return { scope: `tenant-${object % tenants}`, key: `customer-${object}` };
}

/** Returns some of the copies, from all over the range. */
export async function copyRows(
  database: string,
  counts: CopyCounts,
  onProgress: (line: string) => void,
): Promise<readonly KeyedCopy[]> {
  const engine = await openRocksDbEngine(database);
  const invocations = await readInvocations(engine);
  const objects = await readObjects(engine);
  if (invocations.length === 0 || objects.length === 0) throw new Error("No rows to copy");
  const keyed: KeyedCopy[] = [];
  const total = counts.objects + counts.invocations;
  let [batch, written] = [new WriteBatch(), Promise.resolve()];
  const put: Put = (key, value) => void batch.put(key, value);
  for (let done = 1; done <= total; done++) {
    const number = done - 1 - counts.objects;
    if (number < 0) {
      const template = objects[done % objects.length] as ObjectTemplate;
      copyObject(template, { service: "Customer", ...objectOf(done - 1, counts) }, put);
    } else {
      const template = invocations[number % invocations.length] as InvocationTemplate;
      const copy = copyInvocation(template, { number, counts }, put);
      const isDue = keyed.length * counts.invocations <= number * KEYED_COPIES;
      if (copy !== undefined && isDue) keyed.push(copy);
    }
    if (done % Math.ceil(total / 10) === 0) onProgress(`copied ${done} of ${total}`);
    if (batch.count < BATCH_ROWS && done < total) continue;
    await written;
    written = engine.write(batch);
    batch = new WriteBatch();
  }
  await written;
  await engine.flush();
  onProgress("waiting for the store's compactions");
  await until(async () => {
    const { properties } = await engine.statistics(COMPACTIONS);
    return properties.values().some((count) => count > 0) && "the store compacts";
  }, LONG);
  await engine.close();
  return keyed;
}

async function* rowsOf(engine: KeyValueEngine, table: number): AsyncIterable<KeyValueRow> {
  for (let partitionId = 0; partitionId < PARTITION_COUNT; partitionId++) {
    const start = tablePrefix(partitionId, table);
    yield* engine.iterate({ start, end: prefixEnd(start) });
  }
}

async function readInvocations(engine: KeyValueEngine): Promise<InvocationTemplate[]> {
  const templates = new Map<InvocationId, InvocationTemplate>();
  for await (const { key, value } of rowsOf(engine, TABLES.invocation)) {
    const status = decode(statusCodec, statusInRow(value));
    // The calls that have filled the log are no templates.
    if (status.kind !== "completed" || status.metadata.target.handler === "forget") continue;
    const entries = journalEntriesInRow(value);
    templates.set(invocationIdOfKey(key), { status, entries, runs: [], expiries: [] });
  }
  for await (const { key, value } of rowsOf(engine, TABLES.journal)) {
    const run = { first: numberOfInvocationKey(key), ...decode(journalChunkCodec, value) };
    templates.get(invocationIdOfKey(key))?.runs.push(run);
  }
  for await (const { key, value } of rowsOf(engine, TABLES.expiry)) {
    const timer = readTimerKey<AnyTimer & { invocationId: InvocationId }>(key);
    templates.get(timer.invocationId)?.expiries.push({ timer, value });
  }
  return [...templates.values()];
}

async function readObjects(engine: KeyValueEngine): Promise<ObjectTemplate[]> {
  const templates = new Map<string, ObjectTemplate>();
  for (const table of [TABLES.instance, TABLES.state]) {
    for await (const { key, value } of rowsOf(engine, table)) {
      const { instance, rest } = readInstanceKey(key);
      templates.set(instance, [...(templates.get(instance) ?? []), { table, rest, value }]);
    }
  }
  return [...templates.values()];
}

function copyObject(
  template: ObjectTemplate,
  name: Parameters<typeof serviceInstanceKeyOf>[0],
  put: Put,
): void {
  const instance = serviceInstanceKeyOf(name);
  const partitionId = uniformPartitionOfKey(instancePartitionKey(instance), PARTITION_COUNT);
  for (const { table, rest, value } of template) {
    put(concat(instancePrefix(tablePrefix(partitionId, table), instance), rest), value);
  }
}

function copyInvocation(
  template: InvocationTemplate,
  { number, counts }: { readonly number: number; readonly counts: CopyCounts },
  put: Put,
): KeyedCopy | undefined {
  const ageMs = Math.ceil((SPAN_MS * (counts.invocations - number)) / counts.invocations);
  const { status: source } = template;
  const isObject = source.metadata.target.key !== undefined;
  const target = { ...source.metadata.target, ...(isObject && objectOf(number, counts)) };
  const idempotencyKey = source.metadata.idempotencyKey && `copy-${number}`;
  const createdAtMs = source.metadata.createdAtMs - ageMs;
  const id =
    deriveInvocationId({ target, idempotencyKey }) ??
    mintInvocationId(
      target,
      number % SERVICE_BUCKET_COUNT,
      ulidFromParts(createdAtMs, hash("md5", `${number}`, "buffer")),
    );
  const status: Completed = {
    ...source,
    metadata: { ...source.metadata, target, idempotencyKey, createdAtMs },
    modifiedAtMs: source.modifiedAtMs - ageMs,
    completedAtMs: source.completedAtMs - ageMs,
    runningAtMs: source.runningAtMs - ageMs,
    inboxedAtMs: source.inboxedAtMs && source.inboxedAtMs - ageMs,
  };
  const aged = (entries: readonly JournalEntry[]) =>
    entries.map((entry) => ({ ...entry, appendedAtMs: entry.appendedAtMs - ageMs }));
  const partitionId = uniformPartitionOfKey(partitionKeyOf(id), PARTITION_COUNT);
  put(
    invocationKey(tablePrefix(partitionId, TABLES.invocation), id),
    template.entries.length === 0
      ? encode(statusCodec, status)
      : encodeStatusWithJournal(status, aged(template.entries)),
  );
  for (const { first, entries } of template.runs) {
    const key = numberedInvocationKey(tablePrefix(partitionId, TABLES.journal), id, first);
    put(key, encode(journalChunkCodec, { entries: aged(entries) }));
  }
  for (const { timer, value } of template.expiries) {
    const copy = { ...timer, timeMs: timer.timeMs - ageMs, invocationId: id } as AnyTimer;
    put(timerKey(tablePrefix(partitionId, TABLES.expiry), copy), value);
  }
  if (target.handler !== "place") return undefined;
  if (idempotencyKey === undefined || status.result.kind !== "success") return undefined;
  return { id, idempotencyKey, result: Buffer.from(status.result.value).toString() };
}
