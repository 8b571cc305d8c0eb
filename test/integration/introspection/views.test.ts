// What SQL and lists show to clients that may not see everything.
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { TABLES } from "#api/introspection/catalogue";
import type { Introspection } from "#api/introspection/index";
import type { InvocationList } from "#core/api-types/lists";
import type { TokenRestrictions } from "#security/permissions/token-restrictions";
import { isWithinRestrictions } from "#security/permissions/token-restrictions";
import { type ClientVisibility, UNRESTRICTED_VISIBILITY } from "#security/permissions/view";
import { IndexedCluster } from "./indexed-cluster.ts";
import { FakeScanner, idOf, invocationRow, startIntrospection } from "./introspection-harness.ts";

type Rows = readonly Readonly<Record<string, unknown>>[];

async function rowsOf(
  introspection: Introspection,
  sql: string,
  view?: ClientVisibility,
): Promise<Rows> {
  const { chunks } = await introspection.query(sql, "json", {
    view: view ?? UNRESTRICTED_VISIBILITY,
  });
  let text = "";
  for await (const chunk of chunks) text += Buffer.from(chunk).toString();
  return (JSON.parse(text) as { readonly rows: Rows }).rows;
}

const SECRET = "open sesame";
const partitionKey = 1n;
const owner = { partitionKey, service: "Shop", serviceKey: "ada", scope: undefined };

describe("without payloads", () => {
  let introspection: Introspection;
  const view: ClientVisibility = { seesPayloads: false, seesAudit: false, limits: undefined };

  beforeAll(() => {
    const scanner = new FakeScanner();
    const value = Buffer.from(SECRET);
    scanner.invocationRows = [invocationRow()];
    scanner.stateRows = [{ ...owner, key: SECRET, value }];
    scanner.promiseRows = [{ ...owner, key: "approval", result: { kind: "success", value } }];
    // An output command with the value in it.
    const body = Buffer.concat([Buffer.from([0x72, value.length + 2, 0x0a, value.length]), value]);
    const journal = { invocationId: idOf(0), type: 0x0401, body, appendedAtMs: 0 };
    scanner.journalRows = [0, 1].map((index) => ({ ...journal, index }));
    introspection = startIntrospection(scanner);
  });

  afterAll(() => introspection.close());

  test.each([
    "SELECT * FROM state",
    "SELECT * FROM state WHERE service_name = 'Shop' AND service_key = 'ada'",
    "SELECT s.value_utf8 AS x, upper(value_utf8), s.key FROM state AS s",
    "SELECT value_utf8, 1 AS x FROM public.state ORDER BY value_utf8 LIMIT 1",
    "SELECT max(value_utf8), array_agg(key) FROM state",
    "WITH s AS (SELECT * FROM state) SELECT * FROM s UNION ALL SELECT * FROM state",
    "SELECT (SELECT max(key) FROM state) AS x FROM sys_invocation",
    "SELECT CAST(value_utf8 AS INT) FROM state",
    "SELECT * FROM state JOIN sys_promise USING (key)",
    "SELECT * FROM state AS t(a, b, c, d, e, f, g, h, i)",
    "SELECT * FROM sys_promise",
    "SELECT * FROM sys_promise WHERE service_name = 'Shop' AND service_key = 'ada'",
    "SELECT * FROM sys_journal",
    `SELECT * FROM sys_journal WHERE id = '${idOf(0)}'`,
    `SELECT index, raw, entry_json, entry_lite_json FROM sys_journal WHERE id = '${idOf(0)}' ORDER BY index`,
    "EXPLAIN SELECT * FROM state WHERE value_utf8 > 'a'",
  ])("%s shows none", async (sql) => {
    const shown = JSON.stringify(await rowsOf(introspection, sql, view));
    expect(shown).not.toContain(SECRET);
    expect(shown).not.toContain(Buffer.from(SECRET).toString("hex"));
    expect(shown).not.toContain([...Buffer.from(SECRET)].join(","));
  });

  test.each([
    `SELECT 1 AS x FROM state WHERE value_utf8 = '${SECRET}'`,
    `SELECT 1 AS x FROM state WHERE key LIKE 'open%'`,
    `SELECT 1 AS x FROM state WHERE service_name = 'Shop' AND service_key = 'ada' AND key = '${SECRET}'`,
    "SELECT 1 AS x FROM state HAVING count(value) > 0",
  ])("%s tells nothing of them", async (sql) => {
    expect(await rowsOf(introspection, sql)).toHaveLength(1);
    expect(await rowsOf(introspection, sql, view)).toEqual([]);
  });

  test.each([
    // What the command of Restate asks for `kv get`: it breaks off over names that are null.
    "select key, value from state where service_name = 'Shop' and service_key = 'ada'",
    "SELECT raw FROM sys_journal",
  ])("%s is refused, since nothing would be left", async (sql) => {
    await expect(rowsOf(introspection, sql, view)).rejects.toThrow("the role operator or admin");
  });

  test.each(["SELECT * FROM sys_audit", 'SELECT 1 FROM public."sys_audit"'])(
    "%s is for admins",
    async (sql) => {
      await expect(rowsOf(introspection, sql, view)).rejects.toThrow("needs the role admin");
    },
  );

  test("all else is there", async () => {
    const sql = "SELECT service_name, service_key, value_length FROM state";
    expect(await rowsOf(introspection, sql, view)).toEqual(await rowsOf(introspection, sql));
  });

  test("columns of bytes are payloads", () => {
    for (const { columns, payloads = [] } of TABLES.values()) {
      const bytes = columns.filter(({ type }) => type === "bytes").map(({ name }) => name);
      expect(payloads).toEqual(expect.arrayContaining(bytes));
      expect(columns.map(({ name }) => name)).toEqual(expect.arrayContaining([...payloads]));
    }
  });
});

