// Webhooks as users meet them, on a node that encrypts: sent by handlers of the official SDK and by
// rules, and verified by the library of Standard Webhooks.
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { Webhook } from "standardwebhooks";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { outputOf } from "#fixtures/run-built";
import { exchange, PATIENTLY, type Received, Receiver, serveOrders } from "#fixtures/webhooks";
import { filesWith, queryNode } from "../encryption/encrypted.ts";

const DESTINATIONS = "/stet/events/destinations";
const SLOTS = 16;
const receiver = new Receiver();
const folder = mkdtempSync(join(tmpdir(), "events-"));
let deployment: Awaited<ReturnType<typeof serveOrders>>;
let node: NodeProcess;

beforeAll(async () => {
  const keyFile = join(folder, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"));
  await receiver.listen();
  deployment = await serveOrders();
  const settings = {
    ENCRYPTION__MASTER_KEY_FILE: keyFile,
    WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: String(SLOTS),
    WORKER__INVOKER__FORBIDDEN_ADDRESSES: "localhost",
  };
  node = await NodeProcess.start({ settings });
  await admin("POST", "/deployments", { uri: deployment.uri });
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
  receiver.close();
  rmSync(folder, { recursive: true, force: true });
});

function admin(method: string, path: string, body?: unknown) {
  return exchange(method, `${node.admin}${path}`, body);
}

function call(path: string, body?: unknown) {
  return exchange("POST", `${node.ingress}/Orders/${path}`, body);
}

/** Runs `stet events`, and returns what it prints. */
async function events(...words: readonly string[]): Promise<string> {
  const line = ["events", ...words, "--admin", node.admin];
  return await outputOf(line);
}

/** Creates a destination at the path of its name; returns its secret. */
async function create(name: string, more: object = {}): Promise<string> {
  const body = { url: receiver.urlOf(name), retry_initial_interval: "10ms", ...more };
  const { status, json } = await admin("PUT", `${DESTINATIONS}/${name}`, body);
  expect(status).toBe(201);
  return json.secret;
}

async function received(path: string, count: number): Promise<readonly Received[]> {
  await expect.poll(() => receiver.at(path).length, PATIENTLY).toBeGreaterThanOrEqual(count);
  return receiver.at(path);
}

async function deadLetters(name: string, count: number): Promise<Record<string, string>[]> {
  const read = async () =>
    (await admin("GET", `${DESTINATIONS}/${name}/dead-letters`)).json.dead_letters;
  await expect.poll(read, PATIENTLY).toHaveLength(count);
  return await read();
}

function verified(secret: string, { body, headers }: Received): unknown {
  return new Webhook(secret).verify(body, headers);
}

test("a handler's events arrive signed and in order, and no secret is kept in plain text", async () => {
  const url = receiver.urlOf("shop?token=url-token");
  const said = await events(
    "destinations",
    "set",
    "shop",
    "--url",
    url,
    "--header",
    "Authorization: Bearer header-token",
  );
  const [secret = ""] = /whsec_\S+/.exec(said) ?? [];
  const sent = [{ text: "grüß-payload" }, 2, 3];

  await call("a%2Fü/emit", { to: "shop", events: sent });

  const requests = await received("shop?token=url-token", 3);
  expect(requests.map((each) => verified(secret, each))).toEqual(sent);
  expect(requests[1]?.headers).toMatchObject({
    authorization: "Bearer header-token",
    "content-type": "application/json",
    "content-length": "1",
    "stet-event-key": "a%2F%C3%BC",
  });
  expect(new Set(requests.map(({ headers }) => headers["webhook-id"])).size).toBe(3);
  const listed = await events("destinations", "list", "--json");
  expect(listed).toContain('"shop"');
  for (const text of [secret, "url-token", "header-token", "ß-payload"]) {
    expect([...filesWith(node.folder, text), listed.includes(text)]).toEqual([false]);
  }
});

test("a destination is neither public nor among services and deployments", async () => {
  await create("hidden");

  const outside = await exchange("POST", `${node.ingress}/stet.events.hidden/k/send`, {});

  expect(outside.status).toBe(400);
  expect((await admin("GET", "/services")).json.services).toHaveLength(1);
  expect((await admin("GET", "/deployments")).json.deployments).toHaveLength(1);
});

test("a retry keeps the id, obeys Retry-After, and holds back only its own key", async () => {
  await create("busy");
  receiver.answers.set("busy", (response, { body }) => {
    const count = receiver.at("busy").filter((each) => each.body === body).length;
    if (body !== '"first"' || count > 2) response.end();
    else
      response
        .writeHead(count === 1 ? 500 : 429, count === 1 ? {} : { "retry-after": "3600" })
        .end();
  });
  await call("a/emit", { to: "busy", events: ["first", "second"] });
  const [{ headers } = { headers: {} }] = await received("busy", 2);
  const id = (headers as Received["headers"])["webhook-id"];
  const waits = `SELECT id FROM sys_invocation WHERE next_retry_at > now() + INTERVAL '30 minutes'`;
  await expect.poll(() => queryNode(node, waits), PATIENTLY).toEqual([{ id }]);

  await call("b/emit", { to: "busy", events: ["other"] });
  await received("busy", 3);
  await admin("PATCH", `/invocations/${id}/resume`);

  const requests = await received("busy", 5);
  expect(
    requests.map((each) => [JSON.parse(each.body), each.headers["webhook-id"] === id]),
  ).toEqual([
    ["first", true],
    ["first", true],
    ["other", false],
    ["first", true],
    ["second", false],
  ]);
});

test("dead letters are listed, and sent again with their ids and in order", async () => {
  await create("down", { retry_for: "0s" });
  receiver.answers.set("down", (response) => response.writeHead(500).end("out of\npaper"));
  await call("a/emit", { to: "down", events: [1, 2, 3] });
  const ids = (await deadLetters("down", 3)).map((each) => each["event_id"]);
  expect(
    receiver
      .at("down")
      .map(({ body }) => body)
      .join(""),
  ).toBe("111222333");
  expect(await events("dead-letters", "list", "down")).toContain("answered 500: out of paper");
  await admin("POST", `${DESTINATIONS}/down/dead-letters/resend`, {});
  await received("down", 18);
  expect((await deadLetters("down", 3)).map((each) => each["event_id"])).toEqual(ids);
  receiver.answers.delete("down");

  expect(await events("dead-letters", "resend", "down", ids[0] ?? "")).toContain("again: 1");
  expect(await events("dead-letters", "resend", "down", "--yes")).toContain("again: 2");

  const again = (await received("down", 21)).slice(18);
  expect(again.map(({ body, headers }) => [body, headers["webhook-id"]])).toEqual(
    ids.map((id, i) => [`${i + 1}`, id]),
  );
  await deadLetters("down", 0);
  expect(await (await fetch(`${node.node}/metrics`)).text()).toMatch(
    /stet_event_attempts_total\{.*destination="down",outcome="dead_letter".*\} 6/,
  );
});

test("a deleted destination takes its metric series with it", async () => {
  const scrape = async () => (await fetch(`${node.node}/metrics`)).text();
  for (const name of ["stays", "leaves"]) {
    await create(name);
    await call("a/emit", { to: name, events: [1] });
    await expect.poll(scrape).toContain(`destination="${name}"`);
  }

  const remove = async () => (await admin("DELETE", `${DESTINATIONS}/leaves`)).status;
  await expect.poll(remove).toBeLessThan(300);

  expect(await scrape()).not.toContain('destination="leaves"');
  expect(await scrape()).toContain('destination="stays"');
});

test("after a rotation both secrets verify, and after one without overlap only the newest", async () => {
  const first = await create("keys");
  const second = (await admin("POST", `${DESTINATIONS}/keys/rotate-secret`, {})).json.secret;
  await admin("POST", `${DESTINATIONS}/keys/test`);
  await received("keys", 1);
  const third = `whsec_${randomBytes(24).toString("base64")}`;
  const file = join(folder, "secret");
  writeFileSync(file, `\ufeff${third}\r\n`);
  await events("destinations", "rotate-secret", "keys", "--secret-file", file, "--overlap", "0s");
  await events("destinations", "test", "keys");

  const [during, after] = (await received("keys", 2)) as [Received, Received];

  for (const secret of [first, second]) {
    expect(verified(secret, during)).toMatchObject({ type: "stet.test" });
    expect(() => verified(secret, after)).toThrow("No matching signature");
  }
  expect(verified(third, after)).toMatchObject({ type: "stet.test" });
});

test("a rule announces results, failures, cancellations and kills, and never its own events", async () => {
  const secret = await create("ends");
  await events("rules", "set", "all", "*", "--to", "ends");
  await call("r/echo", { total: 5 });
  await call("r/fail", "no-money");
  for (const verb of ["cancel", "kill"]) {
    const { invocationId } = (await call("r/wait/send")).json;
    await admin("PATCH", `/invocations/${invocationId}/${verb}`);
    await received("ends", verb === "cancel" ? 3 : 4);
  }
  await events("rules", "delete", "all", "--yes");
  await call("r/emit", { to: "ends", events: ["last"] });

  const bodies = (await received("ends", 5)).map((each) => verified(secret, each));

  const failed = (handler: string, error: object) => ({
    type: "invocation.failed",
    data: { handler, error },
  });
  expect(bodies).toMatchObject([
    { type: "invocation.completed", data: { service: "Orders", key: "r", result: { total: 5 } } },
    failed("fail", { code: 402, message: "no-money", reason: "error" }),
    failed("wait", { reason: "cancelled" }),
    failed("wait", { reason: "killed" }),
    "last",
  ]);
  expect(filesWith(node.folder, "no-money")).toEqual([]);
});

test("a key that is a ciphertext from the disk is delivered as it is", async () => {
  await create("thief");
  await events("rules", "set", "thief", "Orders/fail", "--to", "thief");
  await call("victim/fail", "for-the-victim");
  const files = filesWith(node.folder, "sealed:9VNFQUxU");
  const disk = files.map((file) => readFileSync(file, "latin1")).join();
  const keys = [...new Set(disk.match(/sealed:9VNFQUxU[\w-]{70}/g))];
  expect(keys).not.toEqual([]);

  for (const key of keys) await call(`${key}/fail`, key);

  const bodies = (await received("thief", keys.length + 1)).map(({ body }) => JSON.parse(body));
  await events("rules", "delete", "thief", "--yes");
  const stolen = bodies.map(({ data }) => [data.key, data.error.message]);
  expect(new Map(stolen as [string, string][])).toEqual(
    new Map([["victim", "for-the-victim"], ...keys.map((key) => [key, key] as const)]),
  );
});

test("errors, which every role can read, do not quote a receiver that repeats the event", async () => {
  const settings = { parrot: { retry_for: "0s" }, stutter: { retry_initial_interval: "1h" } };
  for (const [name, more] of Object.entries(settings)) {
    await create(name, more);
    receiver.answers.set(name, (response, { body }) => response.writeHead(400).end(`Bad: ${body}`));
    await call("p/emit", { to: name, events: ["card-number"] });
  }

  const [letter] = await deadLetters("parrot", 1);

  expect(letter?.["error"]).toMatch(/answered 400: Bad: "card-number"$/);
  const sql = `SELECT coalesce(completion_failure, last_failure) AS error FROM sys_invocation
    WHERE target_service_name IN ('stet.events.parrot', 'stet.events.stutter')`;
  const said = { error: expect.stringMatching(/the receiver answered 400$/) };
  await expect.poll(() => queryNode(node, sql), PATIENTLY).toEqual([said, said]);
  expect(node.log).not.toContain("card-number");
});

test("a receiver that hangs holds no more slots than its concurrency", async () => {
  await create("hangs", { concurrency: 3, timeout: "5m" });
  await create("well");
  const held: (() => void)[] = [];
  receiver.answers.set("hangs", (response) => held.push(() => response.end()));

  for (let key = 0; key < 2 * SLOTS; key++)
    await call(`h${key}/emit`, { to: "hangs", events: [key] });
  await call("h/emit", { to: "well", events: [1] });

  await received("well", 1);
  expect(await received("hangs", 3)).toHaveLength(3);
  receiver.answers.delete("hangs");
  for (const answer of held) answer();
  expect(await received("hangs", 2 * SLOTS)).toHaveLength(2 * SLOTS);
});

test("waiting deliveries start as soon as their destination gets more slots", async () => {
  const settings = { url: receiver.urlOf("raised"), timeout: "5m" };
  await create("raised", { ...settings, concurrency: 1 });
  const held: (() => void)[] = [];
  receiver.answers.set("raised", (response) => held.push(() => response.end()));
  for (let key = 0; key < 3; key++) await call(`r${key}/emit`, { to: "raised", events: [key] });
  expect(await received("raised", 1)).toHaveLength(1);

  await admin("PUT", `${DESTINATIONS}/raised`, { ...settings, concurrency: 3 });

  expect(await received("raised", 3)).toHaveLength(3);
  for (const answer of held) answer();
});

test("redirects, silence, endless answers and forbidden hosts all end", async () => {
  const endless = (status: number) => (response: ServerResponse) => {
    const chunks = (function* () {
      for (;;) yield Buffer.alloc(65_536, "x");
    })();
    Readable.from(chunks).pipe(response.writeHead(status));
  };
  receiver.answers.set("moved", (response) => response.writeHead(307, { location: "/new" }).end());
  receiver.answers.set("echo/path-token", (response, { path, headers }) =>
    response.writeHead(422).end(`Cannot POST /${path} as ${headers["authorization"]}`),
  );
  receiver.answers.set("silent", () => undefined);
  receiver.answers.set("gone", endless(410));
  receiver.answers.set("chatty", endless(200));
  const cases = {
    moved: [{ retry_for: "0s" }, "answered 307: redirects are not followed"],
    silent: [{ retry_for: "0s", timeout: "50ms" }, "no answer within 50 ms"],
    echo: [
      { url: receiver.urlOf("echo/path-token"), headers: { authorization: "Bearer my-own-token" } },
      "Cannot POST /echo/*** as Bearer ***",
    ],
    gone: [{}, /answered 410: x{200}$/],
    barred: [
      { retry_for: "0s", url: receiver.urlOf("barred").replace("127.0.0.1", "localhost") },
      "allows no",
    ],
  } as const;

  for (const [name, [settings, error]] of Object.entries(cases)) {
    await create(name, settings);
    await call("e/emit", { to: name, events: [1] });
    expect((await deadLetters(name, 1))[0]?.["error"]).toMatch(error);
  }
  await create("chatty");
  await call("e/emit", { to: "chatty", events: [1, 2] });

  expect((await received("chatty", 2)).map(({ body }) => body)).toEqual(["1", "2"]);
  expect(["new", "barred", "gone"].map((path) => receiver.at(path).length)).toEqual([0, 0, 1]);
});

test("the status decides, however large or malformed the headers are", async () => {
  const cookies = (count: number) => `set-cookie: a=${"c".repeat(3_000)}\r\n`.repeat(count);
  const ok = "HTTP/1.1 200 OK\r\nconnection: close\r\n";
  const heads = [
    `${ok}${cookies(7)}`,
    `${ok}${cookies(300)}`,
    `HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\n${ok}${cookies(30)}`,
    `${ok}served by: gateway\r\n`,
    `${ok}content-length: 0\r\ncontent-length: 1\r\n`,
    `${ok}content-length: 0\r\ntransfer-encoding: chunked\r\n`,
    "HTTP/1.1 204 No Content\nserver: tiny\n",
    `HTTP/1.1 410 Gone\r\n${cookies(30)}`,
    "220 mail.example.com ready\r\n",
  ];
  receiver.answers.set("gateway", ({ socket }, { body }) => {
    socket?.end(`${heads[Number(body)]}\r\n`);
  });
  await create("gateway", { retry_for: "0s" });

  await call("g/emit", { to: "gateway", events: heads.map((_, index) => index) });

  const errors = (await deadLetters("gateway", 2)).map(({ error }) => error).join();
  expect(errors).toContain("answered 410");
  expect(errors).toContain("Parse Error");
  expect(
    receiver
      .at("gateway")
      .map(({ body }) => body)
      .join(""),
  ).toBe("01234567888");
});

test("an event that waits survives a kill and a new address, and can be cancelled", async () => {
  await create("later");
  receiver.answers.set("later", (response) => response.writeHead(503).end());
  await admin("PUT", "/stet/events/rules/later", {
    destination: "later",
    service: "Orders",
    handler: "echo",
  });
  await call("l/emit", { to: "later", events: ["unwanted", "wanted"] });
  const [unwanted] = await received("later", 1);
  await node.end("SIGKILL");
  node.spawn();
  await node.whenReady();
  await call("l/echo", "by rule");

  await admin("PATCH", `/invocations/${unwanted?.headers["webhook-id"]}/cancel`);
  await deadLetters("later", 1);
  await admin("PUT", `${DESTINATIONS}/later`, { url: receiver.urlOf("repaired") });

  const bodies = (await received("repaired", 2)).map(({ body }) => JSON.parse(body));
  expect(bodies).toMatchObject(["wanted", { data: { result: "by rule" } }]);
  expect((await admin("DELETE", `${DESTINATIONS}/later`)).status).toBe(409);
  await admin("DELETE", "/stet/events/rules/later");
  await events("destinations", "delete", "later", "--yes");
  expect((await admin("GET", `${DESTINATIONS}/later`)).status).toBe(404);
});

const SOME_URL = "http://127.0.0.1:1/";

test.each([
  ["destinations/a'b", { url: SOME_URL }, 400, "letters, digits"],
  ["destinations/new", {}, 400, "needs a URL"],
  ["destinations/new", { url: "ftp://host/" }, 400, "http://"],
  ["destinations/new", { url: "http://me:hush@127.0.0.1:1/" }, 400, "authorization"],
  ["destinations/new", { url: SOME_URL, secret: "whsec_hush" }, 400, "24 to 64 bytes"],
  ["destinations/new", { url: SOME_URL, timeout: "1h" }, 400, "to 5m"],
  ["destinations/new", { url: SOME_URL, headers: { a: "hush\r\nb: c" } }, 400, "printable"],
  ["destinations/new", { url: SOME_URL, headers: { "Webhook-Id": "1" } }, 400, "itself"],
  ["destinations/new", { kafka: { cluster: "none", topic: "t" } }, 404, "Kafka cluster"],
  ["rules/new", { destination: "none", service: "*" }, 404, "no destination"],
  ["rules/new", { destination: "none", service: "Order" }, 404, "'Order'"],
  ["rules/new", { destination: "none", service: "Orders", handler: "x" }, 404, "emit, count"],
  ["rules/new", { destination: "none", service: "stet.events.shop" }, 400, "cause no events"],
])("%s refuses %j", async (path, body, status, text) => {
  const answer = await admin("PUT", `/stet/events/${path}`, body);

  expect(answer).toMatchObject({ status, json: { message: expect.stringContaining(text) } });
  expect(answer.json.message).not.toContain("hush");
});
