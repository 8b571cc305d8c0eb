// An outbox as its users meet it: a real PostgreSQL, a node, and the official SDK.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { createOutboxTableSql } from "#connectors/postgres-outbox/table-definition";
import { NodeProcess } from "#fixtures/node-process";
import { OtlpCollector } from "#fixtures/otlp-collector";
import { printTree } from "#fixtures/otlp-spans";
import { PASSWORD, Postgres } from "#fixtures/postgres";
import { outputOf } from "#fixtures/run-built";
import { Receiver } from "#fixtures/webhooks";
import { askAdmin, startShop, tallyOf } from "../../fixtures/outbox-shop.ts";
import { readCodeBlocks } from "../../product/examples/code-blocks.ts";
import { readAll } from "../change-feed/feed-clients.ts";
import { filesWith, queryNode } from "../encryption/encrypted.ts";

const PATIENT = { timeout: 50_000, interval: 50 };
const ROW_BYTES_MAX = 2_000_000;

function certificate(name: string): string {
  return readFileSync(new URL(`../../fixtures/certificates/${name}`, import.meta.url), "utf8");
}

let postgres: Postgres;
let collector: OtlpCollector;
let shop: Awaited<ReturnType<typeof startShop>>;
let node: NodeProcess;
let tableCount = 0;
let table: string;

beforeAll(async () => {
  shop = await startShop();
  collector = await OtlpCollector.start("http");
  postgres = await Postgres.start({ cert: certificate("node.crt"), key: certificate("node.key") });
  const keyFile = postgres.write("master.key", randomBytes(32).toString("base64"));
  const settings = {
    ENCRYPTION__MASTER_KEY_FILE: keyFile,
    TRACING_ENDPOINT: `otlp+http://127.0.0.1:${collector.port}`,
    STET_TRACING_SAMPLE_RATIO: "0",
    INGRESS__REQUEST_SIZE_LIMIT: `${ROW_BYTES_MAX}`,
  };
  // The password of the node's environment must not stand in for that of a subscription.
  node = await NodeProcess.start({
    settings,
    wrap: (command) => ["env", `PGPASSWORD=${PASSWORD}`, ...command],
  });
  expect((await admin("POST", "/deployments", { uri: shop.uri })).status).toBe(201);
}, 300_000);

afterAll(async () => {
  await node?.dispose();
  await postgres?.dispose();
  shop?.close();
  collector?.close();
});

beforeEach(async () => {
  table = `outbox_${++tableCount}`;
  await postgres.query(createOutboxTableSql(table) ?? "");
  shop.seen.clear();
});

afterEach(async () => {
  const { subscriptions } = (await admin("GET", "/subscriptions")).json;
  for (const { id } of subscriptions) await admin("DELETE", `/subscriptions/${id}`);
});

function admin(method: string, path: string, body?: unknown) {
  return askAdmin(node, method, path, body);
}

async function subscribe(change: object = {}): Promise<string> {
  const created = await admin("POST", "/subscriptions", { source: postgres.url(table), ...change });
  expect(created.status, created.text).toBe(201);
  return created.json.id;
}

async function statusOf(id: string) {
  return (await admin("GET", `/stet/subscriptions/${id}`)).json;
}

function insertion(row: Readonly<Record<string, unknown>>): [string, unknown[]] {
  const places = Object.keys(row).map((_, index) => `$${index + 1}`);
  return [`INSERT INTO ${table} (${Object.keys(row)}) VALUES (${places})`, Object.values(row)];
}

async function insert(...rows: readonly Readonly<Record<string, unknown>>[]): Promise<void> {
  for (const row of rows) await postgres.query(...insertion(row));
}

function mail(text: string, change: object = {}) {
  return { target: "Mailer/send", payload: JSON.stringify(text), ...change };
}

function count(key: string, from: number, to: number, server = postgres): Promise<unknown> {
  const sql = `INSERT INTO ${table} (target, key, payload)
    SELECT 'Counter/add', $1, to_json(n) FROM generate_series($2::int, $3) AS n`;
  return server.query(sql, [key, from, to]);
}

