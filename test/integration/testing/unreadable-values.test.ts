// Templates whose values are missing or odd, and calls that no client makes, with the real SDK,
// under virtual time, and with encryption.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, test, vi } from "vitest";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const DAY_MS = 86_400_000;
const ran: unknown[] = [];
const logged: string[] = [];

const having = <I>(metadata: Record<string, string>, sleepMs = 0) =>
  restate.handlers.handler({ metadata }, async (context: restate.Context, input: I) => {
    await context.run("note", () => void ran.push(input));
    if (sleepMs > 0) await context.sleep(sleepMs);
    return input;
  });

const jobs = restate.service({
  name: "Jobs",
  handlers: {
    sync: having({ "stet.debounce": "quiet=1s", "stet.group": "{$.id}" }),
    report: having({ "stet.singleton": "join", "stet.group": "{$.userId}" }, 2_000),
    once: having({ "stet.singleton": "join", "stet.group": "{header.idempotency-key}" }, 2_000),
    both: having({ "stet.singleton": "join", "stet.group": "{$.kind}/{$.userId}" }, 2_000),
    pay: having({ "stet.cost": "tokens={$.max}" }),
    bulk: having({ "stet.batch": "max-wait=1s" }),
    ask: having({ "stet.limit": "model/{scope}" }),
    mail: having({ "stet.limit": "model/{$.tenant}" }),
    spend: restate.handlers.handler(
      {
        metadata: { "stet.limit": "tokens/{$.tenant}", "stet.used": "tokens={$.used}, a={$.a}" },
        input: restate.serde.binary,
        output: restate.serde.binary,
      },
      async (_: restate.Context, bytes: Uint8Array) => bytes,
    ),
  },
});
const chat = restate.object({
  name: "Chat",
  metadata: { "stet.expires-after": "1m", "stet.on-expiry": "archive" },
  handlers: {
    say: async (context: restate.ObjectContext) => context.set("text", "hello"),
    archive: restate.handlers.object.exclusive(
      {
        metadata: {
          "stet.limit": "archive/{$.tenant}",
          "stet.cost": "tokens={$.max}",
          "stet.batch": "max-wait=1s",
        },
      },
      async (context: restate.ObjectContext) => void ran.push(context.key),
    ),
  },
});

const folder = mkdtempSync(join(tmpdir(), "stet-values-"));
let server: TestServer;
beforeAll(async () => {
  vi.spyOn(process.stderr, "write").mockImplementation((line) => logged.push(String(line)) > 0);
  const key = join(folder, "master.key");
  writeFileSync(key, randomBytes(32).toString("base64"), { mode: 0o600 });
  server = await TestServer.start({
    services: [jobs, chat],
    logger: () => undefined,
    settings: { STET_ENCRYPTION__MASTER_KEY_FILE: key },
    rules: {
      "model/*": { budgets: ["1/1d"], when_spent: "refuse" },
      "tokens/*": { budgets: ["100tokens/1d"], when_spent: "refuse" },
      archive: { rates: ["1/1h", "100tokens/1h"] },
      "archive/*": { budgets: ["1/1d"], when_spent: "refuse" },
    },
  });
  server.time.stop();
});
beforeEach(async () => {
  await server.time.advance(DAY_MS - (server.time.now().getTime() % DAY_MS) + 3_600_000);
  ran.length = 0;
});
afterAll(async () => {
  await server.stop();
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

function post(path: string, body: unknown, headers: Record<string, string> = {}) {
  const url = path.startsWith("http") ? path : `${server.baseUrl()}/${path}`;
  return fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: typeof body === "string" ? body : JSON.stringify(body),
  });
}

function patch(service: string, body: object) {
  const headers = { "content-type": "application/json" };
  const url = `${server.adminAPIBaseUrl()}/services/${service}`;
  return fetch(url, { method: "PATCH", headers, body: JSON.stringify(body) });
}

/** Sends all inputs before any run ends; resolves with the result that each caller gets. */
async function resultsOf(handler: string, inputs: readonly object[]): Promise<unknown[]> {
  const ids: string[] = [];
  for (const input of inputs) {
    const key = { "idempotency-key": randomBytes(8).toString("hex") };
    const sent = await post(`Jobs/${handler}/send`, input, key);
    ids.push(((await sent.json()) as { invocationId: string }).invocationId);
  }
  await server.time.advance("5s");
  const attach = (id: string) => fetch(`${server.baseUrl()}/restate/invocation/${id}/attach`);
  return Promise.all(ids.map(async (id) => (await attach(id)).json()));
}

async function notices(): Promise<string> {
  const response = await fetch(`${server.adminAPIBaseUrl()}/stet/cluster`);
  const { notices = [] } = (await response.json()) as { notices?: { message: string }[] };
  return notices.map(({ message }) => message).join("\n");
}

test.each([
  ["sync", [{ cardId: 7 }, { cardId: 8 }, { noteId: 9 }], "{$.id} is missing"],
  ["report", [{ user_id: "ada" }, { user_id: "bob" }], "{$.userId} is missing"],
  ["both", ["ada", "bob"].map((of) => ({ kind: "a", userId: "", of })), "{$.userId} is empty"],
  ["once", [{ of: "ada" }, { of: "bob" }], "{header.idempotency-key} is missing, or"],
])("calls of %s without the name of their group run alone: %j", async (handler, inputs, why) => {
  expect(await resultsOf(handler, inputs)).toEqual(inputs);

  expect(ran).toHaveLength(inputs.length);
  expect(await notices()).toContain(why);
  expect(await notices()).toContain(
    `service Jobs/${handler}, setting stet.group: Stet could not read`,
  );
});

