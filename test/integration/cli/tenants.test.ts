// Commands and `stet/testing` for two tenants who have the same keys, in a cluster that encrypts.
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { AdminClient } from "#cli/admin/admin-client";
import { TestServer } from "#libraries/testing/index";
import { runCommand } from "../../unit/cli/operator/fake-cluster.ts";

const WAIT = { timeout: 50_000 };
const NOTHING = { schedules: 0, invocations: 0, state_values: 0, promises: 0, streams: 0 };

const basket = restate.object({
  name: "Basket",
  handlers: {
    put: async (context: restate.ObjectContext, item: string) => context.set("item", item),
    hold: async (context: restate.ObjectContext) => context.awakeable().promise,
    /** As the reminders of the manual do: without and with its scope. */
    forward: async (context: restate.ObjectContext, keepsScope: boolean): Promise<void> => {
      const { scope = "" } = context.request();
      await (keepsScope ? context.scope(scope) : context).objectClient(basket, "next").put(scope);
    },
  },
});
const order = restate.workflow({
  name: "Order",
  handlers: {
    run: async (context: restate.WorkflowContext) => context.promise<string>("paid").get(),
    pay: async (context: restate.WorkflowSharedContext, by: string) =>
      context.promise<string>("paid").resolve(by),
  },
});

const folder = mkdtempSync(join(tmpdir(), "stet-tenants-"));
let server: TestServer;
let token: string | undefined;