async function whenEmpty(): Promise<void> {
  const waiting = () => postgres.query(`SELECT id FROM ${table} WHERE error IS NULL LIMIT 1`);
  await expect.poll(waiting, PATIENT).toEqual([]);
}

function payloads(): string[] {
  return [...shop.seen.values()].map(({ payload }) => String(payload)).sort();
}

function callsOf(id: string, columns = "id") {
  const sql = `SELECT ${columns} FROM sys_invocation WHERE invoked_by_subscription_id = '${id}'`;
  return queryNode(node, sql);
}

async function stet(...words: readonly string[]): Promise<string> {
  const command = ["subscriptions", ...words, "--admin", node.admin];
  return await outputOf(command);
}

test("a committed row becomes a call with its headers and trace, and stays encrypted", async () => {
  const id = await subscribe();
  const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;

  await insert(mail("Grüße, confidentially", { headers: { "X-Team": "sales", traceparent } }));

  await expect.poll(payloads, PATIENT).toEqual(['"Grüße, confidentially"']);
  expect([...shop.seen.values()][0]?.headers).toMatchObject({ "x-team": "sales" });
  expect(await callsOf(id, "invoked_by, trace_id")).toEqual([
    { invoked_by: "subscription", trace_id: "a".repeat(32) },
  ]);
  const spans = () => printTree(collector.spans, "b".repeat(16)).join();
  await expect.poll(spans, PATIENT).toMatch(/^ingress .*invocation-attempt .*invocation-end /);
  await whenEmpty();
  expect(filesWith(node.folder, "confidentially")).toEqual([]);
  expect(filesWith(node.folder, PASSWORD)).toEqual([]);
  expect(await (await fetch(`${node.node}/metrics`)).text()).toMatch(
    new RegExp(`^stet_subscription_records_total\\{.*"${id}".*outcome="called".*\\} 1$`, "m"),
  );
});

test("a row counts when its transaction commits, however late, and never if it is rolled back", async () => {
  await subscribe();
  const [slow, undone] = [await postgres.connect(), await postgres.connect()];
  for (const [client, text] of [
    [slow, "slow"],
    [undone, "undone"],
  ] as const) {
    await client.query("BEGIN");
    await client.query(...insertion(mail(text)));
  }
  await insert(mail("quick"));
  await expect.poll(payloads, PATIENT).toEqual(['"quick"']);

  await undone.query("ROLLBACK");
  await slow.query("COMMIT");

  for (const client of [slow, undone]) client.release();
  await whenEmpty();
  await expect.poll(payloads, PATIENT).toEqual(['"quick"', '"slow"']);
});

test("delays, idempotency keys and workflows mean what they mean for any call", async () => {
  const id = await subscribe();
  const [once, order] = [{ idempotency_key: "once" }, { target: "Order/run", key: "7" }];

  await insert(
    mail("first", once),
    mail("second", once),
    order,
    order,
    mail("later", { delay: "1 day" }),
  );

  await whenEmpty();
  const statuses = async () => (await callsOf(id, "status")).map(({ status }) => status).sort();
  await expect.poll(statuses, PATIENT).toEqual(["completed", "completed", "scheduled"]);
  expect(payloads()).toEqual(["", '"first"']);
});

