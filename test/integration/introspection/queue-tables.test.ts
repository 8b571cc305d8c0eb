// Who waits for whom, as the queue tables tell it.
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import { queueIdOf } from "#core/model/index";
import type { InvocationRow } from "#runtime/partition/index";
import {
  FakeScanner,
  IDS,
  idOf,
  invocationRow,
  rowsOf,
  startIntrospection,
} from "./introspection-harness.ts";
import { snapshotOf } from "./schema-fixture.ts";

const scanner = new FakeScanner();
let introspection: Introspection;

/** An invocation that has not ended. */
function open(index: number, changes: Partial<InvocationRow>): InvocationRow {
  return invocationRow({
    id: idOf(index),
    incarnation: 10 + index,
    completionResult: undefined,
    completedAtMs: undefined,
    ...changes,
  });
}

function keyed(key: string): InvocationRow["target"] {
  const type = { serviceType: "virtual-object", handlerType: "exclusive" } as const;
  return { ...type, service: "Store", handler: "add", key, scope: undefined };
}

function scoped(scope: string): InvocationRow["target"] {
  return { ...invocationRow().target, scope };
}

const rules: { pausedQueues: readonly string[] } = { pausedQueues: [] };

beforeAll(() => {
  const rule = { description: undefined, disabled: false, version: 1, lastModifiedMs: 0 };
  introspection = startIntrospection(scanner, {
    schema: () => snapshotOf([]),
    rules: () => ({
      version: 1,
      ...rules,
      rules: [
        { ...rule, pattern: "lim/*", concurrency: 5 },
        { ...rule, pattern: "lim/k", concurrency: 1 },
      ],
    }),
  });
});

afterAll(() => introspection.close());

test("a key has a holder, and a queue behind it", async () => {
  scanner.invocationRows = [
    open(0, { status: "running", target: keyed("k") }),
    open(0, { id: idOf(0), status: "pending", waitsFor: "lock", target: keyed("k") }),
  ];
  const [holder, waiter] = scanner.invocationRows as [InvocationRow, InvocationRow];
  scanner.invocationRows = [holder, { ...waiter, incarnation: 20, runningAtMs: undefined }];

  const [queue] = await rowsOf(introspection, "SELECT * FROM sys_vqueue_meta");
  const query = (sql: string) =>
    rowsOf(introspection, sql.replace("$queue", String(queue?.["id"])));

  expect(queue).toMatchObject({ lock_name: "Store/k", num_running: 1, num_inbox: 1 });
  expect(await query("SELECT lock_name, acquired_by FROM sys_locks")).toEqual([
    { lock_name: "Store/k", acquired_by: IDS[0] },
  ]);
  expect(await query("SELECT stage, status FROM sys_vqueues WHERE id = '$queue'")).toEqual([
    { stage: "running", status: "started" },
    { stage: "inbox", status: "new" },
  ]);
  expect(await query("SELECT status, num_inbox, blocked_on_json FROM sys_scheduler")).toEqual([
    {
      status: "blocked",
      num_inbox: 1,
      blocked_on_json: '{"resource":"lock","scope":null,"lock_name":"Store/k"}',
    },
  ]);
});

test("the holder of a lock is found where the lock is, without reading all invocations", async () => {
  scanner.invocationRows = [
    open(0, { status: "running", target: keyed("a/b") }),
    open(1, { status: "running", target: keyed("other") }),
  ];
  const { service, key: serviceKey = "" } = keyed("a/b");
  scanner.lockRows = [{ partitionKey: 7n, service, serviceKey, invocationId: idOf(0) }];
  scanner.asked.length = 0;

  const rows = await rowsOf(
    introspection,
    "SELECT lock_name, acquired_by FROM sys_locks WHERE lock_name = 'Store/a/b'",
  );

  expect(rows).toEqual([{ lock_name: "Store/a/b", acquired_by: IDS[0] }]);
  expect(scanner.asked).toEqual([
    { table: "locks", filter: { service, serviceKey } },
    { table: "invocations", filter: { invocationId: IDS[0] } },
  ]);
});

test("a paused queue says so, and its scheduler has nothing to do", async () => {
  const waiter = { status: "pending", waitsFor: "limit", runningAtMs: undefined } as const;
  scanner.invocationRows = [open(0, waiter), open(1, { ...waiter, target: keyed("k") })];
  const [row] = scanner.invocationRows as [InvocationRow];
  rules.pausedQueues = [queueIdOf(row)];

  const queues = await rowsOf(
    introspection,
    "SELECT id, queue_is_paused, is_active, num_inbox FROM sys_vqueue_meta ORDER BY queue_is_paused",
  );
  const scheduled = await rowsOf(introspection, "SELECT id FROM sys_scheduler");
  rules.pausedQueues = [];

  const [active, paused] = queues;
  expect(active).toMatchObject({ queue_is_paused: false, is_active: true, num_inbox: 1 });
  expect(paused).toMatchObject({
    id: queueIdOf(row),
    ...{ queue_is_paused: true, is_active: false, num_inbox: 1 },
  });
  expect(scheduled).toEqual([{ id: active?.["id"] }]);
});

test("the most specific rule says how many of a limit key may run, and who waits", async () => {
  const limited = { target: scoped("lim"), limitKey: "k" };
  scanner.invocationRows = [
    open(0, { ...limited, status: "running" }),
    open(1, { ...limited, status: "pending", waitsFor: "limit", runningAtMs: undefined }),
    open(2, { target: scoped("other"), status: "running" }),
  ];

  const limits = await rowsOf(
    introspection,
    "SELECT scope, l1, usage, available, rule_pattern, num_waiters FROM sys_user_limits " +
      "ORDER BY scope, l1 NULLS FIRST",
  );
  const [blocked] = await rowsOf(introspection, "SELECT blocked_on_json FROM sys_scheduler");

  expect(limits).toEqual([
    { scope: "lim", usage: 1, num_waiters: 0 },
    { scope: "lim", l1: "k", usage: 1, available: 0, rule_pattern: "lim/k", num_waiters: 1 },
    { scope: "other", usage: 1, num_waiters: 0 },
  ]);
  expect(JSON.parse(String(blocked?.["blocked_on_json"]))).toMatchObject({
    blocked_level: "level1",
    blocked_rule: "lim/k",
  });
});

test("ids of queues and positions in the log find their rows without reading others", async () => {
  scanner.invocationRows = [open(0, { status: "running" })];
  scanner.asked.length = 0;
  const sql = `SELECT id, canonical_id FROM sys_invocation_status
    WHERE canonical_id IN ('${IDS[0]}_10', 'nothing')`;

  expect(await rowsOf(introspection, sql)).toEqual([{ id: IDS[0], canonical_id: `${IDS[0]}_10` }]);
  expect(scanner.asked).toEqual([{ table: "invocations", filter: { invocationId: IDS[0] } }]);
});