describe.each([true, false])("within limits, with a mirror: %s", (hasSqlIndex) => {
  let life: IndexedCluster;
  let introspection: Introspection;

  beforeAll(async () => {
    life = await IndexedCluster.start();
    introspection = life.open(1, hasSqlIndex);
  });

  afterAll(() => life.close());

  const viewOf = (limits: TokenRestrictions): ClientVisibility => ({
    ...UNRESTRICTED_VISIBILITY,
    limits,
  });

  async function limitsOf(): Promise<readonly TokenRestrictions[]> {
    const sql =
      "SELECT target_service_name AS s, target_service_key AS k, scope FROM sys_invocation";
    const [one, other] = [...new Set((await rowsOf(introspection, sql)).map(({ s }) => String(s)))];
    return [
      { services: [one ?? ""] },
      { services: [`${other?.slice(0, 2)}*`] },
      { scopes: [""] },
      { keys: ["*1*", "k*"] },
      { services: ["no_"], keys: ["*"] },
      { services: [] },
    ];
  }

  test("invocations are those that fit", async () => {
    const sql = "SELECT id, target_service_name AS service, target_service_key AS key, scope FROM ";
    for (const limits of await limitsOf()) {
      for (const table of ["sys_invocation", "sys_invocation_status"]) {
        const all = await rowsOf(introspection, sql + table);
        const fitting = all.filter(({ service, key, scope }) => {
          const textOf = (value: unknown) => (value ?? undefined) && String(value);
          return isWithinRestrictions(limits, {
            service: String(service),
            key: textOf(key),
            scope: textOf(scope),
          });
        });
        const shown = await rowsOf(introspection, sql + table, viewOf(limits));
        const idsIn = (rows: Rows) => rows.map(({ id }) => id).sort();
        expect(idsIn(shown)).toEqual(idsIn(fitting));
      }
    }
  });

  test("others are not found by their id, nor counted, nor in queues", async () => {
    const [limits = {}] = await limitsOf();
    const [service = ""] = limits.services ?? [];
    const others = `SELECT id FROM sys_invocation WHERE target_service_name <> '${service}'`;
    const [{ id } = {}] = await rowsOf(introspection, others);
    const seen = async (sql: string) => rowsOf(introspection, sql, viewOf(limits));
    for (const table of ["sys_invocation", "sys_journal", "sys_journal_events"]) {
      expect(await seen(`SELECT * FROM ${table} WHERE id = '${id}'`)).toEqual([]);
    }
    expect(await seen(`SELECT * FROM sys_vqueues WHERE entry_id = '${id}'`)).toEqual([]);
    const own = await seen("SELECT count(*) AS c FROM sys_invocation");
    expect(await seen("SELECT count(*) AS c FROM sys_vqueues")).toEqual(own);
    const services = await seen("SELECT DISTINCT service_name AS s FROM sys_vqueue_meta");
    expect(services).toEqual([{ s: service }]);
  });

  test("errors tell nothing of others", async () => {
    // Of all rows, only those of plain services have no key that is no number.
    const sql =
      "SELECT count(*) AS c FROM sys_invocation WHERE CAST(target_service_key AS INT) = 1";
    await expect(rowsOf(introspection, sql)).rejects.toThrow();
    const plain = "SELECT any_value(target_service_name) AS service FROM sys_invocation ";
    const [{ service } = {}] = await rowsOf(
      introspection,
      `${plain} WHERE target_service_key IS NULL`,
    );
    const view = viewOf({ services: [String(service)] });
    expect(await rowsOf(introspection, sql, view)).toEqual([{ c: 0 }]);

    const plan = rowsOf(introspection, `EXPLAIN ${sql}`, view);
    await expect(plan).rejects.toThrow("EXPLAIN needs a token without limits");
  });

  // Only the mirror answers lists and counts, so the other variant has no such test.
  if (!hasSqlIndex) return;

  test("lists and counts have no others", async () => {
    const ask = async (limits?: TokenRestrictions) => {
      const question = {
        kind: "list",
        terms: [],
        sort: "newest",
        after: undefined,
        limit: 500,
      } as const;
      const answer = await introspection.ask(question, {
        view: { ...UNRESTRICTED_VISIBILITY, limits },
      });
      return JSON.parse(Buffer.from(answer).toString()) as InvocationList;
    };
    while ((await ask()).indexing !== null);
    const [limits = {}] = await limitsOf();
    const all = await ask();
    const own = await ask(limits);
    const fitting = all.invocations.filter(({ service }) => service === limits.services?.[0]);
    expect(own.invocations.map(({ id }) => id)).toEqual(fitting.map(({ id }) => id));
    expect(own.total).toBe(fitting.length);
    expect(own.total).toBeLessThan(all.total);
    expect((await ask()).total).toBe(all.total);
  });
});