test("bad rows stay with their reason, hold up nothing, and count once they are corrected", async () => {
  const bad = [
    [mail("a", { target: "Mailer/sned" }), "HANDLER_NOT_FOUND"],
    [mail("b", { target: "Nobody/send" }), "SERVICE_NOT_FOUND"],
    [mail("c", { target: "Mailer" }), "must have the form Service/handler"],
    [mail("d", { target: "Vault/open" }), "SERVICE_NOT_PUBLIC"],
    [mail("e", { target: "Counter/add" }), "has one instance per key"],
    [mail("f", { key: "k" }), "is a service without keys"],
    [mail("g", { headers: '{"n":1}' }), "headers must be"],
    [mail("h", { delay: "100000000 years" }), "must give a time"],
    [mail("i", { limit_key: "a" }), "scope"],
    [mail("k", { headers: JSON.stringify({ ...Array(10_001).fill("v") }) }), "HEADERS_TOO_LARGE"],
    [mail("j".repeat(ROW_BYTES_MAX)), "PAYLOAD_TOO_LARGE"],
  ] as const;
  await insert(mail("before"), ...bad.map(([row]) => row), mail("after"));

  const id = await subscribe();

  await expect.poll(payloads, PATIENT).toEqual(['"after"', '"before"']);
  await whenEmpty();
  expect(await postgres.query(`SELECT error FROM ${table} ORDER BY id`)).toEqual(
    bad.map(([, reason]) => ({ error: expect.stringContaining(reason) })),
  );
  await expect
    .poll(() => statusOf(id), PATIENT)
    .toMatchObject({ state: "running", lag: 0, refused: bad.length });
  const metrics = async () => (await fetch(`${node.node}/metrics`)).text();
  await expect.poll(metrics, PATIENT).toMatch(/stet_condition\{.*RECORDS_REFUSED.*\} 1/);
  expect(await metrics()).toMatch(new RegExp(`records_total\\{.*${id}.*"called".*\\} 2`));
  await postgres.query(`UPDATE ${table} SET target = 'Mailer/send', error = NULL WHERE id = 2`);
  await expect.poll(payloads, PATIENT).toEqual(['"a"', '"after"', '"before"']);
});

test("a bad row is set aside durably, also where commits are not by default", async () => {
  await postgres.query(`ALTER TABLE ${table} ADD mode text;
    CREATE FUNCTION note_mode() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN NEW.mode = current_setting('synchronous_commit'); RETURN NEW; END $$;
    CREATE TRIGGER note BEFORE UPDATE OF error ON ${table}
      FOR EACH ROW EXECUTE FUNCTION note_mode();
    ALTER ROLE ALL SET synchronous_commit = off`);
  onTestFinished(async () => void (await postgres.query("ALTER ROLE ALL RESET ALL")));
  await subscribe();

  await insert({ target: "Unknown/send" });

  const modes = () => postgres.query(`SELECT mode FROM ${table} WHERE error IS NOT NULL`);
  await expect.poll(modes, PATIENT).toEqual([{ mode: "on" }]);
});

test("the statements of the manual fit the table", async () => {
  await postgres.query("CREATE TABLE orders (id text, total int)");

  for (const { language, text } of readCodeBlocks()) {
    if (language === "pgsql") await postgres.query(text.replaceAll("stet_outbox", table));
  }

  expect(await postgres.query(`SELECT key FROM ${table}`)).toEqual([{ key: "o-17" }]);
});

test("a sink limits what rows may call, and may be private; payloads may be bytes", async () => {
  await postgres.query(`ALTER TABLE ${table} ALTER payload TYPE bytea USING NULL`);
  const payload = randomBytes(ROW_BYTES_MAX - 100);
  await insert({ target: "Mailer/send" }, ...Array(10).fill({ target: "Vault/open", payload }));

  await subscribe({ sink: "service://Vault/*" });

  await expect.poll(() => shop.seen.size, PATIENT).toBe(10);
  expect([...shop.seen.values()].filter((call) => !call.payload.equals(payload))).toEqual([]);
  await whenEmpty();
  expect(await postgres.query(`SELECT error FROM ${table}`)).toEqual([
    { error: expect.stringContaining("may only call Vault/*") },
  ]);
});

test("rows that could not be deleted are not called again, even when their calls are purged", async () => {
  await postgres.query(`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN RAISE 'not now'; END $$;
    CREATE TRIGGER keep BEFORE DELETE ON ${table} EXECUTE FUNCTION refuse()`);
  await count("kept", 1, 3);
  const id = await subscribe();
  await expect
    .poll(() => statusOf(id), PATIENT)
    .toMatchObject({ state: "stuck", troubles: [{ message: "PostgreSQL: not now" }] });
  expect(await tallyOf(node, "kept")).toEqual({ count: 3, disorder: 0 });
  for (const call of await callsOf(id)) await admin("PATCH", `/invocations/${call["id"]}/purge`);
  await expect.poll(() => callsOf(id), PATIENT).toEqual([]);

  await node.end("SIGKILL");
  node.spawn();
  await node.whenReady();
  await postgres.query(`DROP TRIGGER keep ON ${table}`);

  await whenEmpty();
  expect(await tallyOf(node, "kept")).toEqual({ count: 3, disorder: 0 });
});