beforeAll(async () => {
  const keyFile = join(folder, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  server = await TestServer.start({
    services: [basket, order],
    logger: () => undefined,
    settings: { STET_ENCRYPTION__MASTER_KEY_FILE: keyFile },
  });
});

afterAll(async () => {
  await server?.stop();
  rmSync(folder, { recursive: true });
});

function attempt(words: string, as = token) {
  const variables = { RESTATE_ADMIN_URL: server.adminAPIBaseUrl(), STET_ADDRESS: "" };
  return runCommand(words, { variables: { ...variables, ...(as && { RESTATE_AUTH_TOKEN: as }) } });
}

/** Runs a command that has to succeed; returns what it prints. */
async function stet(words: string): Promise<string> {
  const { exitCode, printed, noted } = await attempt(words);
  expect(exitCode, `${words}: ${printed} ${noted}`).toBe(0);
  return printed;
}

const json = async (words: string) => JSON.parse(await stet(`${words} --json`));
const itemOf = (key: string, scope: string | null) =>
  server.stateOf(basket, key, { scope }).get("item");

async function putForBoth(key: string): Promise<void> {
  for (const scope of ["acme", "globex"]) await server.client(basket, key, { scope }).put(scope);
}

test("stateOf keeps tenants apart, and does not choose between them", async () => {
  await putForBoth("1");
  await server.stateOf(basket, "1", { scope: "acme" }).set("item", "tea");

  const items = await Promise.all(["acme", "globex", null].map((scope) => itemOf("1", scope)));

  expect(items).toEqual(["tea", "globex", null]);
  const unnamed = server.stateOf(basket, "1");
  const refusal = 'only in the scopes acme, globex: pass { scope: "acme" }';
  await expect(unnamed.getAll()).rejects.toThrow(refusal);
  await expect(unnamed.setAll({})).rejects.toThrow(refusal);
  expect(() => server.stateOf(basket, "1", { scope: "" })).toThrow("is no scope");
});

test("stateOf without a scope still reads the only tenant, and does not write to it", async () => {
  await server.client(basket, "2", { scope: "acme" }).put("tea");

  expect(await server.stateOf(basket, "2").get("item")).toBe("tea");
  await expect(server.stateOf(basket, "2").set("item", "")).rejects.toThrow("the scope acme");
});

test("a call of a handler has a scope only if the handler names it", async () => {
  await server.client(basket, "3", { scope: "acme" }).forward(false);
  await server.client(basket, "3", { scope: "globex" }).forward(true);

  const items = await Promise.all(["acme", "globex", null].map((scope) => itemOf("next", scope)));

  expect(items).toEqual([null, "globex", "acme"]);
});

test("commands for state name the scopes instead of using another object", async () => {
  await putForBoth("4");

  const outcomes = [];
  for (const words of ["get Basket/4", "set Basket/4 item 1", "patch Basket/4 -p []"]) {
    outcomes.push(await attempt(`state ${words} -y`));
  }
  outcomes.push(await attempt("state clear Basket/4 -y"));

  expect(outcomes.map(({ exitCode }) => exitCode)).toEqual([0, 2, 2, 4]);
  for (const { noted } of outcomes) expect(noted).toMatch(/scopes acme, globex.*--scope acme/s);
  expect(await itemOf("4", null)).toBeNull();
});

test("commands for state change the object of the given scope alone", async () => {
  await putForBoth("5");

  await stet("state set Basket/5 item 1 --scope acme -y");
  await stet("state set Basket/5 item 2 --no-scope -y");
  await stet("state clear Basket/5 --scope globex -y");

  const flags = ["--scope acme", "--scope globex", ""];
  const states = await Promise.all(flags.map((flag) => json(`state get Basket/5 ${flag}`)));
  expect(states).toEqual([{ item: 1 }, {}, { item: 2 }]);
});

test("a promise is not looked for in a scope that the user has not named", async () => {
  await stet("call Order/7/run --send --scope acme");

  const unnamed = await attempt('resolve Order/7/paid "x" -y');
  const link = await attempt("links result Order/7");
  const other = await attempt('resolve Order/7 "x" --scope globex -y');

  for (const { exitCode, noted } of [unnamed, link, other]) {
    expect([exitCode, noted]).toEqual([4, expect.stringContaining("add --scope acme")]);
  }
  expect(await stet('resolve Order/7/paid "x" --scope acme -y')).toContain("in the scope acme");
});

/** Gives a scope something of each kind, with its name in each payload. */
async function fill(scope: string): Promise<void> {
  const secret = `"of-${scope}"`;
  await stet(`call Basket/8/put ${secret} --scope ${scope}`);
  for (const target of ["Basket/8/hold", "Basket/8/hold", "Order/8/run"]) {
    await stet(`call ${target} --send --scope ${scope}`);
  }
  // A promise of a workflow that never runs, which no purge removes.
  await stet(`call Order/9/pay ${secret} --scope ${scope}`);
  const call = `--call Basket/8/put --input ${secret} --scope ${scope}`;
  await stet(`schedules create ${scope} --at 2100-01-01T00:00Z ${call}`);
  const stream = { method: "PUT", headers: { "content-type": "application/json" }, body: secret };
  // A confined handler can write a stream whose name looks like that of another tenant.
  await fetch(`${server.baseUrl()}/stet.streams/@${scope}/@two/8`, stream);
  const all = { schedules: 1, invocations: 5, state_values: 1, promises: 2, streams: 1 };
  await expect.poll(() => countsOf(scope), WAIT).toEqual(all);
}

async function countsOf(scope: string): Promise<unknown> {
  return (await json(`scopes erase ${scope} --dry-run`)).found;
}

test("an export has all of one tenant, and nothing of another", async () => {
  await Promise.all([fill("one"), fill("two")]);
  const file = join(folder, "one.jsonl");

  await stet(`scopes export one ${file}`);

  const text = readFileSync(file, "utf8");
  const lines = text.trimEnd().split("\n");
  const kinds = lines
    .filter((line) => line.includes("of-one"))
    .map((line) => JSON.parse(line).kind);
  const withPayloads = "state promise stream_message schedule journal_entry payloads".split(" ");
  expect(new Set(kinds)).toEqual(new Set(withPayloads));
  expect(lines.filter((line) => JSON.parse(line).kind === "invocation")).toHaveLength(5);
  expect(text).not.toMatch(/of-two|"two"/);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect((await attempt(`scopes export two ${file}`)).noted).toContain("--force");
  expect((await attempt(`scopes export nobody ${file} --force`)).exitCode).toBe(4);
  expect([readFileSync(file, "utf8"), existsSync(`${file}.partial`)]).toEqual([text, false]);
});

test("an export does not read the scope anew for each hundred invocations", async () => {
  const put = (_: unknown, key: number) =>
    server.client(basket, `${key}`, { scope: "big" }).put("");
  await Promise.all(Array.from({ length: 101 }, put));
  const query = vi.spyOn(AdminClient.prototype, "query");

  const { counts } = await json(`scopes export big ${join(folder, "big.jsonl")}`);

  const reads = query.mock.calls.filter(([sql]) => /FROM sys_invocation\w* WHERE scope/.test(sql));
  query.mockRestore();
  expect([counts.invocation, counts.payloads, reads.length]).toEqual([101, 101, 1]);
});

test("a command does not choose between two scopes that it is given", async () => {
  const flags = ["--scope a --scope b", "--scope a --no-scope", "--no-scope --scope a"];

  for (const words of flags) {
    const outcome = await attempt(`invocations purge Basket ${words} --dry-run`);
    expect(outcome, words).toMatchObject({ exitCode: 2, noted: expect.stringContaining("once") });
  }
});

test("erasing removes all of one tenant once it is agreed, and can be repeated", async () => {
  const before = await countsOf("two");
  expect((await attempt("scopes erase one")).exitCode).toBe(3);
  expect((await attempt("scopes erase * -y")).exitCode).toBe(2);
  expect(await countsOf("one")).toEqual(before);

  expect(await stet("scopes erase one -y")).toMatch(/Erased the scope one.*backups/s);

  expect([await countsOf("one"), await countsOf("two")]).toEqual([NOTHING, before]);
  expect([await itemOf("8", "one"), await itemOf("8", "two")]).toEqual([null, "of-two"]);
  expect(await stet("scopes erase one -y")).toContain("nothing was erased");
});

test("the promises of a workflow stay while it has a run", async () => {
  const body = { object_key: "8", scope: "two", new_state: {}, clear_promises: true };

  const { status } = await fetch(`${server.adminAPIBaseUrl()}/services/Order/state?wait=30s`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });

  expect([status, await countsOf("two")]).toMatchObject([200, { promises: 2 }]);
});

