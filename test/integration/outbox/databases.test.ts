// The reader against databases as companies have them: their ways to sign in, their encodings and
// calendars, and other users' transactions. Its rests pass at once, and are recorded.
import { readFileSync } from "node:fs";
import pg from "pg";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { systemScheduler } from "#async/timers";
import type { Scheduler } from "#base/clock";
import { systemClock } from "#cluster";
import { DatabaseClient } from "#connectors/postgres-outbox/database";
import { createOutboxSourceKind } from "#connectors/postgres-outbox/outbox-kind";
import {
  type DatabaseServerAddress,
  parseOutboxSettings,
} from "#connectors/postgres-outbox/outbox-settings";
import { createOutboxTableSql } from "#connectors/postgres-outbox/table-definition";
import type { StreamRecord } from "#connectors/subscriptions/source";
import { PASSWORD, Postgres } from "#fixtures/postgres";

const PATIENT = { timeout: 50_000, interval: 20 };
/** Users, each named after the method by which it signs in. */
const METHODS = ["scram-sha-256", "password", "trust"];
const network = { trustSystem: () => undefined, guard: () => ({}) };

const pem = (name: string) =>
  readFileSync(new URL(`../../fixtures/certificates/${name}`, import.meta.url), "utf8");

let postgres: Postgres;

beforeAll(async () => {
  postgres = await Postgres.start({ cert: pem("node.crt"), key: pem("node.key") });
  for (const user of METHODS) await postgres.query(`CREATE USER "${user}" PASSWORD '${PASSWORD}'`);
  const rules = METHODS.map((method) => `host all ${method} 127.0.0.1/32 ${method}\n`);
  postgres.write("data/pg_hba.conf", `${rules.join("")}host all app 127.0.0.1/32 trust\n`);
  await postgres.query("ALTER SYSTEM SET ssl_max_protocol_version = 'TLSv1.2'");
  await postgres.query("ALTER SYSTEM SET autovacuum = off");
  await postgres.crash();
  await postgres.run();
}, 300_000);

afterAll(() => postgres?.dispose());

async function ask(user: string, query: string, sql = "SELECT 'connected' AS answer") {
  const source = `postgres://${user}@127.0.0.1:${postgres.port}/postgres?${query}`;
  const settings = parseOutboxSettings({ source, options: { password: PASSWORD } });
  const database = new DatabaseClient(
    settings,
    settings.servers[0] as DatabaseServerAddress,
    network,
  );
  onTestFinished(() => database.close());
  return database.query<{ answer: string }>(sql).then(([row]) => row?.answer, String);
}

function startReader(source: string) {
  const [records, rests] = [[] as StreamRecord[], [] as number[]];
  const scheduler: Scheduler = Object.create(systemScheduler);
  scheduler.after = (delayMs, run) => {
    rests.push(delayMs);
    return systemScheduler.after(Math.min(delayMs, 100), run);
  };
  const problems: string[] = [];
  const stopping = new AbortController();
  const intake = {
    signal: stopping.signal,
    standing: async () => ({}),
    deliver: async (_stream: string, more: StreamRecord[]) => void records.push(...more),
    reportProblem: (_stream: string, problem?: string) => problem && problems.push(problem),
    skipped: () => undefined,
  };
  const kind = createOutboxSourceKind({
    network,
    scheduler,
    clock: systemClock,
    rowBytesMax: 1_000,
  });
  const reader = kind.start({ source, options: {} } as never, intake as never);
  onTestFinished(() => {
    stopping.abort();
    return reader.stop();
  });
  const payloads = () => records.map(({ payload }) => Buffer.from(payload).toString());
  return { reader, records, rests, problems, payloads };
}

test.each([
  ["scram-sha-256", "sslmode=require&channel_binding=require", "connected"],
  ["scram-sha-256", "channel_binding=require", "connected"],
  ["scram-sha-256", "sslmode=disable&channel_binding=require", "has no TLS"],
  ["scram-sha-256", "sslmode=disable&channel_binding=prefer", "connected"],
  ["password", "sslmode=require&channel_binding=require", "method password without binding"],
  ["password", "sslmode=require&channel_binding=prefer", "connected"],
  ["trust", "sslmode=prefer&channel_binding=require", "asks for no password"],
  ["scram-sha-256", "require_auth=scram-sha-256", "connected"],
  ["password", "require_auth=scram-sha-256", "require_auth does not allow"],
  ["password", "require_auth=!none", "connected"],
  ["trust", "require_auth=!none", "require_auth does not allow"],
  ["trust", "ssl_min_protocol_version=TLSv1.2", "connected"],
  ["trust", "ssl_min_protocol_version=TLSv1.3", "protocol version"],
])("a server with the method %s and a URL with %s: %s", async (user, query, outcome) => {
  expect(await ask(user, query)).toContain(outcome);
});

test("the server gets options and application_name", async () => {
  const sql = "SELECT current_setting('work_mem') || current_setting('application_name') AS answer";

  expect(await ask("app", "options=-c%20work_mem%3D7MB&application_name=x", sql)).toBe("7MBx");
});