test("after a restore of the database, old rows are not called again and new ones are", async () => {
  await count("restored", 1, 5);
  const restore = await postgres.backUp();
  // Offsets far ahead of the clock, as after a failover to a server whose clock is behind.
  await postgres.query(`SELECT setval('${table}_offsets', 8e15::bigint)`);
  await subscribe();
  await count("restored", 6, 10);
  await whenEmpty();
  await node.end();

  await restore();
  await count("restored", 11, 15);
  node.spawn();
  await node.whenReady();

  await whenEmpty();
  expect(await tallyOf(node, "restored")).toEqual({ count: 15, disorder: 0 });
});

test("across a kill and a stop, each row gives one call, one event and one change", async () => {
  const rows = 60;
  const receiver = new Receiver();
  await receiver.listen();
  onTestFinished(() => receiver.close());
  await admin("PUT", "/stet/events/destinations/ends", { url: receiver.urlOf("ends") });
  const rule = { service: "Counter", handler: "add", destination: "ends" };
  expect((await admin("PUT", "/stet/events/rules/ends", rule)).status).toBeLessThan(300);
  await admin("PATCH", "/stet/change-feed", { services: ["Counter"] });
  await subscribe();
  const eventIds = () => new Set(receiver.at("ends").map(({ headers }) => headers["webhook-id"]));

  for (const [index, signal] of (["SIGKILL", "SIGTERM"] as const).entries()) {
    const stream = await fetch(`${node.admin}/stet/change-feed/events`);
    void stream.text().catch(() => undefined);
    await count("all", index * rows + 1, (index + 1) * rows);
    await expect
      .poll(() => eventIds().size, { ...PATIENT, interval: 1 })
      .toBeGreaterThan(index * rows);
    await node.end(signal);
    expect(node.exitCode).toBe(signal === "SIGTERM" ? 0 : undefined);
    node.spawn();
    await node.whenReady();
  }

  await expect.poll(() => eventIds().size, PATIENT).toBeGreaterThanOrEqual(2 * rows);
  const { changes } = await readAll(node);
  const ended = changes.filter(({ type }) => type === "completed") as { invocation_id?: string }[];
  const announced = receiver.at("ends").map(({ body }) => JSON.parse(body).data.invocation_id);
  expect(await tallyOf(node, "all")).toEqual({ count: 2 * rows, disorder: 0 });
  expect(eventIds().size).toBe(2 * rows);
  expect([...new Set(announced)]).toEqual(ended.map((each) => each.invocation_id));
  expect((await admin("DELETE", "/stet/events/rules/ends")).status).toBeLessThan(300);
  await admin("DELETE", "/stet/change-feed");
});

test("the commands create, pause, describe, change, resume and delete an outbox", async () => {
  table = "shop.outbox";
  await postgres.query(`CREATE SCHEMA shop; ${await stet("outbox-sql", "--table", table)}`);
  const source = `postgres://app@127.0.0.1:${postgres.port}/postgres?table=${table}`;
  const file = postgres.write("secrets.properties", `password=${PASSWORD}\n`);
  const { id } = JSON.parse(await stet("create", source, "-f", file, "--json"));
  await stet("pause", id);
  await count("paused", 1, 4);

  expect(await stet("list")).toMatch(new RegExp(`${id} +\\S+shop.outbox +\\S+ +paused +4 +0`));
  await stet("change", id, "poll.interval.ms=20", "--yes");
  expect(await stet("describe", id)).toMatch(/password +\*\*\*.*poll.interval.ms +20/s);
  await expect(stet("seek", id, "earliest", "--yes")).rejects.toThrow(
    "keeps no records to seek in",
  );
  await stet("resume", id);
  await whenEmpty();
  expect(await tallyOf(node, "paused")).toEqual({ count: 4, disorder: 0 });
  const scrape = async () => (await fetch(`${node.node}/metrics`)).text();
  expect(await scrape()).toMatch(new RegExp(`^stet_subscription_records_total.*"${id}"`, "m"));
  await stet("delete", id, "--yes");
  await expect.poll(scrape).not.toContain(id);
  await expect(stet("describe", id)).rejects.toThrow(`subscription '${id}' does not exist`);
});