test("a tenant can be erased after its key was destroyed", async () => {
  const exporting = `scopes export two ${join(folder, "destroyed.jsonl")} --force`;
  expect((await attempt(exporting)).noted).not.toContain("Warning");
  await stet("keys destroy two --yes");
  expect((await attempt(exporting)).noted).toContain("its key was destroyed");
  expect(await countsOf("two")).toMatchObject({ state_values: 1, streams: 1, schedules: 1 });

  await stet("scopes erase two -y");

  expect(await countsOf("two")).toEqual(NOTHING);
});

test("a token that sees only a part neither erases nor exports as if it were all", async () => {
  await putForBoth("10");
  token = await stet("access init --token-only -y");
  const create = async (words: string) => (await json(`access create ${words}`)).token;
  const limited = await create("support --role operator --scope acme");
  const reader = await create("viewer --role reader");
  const exporting = `scopes export acme ${join(folder, "acme.jsonl")}`;

  expect((await attempt("scopes erase acme -y", limited)).exitCode).toBe(6);
  expect((await attempt(exporting, reader)).exitCode).toBe(6);
  expect(await attempt(exporting, limited)).toMatchObject({
    exitCode: 0,
    noted: expect.stringContaining("only what is within them"),
  });
  const other = await attempt(`scopes export big ${join(folder, "hidden.jsonl")}`, limited);
  expect(other.noted).toContain("no data within the limits of this token");
});
