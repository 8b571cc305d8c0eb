// Views, monitors and restarts read a long journal in parts, and polls do not read it again.
import { afterEach, expect, test, vi } from "vitest";
import { type InspectorContext, viewInvocation } from "#api/admin/views/invocation-view";
import { findSteps, readStepPayload, viewJournal } from "#api/admin/views/journal-view";
import { KeyQueueCache } from "#api/admin/views/key-queue";
import { viewStateHistory } from "#api/admin/views/state-history";
import { readImportedRow } from "#backup/import/row-digest";
import { encode } from "#base/wire-codec";
import { LogRecordTracer } from "#connectors/tracing/record-spans";
import { encodeCompletion, type JournalEntry, NOTIFICATION_TYPES } from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import { PARTITION_ID, ROOMY, TestPartition } from "#fixtures/partition";
import {
  command,
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  run,
  runResult,
  suspend,
} from "#fixtures/partition-commands";
import { STANDARD_SCHEMA_DEFAULTS } from "#fixtures/schema-defaults";
import type { InspectedPartition } from "#runtime/partition/index";
import { inspectWaitEdges } from "#runtime/partition/leadership/wait-edges";
import { readCallStatuses } from "#runtime/partition/limit-usage/call-status";
import { readProgress } from "#runtime/partition/progress/progress";
import { AWAIT_KIND_BITS } from "#runtime/partition/sql-index-feed/awaited";
import { forEachRowChange } from "#runtime/partition/sql-index-feed/change-buffer";
import { IndexRowEncoder } from "#runtime/partition/sql-index-feed/index-row-encoder";
import { SchemaSnapshot } from "#runtime/schema/index";

const MIB = 1024 * 1024;
const [STEPS, STEP_BYTES] = [600, 20_000];
const JOURNAL_BYTES = STEPS * STEP_BYTES;
/** The input, a step that ends last, the steps, and a sleep. */
const LENGTH = 1 + 2 + 2 * STEPS + 1;
const [SLOW, SLEEP] = [STEPS + 1, STEPS + 2];
const KEEP_PIN = { pinChange: { kind: "keep" }, requestId: undefined } as const;
const id = local("agent");
const CONTEXT: InspectorContext = {
  nowMs: 0,
  schema: new SchemaSnapshot({ deployments: [], removed: [] }, 1, STANDARD_SCHEMA_DEFAULTS),
  queues: new KeyQueueCache({ monotonicMs: () => 0 }),
};

afterEach(() => vi.restoreAllMocks());

/** Records a journal of 12 MB that sleeps. */
const recorded = (async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id, { target: objectTarget() }));
  await partition.attempt(id, PIN, run(SLOW));
  for (let step = 1; step <= STEPS; step++) {
    await partition.attempt(id, run(step), runResult(step, `${step}`.padEnd(STEP_BYTES, ".")));
  }
  const sleep = command({ kind: "sleep", wakeUpTimeMs: 2_000_000, completionId: SLEEP });
  await partition.attempt(id, runResult(SLOW, "slow"), sleep, suspend(SLEEP));
  await partition.flush();
  return partition;
})();

/** Opens the store again with only the journal's notifications in memory, as after a step. */
async function reopen() {
  const partition = await (await recorded).crash({ ...ROOMY, entries: MIB });
  const { store, engine } = partition;
  await partition.read((state) => state.journals.index(id));
  const used = { read: 0, held: 0 };
  const scan = engine.scan.bind(engine);
  vi.spyOn(engine, "scan").mockImplementation(async (range, options) => {
    const rows = await scan(range, options);
    for (const { value } of rows) used.read += value.length;
    return rows;
  });
  const hold = (entries: readonly JournalEntry[]) => {
    used.held = Math.max(
      used.held,
      entries.reduce((sum, { body }) => sum + body.length, 0),
    );
    return entries;
  };
  const { journals } = store;
  const [select, view] = [journals.select.bind(journals), journals.view.bind(journals)];
  journals.select = (of, query) => hold(select(of, query));
  journals.view = (of) => ({ ...view(of), entries: hold(view(of).entries) });
  const inspected: InspectedPartition = {
    partitionId: PARTITION_ID,
    read: (query) => partition.read(query),
    readStored: (query) => store.readStored(query),
    tables: () => partition.tables(),
    attemptOf: () => undefined,
    appBound: {} as never,
  };
  return { partition, inspected, used };
}

type Opened = Awaited<ReturnType<typeof reopen>>;
type Reader = readonly [name: string, read: (opened: Opened) => Promise<unknown>, expected: object];

const page = ({ inspected }: Opened, from: number) =>
  viewJournal(inspected, { id, from, limit: 2, previewBytes: 4 }, CONTEXT);
const progress = ({ partition }: Opened, entryCount: number) =>
  partition.read((state) => {
    const known = { incarnation: 1, entryCount, mark: undefined };
    const found = readProgress(state, { invocationId: id, known }, undefined);
    return { count: found?.entries.length, hasMore: found?.hasMore };
  });