test("the routes answer as those of Restate, and show no password", async () => {
  const id = "sub_11XHoawrCiWtv8kzhEyGtsR";
  const source = `postgres://app@127.0.0.1:${postgres.port}/postgres?table=${table}`;
  const body = {
    id,
    source,
    sink: "service://*/*",
    options: { password: "***", sslmode: "disable" },
  };
  const wanted = { id, source: postgres.url(table) };

  const created = await admin("POST", "/subscriptions", wanted);

  expect(created).toMatchObject({ status: 201, location: `subscriptions/${id}`, json: body });
  const found = await admin("GET", `/subscriptions?source=${encodeURIComponent(source)}`);
  expect(found.json).toEqual({ subscriptions: [body] });
  expect((await admin("GET", "/subscriptions?sink=other")).json).toEqual({ subscriptions: [] });
  expect(await admin("POST", "/subscriptions", wanted)).toMatchObject({
    status: 409,
    json: { restate_code: "META0009", message: expect.stringContaining(`${id} already exists`) },
  });
  expect((await admin("POST", "/subscriptions", { ...wanted, id: null })).text).toContain(
    "already reads",
  );
  expect((await admin("POST", "/subscriptions", { ...wanted, id: "sub" })).status).toBe(422);
  expect((await admin("DELETE", `/subscriptions/${id}`)).status).toBe(202);
  expect((await admin("DELETE", `/subscriptions/${id}`)).status).toBe(404);
});

test("thousands of bad rows are set aside together, and the rows between them keep their order", async () => {
  await postgres.query(`INSERT INTO ${table} (target, key, payload)
    SELECT CASE WHEN n % 10 = 0 THEN 'Counter/add' ELSE 'Typo/add' || n END,
      'between', to_json(n / 10)
    FROM generate_series(1, 3000) AS n`);

  await subscribe();
  await whenEmpty();

  expect(await tallyOf(node, "between")).toEqual({ count: 300, disorder: 0 });
  // Each transaction that has written a row leaves its own xmin.
  const refused = await postgres.query(`SELECT count(*)::int AS rows,
    count(DISTINCT xmin::text)::int AS writes FROM ${table} WHERE error LIKE 'SERVICE_NOT_FOUND%'`);
  expect(refused).toEqual([{ rows: 2_700, writes: 2 }]);
});

test("of two changes of options at a time, none is accepted and then lost", async () => {
  const path = `/stet/subscriptions/${await subscribe()}`;
  const changes = [{ "poll.interval.ms": "50" }, { sslmode: "require" }];

  const answers = await Promise.all(changes.map((options) => admin("PATCH", path, { options })));

  const accepted = changes.filter((_, index) => answers[index]?.status !== 409);
  expect(accepted).not.toEqual([]);
  expect((await admin("GET", path)).json.options).toMatchObject(Object.assign({}, ...accepted));
});

test("a plus sign in a parameter of the URL stays one, as in psql", async () => {
  await postgres.query("CREATE USER plus SUPERUSER PASSWORD 'a+b c'");
  const source = `postgres://plus@127.0.0.1:${postgres.port}/postgres?table=${table}&password=a+b%20c`;

  expect((await admin("POST", "/subscriptions", { source })).status).toBe(201);
});