test("options that an earlier release cannot read wait for the end of the upgrade", async () => {
  await postgres.query(`CREATE SCHEMA sales; ${createOutboxTableSql("sales.pasted")}`);
  const check = (query: string, format: number) =>
    createOutboxSourceKind({ network } as never).check(
      { id: "sub_1", sink: "", source: `${postgres.url("pasted")}&${query}`, options: {} },
      format,
    );

  await expect(check("schema=sales&connect_timeout=9", 4)).rejects.toThrow("finish-upgrade");
  expect(await check("schema=sales&pgbouncer=true", 4)).toMatchObject({
    source: expect.stringMatching(/table=sales\.pasted$/),
    notes: ["The parameter pgbouncer has no effect"],
  });
});

test("a delay is added as PostgreSQL adds it, and one out of range fails only its row", async () => {
  const cases = [
    ["2028-03-31 08:00+02", "1 month", "2028-04-30T06:00:00.000Z"],
    ["2028-02-29 08:00+01", "1 year", "2029-02-28T07:00:00.000Z"],
    // Summer time begins in between.
    ["2028-03-25 08:00+01", "1 day", "2028-03-26T06:00:00.000Z"],
    ["2028-03-25 08:00+01", "24 hours", "2028-03-26T07:00:00.000Z"],
    ["2028-01-01 08:00+01", "1 month -30 days", "2028-01-02T07:00:00.000Z"],
    ["2028-01-01 08:00+01", "-90000 years", "at once"],
    ["2028-01-01 08:00+01", "900000 years", undefined],
    ["2028-01-01 08:00+01", "-9000 years 4000000 days", undefined],
    ["infinity", "1 second", undefined],
    ["infinity", null, "at once"],
  ];
  await postgres.query(createOutboxTableSql("delays") ?? "");
  for (const [createdAt, delay] of cases) {
    const sql = "INSERT INTO delays (target, created_at, delay) VALUES ('A/b', $1, $2)";
    await postgres.query(sql, [createdAt, delay]);
  }

  const { records } = startReader(`${postgres.url("delays")}&options=-cTimeZone=Europe/Berlin`);

  await expect
    .poll(() => records.map(({ startMs: ms }) => (ms ? new Date(ms).toJSON() : "at once")), PATIENT)
    .toEqual(cases.flatMap(([, , due]) => due ?? []));
  expect(await postgres.query("SELECT FROM delays WHERE error LIKE '%a time%'")).toHaveLength(3);
});

test.each([
  ["SQL_ASCII", String.raw`\xfc`],
  ["WIN1252", String.raw`\x81`],
])("in %s, rows with the byte %s get an error, and the others go on", async (encoding, byte) => {
  const database = encoding.toLowerCase();
  await postgres.query(`CREATE DATABASE ${database} ENCODING '${encoding}' TEMPLATE template0`);
  const client = new pg.Client({ host: "127.0.0.1", port: postgres.port, user: "app", database });
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(`${createOutboxTableSql("bytes")}
    INSERT INTO bytes (target, key, payload) VALUES ('A/b', NULL, '1'),
      ('A/b', NULL, E'"${byte}"'), ('A/b', NULL, '"Tür"'), ('A/b', E'${byte}', '4'),
      (E'A/${byte}', NULL, '5'), ('A/b', NULL, '6')`);

  const { payloads } = startReader(postgres.url("bytes").replace("/postgres?", `/${database}?`));

  await expect.poll(payloads, PATIENT).toEqual(["1", '"Tür"', "6"]);
  const error = expect.stringMatching(`cannot be read as UTF-8: .*0${byte.slice(1)}`);
  const { rows } = await client.query("SELECT id, error FROM bytes WHERE error > '' ORDER BY id");
  expect(rows).toEqual(["2", "4", "5"].map((id) => ({ id, error })));
});

test("a bad row that a trigger keeps from being marked is a problem, and no endless loop", async () => {
  await postgres.query("CREATE DATABASE guarded ENCODING 'SQL_ASCII' TEMPLATE template0");
  const place = { host: "127.0.0.1", port: postgres.port, user: "app", database: "guarded" };
  const client = new pg.Client(place);
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(`${createOutboxTableSql("bytes")}
    CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
    CREATE TRIGGER keep BEFORE UPDATE OF error ON bytes FOR EACH ROW EXECUTE FUNCTION keep();
    INSERT INTO bytes (target, key) VALUES ('A/b', E'\\xfc')`);

  const { problems } = startReader(postgres.url("bytes").replace("/postgres?", "/guarded?"));

  await expect.poll(() => problems.join(), PATIENT).toContain("Check its triggers");
});

test("while an old transaction keeps deleted rows, the reader looks less often and says why", async () => {
  await postgres.query(createOutboxTableSql("kept") ?? "");
  const report = await postgres.connect();
  onTestFinished(() => report.release());
  await report.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
  // Four of these rows fill a page.
  await postgres.query(`INSERT INTO kept (target)
    SELECT repeat('x', 1800) FROM generate_series(1, 4800); DELETE FROM kept`);

  const { reader, rests, payloads } = startReader(postgres.url("kept"));

  const reason = () => reader.streams()[0]?.slowedBy;
  await expect.poll(reason, PATIENT).toMatch(/every 0\.6 s.*older transaction/);
  await expect.poll(() => rests, PATIENT).toContain(600);
  expect(rests).not.toContain(100);
  await postgres.query("INSERT INTO kept (target, payload) VALUES ('A/b', '1')");
  await expect.poll(payloads, PATIENT).toEqual(["1"]);
  await report.query("COMMIT");
  // A session finds out that nobody needs the rows only after another write.
  await postgres.query("SELECT txid_current()");
  await expect.poll(() => rests, PATIENT).toContain(100);
  expect(reason()).toBeUndefined();
});