test.each<Reader>([
  [
    "the view of the invocation",
    ({ inspected }) => viewInvocation(inspected, id, CONTEXT),
    { journal_length: LENGTH, journal_bytes: null, waiting_for: [{ step_index: LENGTH - 1 }] },
  ],
  [
    "the search for stalls",
    ({ inspected }) =>
      readCallStatuses(
        inspected,
        { ids: [id], isBrief: false },
        { isHeld: () => false, pause: async () => {} },
      ),
    [{ wakesAtMs: 2_000_000 }],
  ],
  [
    "the search for deadlocks",
    ({ inspected }) => inspectWaitEdges(inspected, { ids: [id], offset: 0 }),
    [{ id, next: [] }],
  ],
])("%s reads the journal once, and not for later polls", async (_, read, expected) => {
  const opened = await reopen();

  expect(await read(opened)).toMatchObject(expected);
  expect(opened.used.held).toBeLessThan(1.1 * MIB);
  expect(opened.partition.store.journals.isLoaded(id)).toBe(false);

  opened.used.read = 0;
  expect(await read(opened)).toMatchObject(expected);
  expect(opened.used.read).toBe(0);
});

test.each<Reader>([
  [
    "a page whose first step ends last",
    (opened) => page(opened, 1),
    { next: 4, steps: { result: ["slow", "1..."], result_bytes: [4, STEP_BYTES] } },
  ],
  ["a search by name", ({ inspected }) => findSteps(inspected, { id, step: "none" }), []],
  [
    "the history of the state",
    ({ inspected }) =>
      viewStateHistory(inspected, { id, others: [], hasAllLater: true, previewBytes: 4 }, CONTEXT),
    { changes: [] },
  ],
])("%s holds one page of the journal at a time", async (_, read, expected) => {
  const opened = await reopen();

  expect(await read(opened)).toMatchObject(expected);
  expect(opened.used.held).toBeLessThan(1.1 * MIB);
});

test.each<Reader>([
  [
    "a page of steps",
    (opened) => page(opened, 600),
    { length: LENGTH, next: 604, steps: { index: [600, 602], result: ["300.", "301."] } },
  ],
  [
    "one payload",
    ({ inspected }) => readStepPayload(inspected, { id, index: 600, part: "result" }),
    new TextEncoder().encode("300".padEnd(STEP_BYTES, ".")),
  ],
  [
    "a search by index",
    ({ inspected }) => findSteps(inspected, { id, step: 600 }),
    [{ index: 600, isOpen: false }],
  ],
  ["a client that follows", (opened) => progress(opened, 600), { count: 28, hasMore: true }],
  ["a client that waits", (opened) => progress(opened, LENGTH), { count: 0, hasMore: false }],
  [
    "the check of an import",
    ({ partition }) =>
      partition.read((state) => readImportedRow(state, { kind: "entries", id, from: 4, count: 2 })),
    { entries: [{}, {}] },
  ],
  ["the span of a sleep", traceSleep, [{ name: "sleep" }]],
  [
    "the SQL index",
    indexSuspension,
    [AWAIT_KIND_BITS.step, AWAIT_KIND_BITS.step | AWAIT_KIND_BITS.timer],
  ],
])("%s reads only a part of the journal", async (_, read, expected) => {
  const opened = await reopen();

  expect(await read(opened)).toMatchObject(expected);
  expect(opened.used.read).toBeLessThan(JOURNAL_BYTES / 3);
});

test("a restart holds only the steps that it keeps, with their late results", async () => {
  const { partition, used } = await reopen();
  const restarted = local("again");
  await partition.apply({ kind: "resume-invocation", invocationId: id, ...KEEP_PIN });
  await partition.attempt(id, output(), END);

  await partition.apply({
    ...{ kind: "restart-invocation", invocationId: id, newInvocationId: restarted, from: 3 },
    ...{ retention: KEPT, deduplicationId: undefined, ...KEEP_PIN },
  });

  expect(used.held).toBeLessThan(2 * STEP_BYTES);
  expect(await partition.journal(restarted)).toEqual(["Input", "Run", "Run", "+Run", "+Run"]);
});

async function traceSleep({ partition }: Opened) {
  const span = Promise.withResolvers<object>();
  const sampler = { find: () => ({ startId: "0123456789abcdef", attributes: {} }) };
  const tracer = new LogRecordTracer({ sampler, record: span.resolve } as never);
  const type = NOTIFICATION_TYPES.sleep;
  const body = encodeCompletion(type, SLEEP, { kind: "void" });
  tracer.onEntry(id, LENGTH, { type, body, appendedAtMs: 2_000_000 });
  tracer.commit(partition.store, 2_000_000);
  return [await span.promise];
}

/** Returns the wait bits of the rows that the index gets for the suspended status. */
async function indexSuspension({ partition }: Opened) {
  const tables = await partition.tables();
  const encoder = new IndexRowEncoder({
    ...{ attempts: { attempts: () => [] }, onAdded: () => undefined },
    ...{ processor: () => partition, tables: () => tables },
  });
  const value = await partition.invocation(id);
  const key = Uint8Array.of(0, PARTITION_ID, 0, ...new Uint8Array(24));
  const bytes = value === undefined ? new Uint8Array() : encode(statusCodec, value);
  encoder.onWritten({ name: id, key, value, bytes, before: value, isNew: false });
  await encoder.addUnreadWaits(() => partition.flush());
  const bits: number[] = [];
  forEachRowChange(encoder.writer.take(), ({ awaits }) => bits.push(awaits));
  return bits;
}