test("a subscription that cannot work is refused with the reason, and without its password", async () => {
  await postgres.query(`CREATE USER reader PASSWORD 'w#rd'; GRANT SELECT ON ${table} TO reader;
    ${createOutboxTableSql("old")} ALTER TABLE old DROP headers`);
  const source = postgres.url(table);
  const bare = source.replace(/:[^:]*@/, "@");
  const refusals = [
    [{ source: source.replace("postgres:", "mysql:") }, "must begin with one of"],
    [{ source: bare.replace("app", `app:${PASSWORD}`) }, "percent-encoded"],
    [{ source: bare }, "password"],
    [{ source, options: { password: "w#rd" } }, "password authentication failed"],
    [
      { source: bare.replace("app", "reader"), options: { password: "w#rd" } },
      "needs SELECT, UPDATE",
    ],
    [{ source: postgres.url("missing") }, "outbox-sql --table missing"],
    [{ source: postgres.url("old") }, 'column "headers" does not exist'],
    [{ source: postgres.url("a;drop") }, "the name of a table"],
    [{ source, options: { sslmode: "verify-full" } }, "certificate"],
    [{ source, options: { sslrootcert: "/etc/ca.pem" } }, "PEM text"],
    [{ source, options: { pasword: "w#rd" } }, "no option 'pasword'"],
    [{ source, sink: "service://Nobody/*" }, "cannot find the service"],
  ] as const;

  for (const [body, reason] of refusals) {
    const { status, json, text } = await admin("POST", "/subscriptions", body);
    expect([status, json.restate_code, json.message]).toEqual([
      400,
      "META0009",
      expect.stringContaining(reason),
    ]);
    expect(text).not.toMatch(/w(#|%23)rd/);
  }
});

test("row-level security that may hide rows is refused, or reported if it comes later", async () => {
  await postgres.query(`CREATE USER tenant PASSWORD 'word'; CREATE ROLE readers ROLE tenant;
    GRANT ALL ON ${table}, ${table}_offsets TO tenant;
    ALTER TABLE ${table} ENABLE ROW LEVEL SECURITY`);
  const source = `postgres://tenant:word@127.0.0.1:${postgres.port}/postgres?table=${table}`;
  const policy = (name: string, rule: string) =>
    postgres.query(`CREATE POLICY ${name} ON ${table} ${rule}`);
  const hiding = expect.stringContaining("row-level security may hide rows");
  for (const [name, rule] of Object.entries({
    others: "TO app USING (true)",
    part: "USING (key = 'mine')",
    reading: "FOR SELECT USING (true)",
  })) {
    await policy(name, rule);
    expect((await admin("POST", "/subscriptions", { source })).json.message).toEqual(hiding);
  }
  await policy("stet", "TO readers USING (true)");
  const id = await subscribe({ source });

  await policy("narrow", "AS RESTRICTIVE USING (key = 'mine')");
  await count("hidden", 1, 10);
  await count("mine", 1, 2);

  await expect
    .poll(() => statusOf(id), PATIENT)
    .toMatchObject({ state: "stuck", lag: null, troubles: [{ message: hiding }] });
  await expect.poll(() => tallyOf(node, "mine"), PATIENT).toEqual({ count: 2, disorder: 0 });
  await postgres.query(`DROP POLICY narrow ON ${table}`);
  await whenEmpty();
  expect(await tallyOf(node, "hidden")).toEqual({ count: 10, disorder: 0 });
  await expect.poll(() => statusOf(id), PATIENT).toMatchObject({ state: "running" });
});

test("rows that a trigger keeps from being deleted are reported, and called once", async () => {
  await postgres.query(`CREATE FUNCTION ignore() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN RETURN NULL; END $$;
    CREATE TRIGGER keep BEFORE DELETE ON ${table} FOR EACH ROW EXECUTE FUNCTION ignore()`);
  await count("ignored", 1, 3);

  const id = await subscribe();

  await expect
    .poll(() => statusOf(id), PATIENT)
    .toMatchObject({ troubles: [{ message: expect.stringContaining("rows stay in the table") }] });
  expect(await tallyOf(node, "ignored")).toEqual({ count: 3, disorder: 0 });
});

test("the outbox follows its primary through switchovers, and calls each row once", async () => {
  await count("switched", 1, 5);
  const [first, second] = [await postgres.startStandby(), await postgres.startStandby()];
  const route = { port: first.port };
  const proxy = createServer((socket) => {
    pipeline(socket, connect(route.port, "127.0.0.1"), socket, () => undefined);
  });
  onTestFinished(async () => {
    proxy.close();
    await Promise.all([first.dispose(), second.dispose()]);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const expectCalls = (calls: number) =>
    expect.poll(() => tallyOf(node, "switched"), PATIENT).toEqual({ count: calls, disorder: 0 });
  await first.query("SELECT pg_promote()");
  const source = first.url(table, (proxy.address() as AddressInfo).port);
  const id = await subscribe({ source, options: { "poll.interval.ms": "10" } });
  await expectCalls(5);

  // The server stays up as a standby. The new primary has the first five rows again.
  await first.demote();
  await expect
    .poll(() => statusOf(id), PATIENT)
    .toMatchObject({ troubles: [{ message: expect.stringContaining("is a standby") }] });
  await second.query("SELECT pg_promote()");
  route.port = second.port;
  await count("switched", 6, 10, second);
  await expectCalls(10);

  // The former primary goes on taking writes.
  await first.query("SELECT pg_promote()");
  route.port = first.port;
  await count("switched", 11, 15, first);
  await expectCalls(15);

  // Of several hosts, only one may take writes.
  await admin("DELETE", `/subscriptions/${id}`);
  const hosts = `127.0.0.1:${first.port},127.0.0.1:${second.port}`;
  const both = {
    source: `${source.replace(/127[^/]*/, hosts)}&target_session_attrs=read-write`,
  };
  expect((await admin("POST", "/subscriptions", both)).text).toContain("each take writes");
  await first.query("ALTER SYSTEM SET default_transaction_read_only = on");
  await first.query("SELECT pg_reload_conf()");
  await expect
    .poll(async () => (await admin("POST", "/subscriptions", both)).json.source, PATIENT)
    .toBe(`postgres://app@${hosts}/postgres?table=${table}`);
  await count("switched", 16, 20, second);
  await expectCalls(20);
});

test("TLS is used with a server whose certificate is from the given authority", async () => {
  await subscribe({ options: { sslmode: "verify-full", sslrootcert: certificate("ca.crt") } });

  await insert(mail("safely"));

  await expect.poll(payloads, PATIENT).toEqual(['"safely"']);
  const sql = `SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)
    WHERE application_name = 'stet'`;
  await expect.poll(() => postgres.query(sql), PATIENT).toEqual([{ ssl: true }]);
});

test("rows wait while their sink is missing or has another type, and none is refused", async () => {
  const id = await subscribe({ sink: "service://Mailer/send" });
  const troubleIs = (text: string) =>
    expect
      .poll(() => statusOf(id), PATIENT)
      .toMatchObject({ lag: 1, troubles: [{ message: expect.stringContaining(text) }] });
  const [{ id: deployment }] = (await admin("GET", "/deployments")).json.deployments;
  await admin("DELETE", `/deployments/${deployment}?force=true`);
  await insert(mail("patiently"));
  await troubleIs("has no usable deployment");
  const keyed = await startShop(true);
  onTestFinished(keyed.close);
  await admin("POST", "/deployments", { uri: keyed.uri });
  await troubleIs("The type of Mailer has changed");

  await admin("POST", "/deployments", { uri: shop.uri, force: true });

  await expect.poll(payloads, PATIENT).toEqual(['"patiently"']);
  await expect.poll(() => statusOf(id), PATIENT).toMatchObject({ state: "running", refused: 0 });
});

test("a URL for JDBC is taken, and the reply names its parameter without effect", async () => {
  const login = `user=app&password=${encodeURIComponent(PASSWORD)}&channelBinding=require`;
  const source = `jdbc:postgresql://127.0.0.1:${postgres.port}/postgres?${login}&prepareThreshold=0`;

  const { json } = await admin("POST", "/subscriptions", { source, options: { table } });
  await insert(mail("pasted"));

  expect(json.info).toEqual([{ message: "The parameter prepareThreshold has no effect" }]);
  await expect.poll(payloads, PATIENT).toEqual(['"pasted"']);
});
