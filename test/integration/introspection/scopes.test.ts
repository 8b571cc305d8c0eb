// SQL for one scope reads no row of another, on the leader and on a node without a replica.
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { listObjects } from "#api/admin/views/object-list";
import type { Introspection } from "#api/introspection/index";
import { scopePartitionKey } from "#core/model/index";
import { type KeyRange, type ScanOptions, WriteBatch } from "#engine";
import { SlowEngine } from "#fixtures/partition-cluster";
import { putTenantObject } from "#fixtures/tenant-rows";
import type { InspectedPartition } from "#runtime/partition/index";
import { UNRESTRICTED_VISIBILITY } from "#security/permissions/view";
import { IndexedCluster } from "./indexed-cluster.ts";

const OTHERS = Array.from({ length: 40 }, (_, number) => `other-${number}`);
const THEIR_KEYS = new Set(OTHERS.map(scopePartitionKey));
const LARGE_OBJECTS = 1_100;
let rowsOfOthers = 0;

function count(key: Uint8Array): void {
  // The partition key follows the partition and the table.
  if (key.length > 11 && THEIR_KEYS.has(Buffer.from(key).readBigUInt64BE(3))) rowsOfOthers++;
}

class CountingEngine extends SlowEngine {
  override async scan(range: KeyRange, options?: ScanOptions) {
    const rows = await super.scan(range, options);
    for (const { key } of rows) count(key);
    return rows;
  }

  override async *iterate(range: KeyRange, options?: ScanOptions) {
    for await (const row of super.iterate(range, options)) {
      count(row.key);
      yield row;
    }
  }
}

let life: IndexedCluster;
let leading: Introspection;
let asking: Introspection;

beforeAll(async () => {
  const engine = new CountingEngine();
  life = await IndexedCluster.start([1], engine);
  const batch = new WriteBatch();
  const put = (scope: string | undefined, key: string, isBusy = true) =>
    putTenantObject(batch, { scope, key, partitionCount: 4, isBusy });
  for (const scope of ["alpha", "beta", ...OTHERS]) for (const key of ["1", "2"]) put(scope, key);
  // It has the partition key of the scope.
  put(undefined, "alpha");
  for (let key = 0; key < LARGE_OBJECTS; key++) put("large", `${key}`, false);
  await engine.write(batch);
  [leading, asking] = [life.open(1, true), life.open(3, true)];
});
beforeEach(() => {
  rowsOfOthers = 0;
});
afterAll(() => life.close());

async function ask(node: Introspection, sql: string, scopes?: readonly string[]) {
  const view = { ...UNRESTRICTED_VISIBILITY, limits: scopes && { scopes } };
  const pieces: Uint8Array[] = [];
  for await (const piece of (await node.query(sql, "json", { view })).chunks) pieces.push(piece);
  return (JSON.parse(Buffer.concat(pieces).toString()) as { rows: object[] }).rows;
}

const countIn = (table: string, where = "true") =>
  `SELECT scope, count(*) AS n FROM ${table} WHERE ${where} GROUP BY scope ORDER BY scope`;

/** With the rows that each of the small scopes has there. */
const TABLES = Object.entries({
  state: 2,
  sys_promise: 2,
  sys_inbox: 2,
  sys_keyed_service_status: 2,
  sys_locks: 2,
  sys_invocation: 4,
  sys_invocation_status: 4,
  sys_vqueue_meta: 2,
  sys_journal: 4,
  sys_journal_events: 2,
  sys_step: 4,
});

test.each(TABLES)("%s is read for the scopes of a condition or a token alone", async (table, n) => {
  const [alpha, beta] = ["alpha", "beta"].map((scope) => ({ scope, n }));
  for (const node of [leading, asking]) {
    expect([
      await ask(node, countIn(table, "scope = 'alpha'")),
      await ask(node, countIn(table, "scope IN ('beta', 'alpha', 'beta', 'no/such', '')")),
      await ask(node, countIn(table), ["alpha", "beta"]),
      await ask(node, countIn(table, "scope IN ('alpha', 'other-1')"), ["alpha"]),
    ]).toEqual([[alpha], [alpha, beta], [alpha, beta], [alpha]]);
  }
  expect(rowsOfOthers).toBe(0);
});

test("a key in a scope is that object alone", async () => {
  const sql = "SELECT scope FROM state WHERE service_name = 'Chat' AND service_key = '1' AND scope";
  expect(await ask(leading, `${sql} = 'alpha'`)).toEqual([{ scope: "alpha" }]);
  expect([await ask(leading, `${sql} = ''`), rowsOfOthers]).toEqual([[], 0]);
});

test("the list of a scope's objects reads no other", async () => {
  const { host } = life.cluster.node(1);
  const partitionId = host.partitionOfKey(scopePartitionKey("alpha"));
  const partition: InspectedPartition = {
    partitionId,
    read: async (question) => question({ objects: { lock: () => undefined } } as never),
    readStored: (question) => question({} as never),
    tables: async () => host.tables(partitionId),
    attemptOf: () => undefined,
    appBound: {} as never,
  };
  const moment = { queues: { read: async () => ({ length: 0 }) } } as never;
  const keysOf = async (change: object) => {
    const keys: string[] = [];
    const question = { service: "Chat", prefix: "", scope: null, limit: 1, ...change };
    let after: string | null = null;
    do {
      const page = await listObjects(partition, { ...question, after }, moment);
      keys.push(...page.objects.map(({ key }) => key));
      after = page.next;
    } while (after !== null);
    return keys;
  };

  expect(await keysOf({ scope: "alpha" })).toEqual(["1", "2"]);
  expect(await keysOf({ limits: { scopes: ["alpha"] } })).toEqual(["1", "2"]);
  expect(rowsOfOthers).toBe(0);
});

test.each(TABLES)("%s has the same rows when all of it is read", async (table, n) => {
  const rows = await ask(leading, countIn(table, "scope LIKE 'alph_'"));
  expect(rows).toEqual([{ scope: "alpha", n }]);
});

test("a pattern in the limits of a token reads all scopes", async () => {
  expect(await ask(leading, countIn("state"), ["al*"])).toEqual([{ scope: "alpha", n: 2 }]);
  expect(rowsOfOthers).toBeGreaterThan(0);
});

test("the index and the stores show a scope alike, and a large one whole", async () => {
  const all = (where: string) =>
    ask(leading, `SELECT * FROM sys_invocation WHERE ${where} ORDER BY id`);
  const indexed = await all("scope LIKE 'alph_'");
  expect(await all("scope = 'alpha'")).toEqual(indexed);
  const large = await ask(leading, countIn("sys_invocation", "scope = 'large'"));
  expect(large).toEqual([{ scope: "large", n: LARGE_OBJECTS }]);
});

test("in a join with invocations, a bare scope is still theirs", async () => {
  const join = "sys_invocation LEFT JOIN sys_journal_events USING (id)";
  expect(await ask(leading, countIn(join, "scope = 'alpha'"))).toEqual([{ scope: "alpha", n: 4 }]);
});