test("calls that have the name still share a run, and an hour without others ends the notice", async () => {
  const inputs = [1, 2].map((n) => ({ userId: "ada", n }));

  expect(await resultsOf("report", inputs)).toEqual([inputs[0], inputs[0]]);

  expect(await notices()).not.toContain("could not read a value");
});

test("{scope} is the scope of the call, whatever its input says", async () => {
  const ask = async (scope: string) =>
    (await post(`restate/scope/${scope}/call/Jobs/ask`, { scope: "beta" })).status;

  expect([await ask("acme"), await ask("acme"), await ask("beta")]).toEqual([200, 429, 200]);
});

test("a budget counts Python's results, a fraction, and the units beside one that is missing", async () => {
  const body = '{"score": NaN, "tenant": "py", "used": 100.5}';
  const binary = { "content-type": "application/octet-stream" };
  const spend = async (text: string) => (await post("Jobs/spend", text, binary)).status;

  const statuses = [await spend(body), await spend(body), await spend('{"tenant": "other"}')];

  expect(statuses).toEqual([200, 429, 200]);
  expect(await notices()).toContain("{$.a} is missing, so such calls keep their cost in a");
});

test("a call without a value of its limit is counted and reported", async () => {
  expect((await post("Jobs/mail", { user: "ada" })).status).toBe(200);

  const variables = { RESTATE_ADMIN_URL: server.adminAPIBaseUrl() };
  expect((await runCommand("rules usage", { variables })).printed).toMatch(/^model\/_ .* 1 of/m);
  expect(await notices()).toContain("{$.tenant} is missing, so such calls count under");
});

test("a notice is printed once, and ends when the template is corrected", async () => {
  for (const user of ["ada", "bob"]) await post("Jobs/mail", { user });

  expect(logged.filter((line) => line.includes("In the service Jobs/mail"))).toHaveLength(1);
  expect(await notices()).toContain("Jobs/mail, setting stet.limit");
  await patch("Jobs", { priority: "3" });
  expect(await notices()).not.toContain("Jobs/mail, setting stet.limit");
});

test("a rerun with an input whose cost cannot be read is refused", async () => {
  const id = (await post("Jobs/pay", { max: 1 })).headers.get("x-restate-id");

  const rerun = await post(`${server.adminAPIBaseUrl()}/stet/invocations/${id}/rerun`, {
    input: {},
  });

  expect([rerun.status, await rerun.text()]).toEqual([400, expect.stringContaining("{$.max}")]);
});

test.each([
  ["Jobs/pay", "{$.max}"],
  ["Jobs/bulk", "must be a JSON list"],
])("a schedule of %s whose every call would be refused is not created", async (call, reason) => {
  const answer = await fetch(`${server.adminAPIBaseUrl()}/stet/schedules/never`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ call, every: "1h", json: {} }),
  });

  expect([answer.status, await answer.text()]).toEqual([400, expect.stringContaining(reason)]);
});

test("a rerun with another input counts against the limit of that input", async () => {
  const first = await post("Jobs/mail", { tenant: "ada" });
  const id = first.headers.get("x-restate-id");

  await post(`${server.adminAPIBaseUrl()}/stet/invocations/${id}/rerun`, {
    input: { tenant: "bob" },
  });
  await server.time.advance("1s");

  expect(ran).toEqual([{ tenant: "ada" }, { tenant: "bob" }]);
  expect((await post("Jobs/mail", { tenant: "bob" })).status).toBe(429);
});

test("handlers of expiry keep to their limit, each with a run of its own", async () => {
  const keys = ["a", "b", "c"];
  for (const key of keys) await server.client(chat, key).say();

  await server.time.advance("30m");
  expect(ran).toHaveLength(1);
  await server.time.advance("2h");

  expect(ran.toSorted()).toEqual(keys);
  for (const key of keys) expect(await server.stateOf(chat, key).get("text")).toBeNull();
  expect(await notices()).not.toContain("Chat/archive, setting");
});

test("a call does not wait behind a handler of expiry that waits for its limit", async () => {
  const keys = ["x", "y", "z"];
  for (const key of keys) await server.client(chat, key).say();
  await server.time.advance("5m");

  await Promise.all(keys.map((key) => server.client(chat, key).say()));

  expect(ran).toHaveLength(1);
  await server.time.advance("4h");
  for (const key of keys) expect(await server.stateOf(chat, key).get("text")).toBeNull();
});

test("a handler of expiry that waits does not run after a patch, or once expiry is off", async () => {
  for (const key of ["p", "q", "r"]) await server.client(chat, key).say();
  await server.time.advance("5m");
  const [patched = "", kept = ""] = ["p", "q", "r"].filter((key) => !ran.includes(key));

  await post(`${server.adminAPIBaseUrl()}/services/Chat/state`, {
    object_key: patched,
    new_state: {},
  });
  expect(await server.stateOf(chat, patched).get("text")).toBeNull();
  await patch("Chat", { expires_after: "never" });
  await server.time.advance("4h");

  expect([ran.length, await server.stateOf(chat, kept).get("text")]).toEqual([1, "hello"]);
});
