// A shop moves from the original to Stet: once with a way back, and once through interruptions.
// The tests continue each other. OBJECTS and ORDERS in the environment set the size.
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { exchange } from "#fixtures/webhooks";
import { TestCluster } from "../../faults/failover/cluster.ts";
import { createNetwork } from "../../faults/failover/network.ts";
import { ask, Orders, openAccounts, range, type Server, sql } from "./customers.ts";
import { expectEnd } from "./servers.ts";
import { BALANCE, Ledger, serveShop, WAYS } from "./shop.ts";

const OBJECTS = Number(process.env["OBJECTS"] ?? 1_200);
const ORDERS = Number(process.env["ORDERS"] ?? 42);
/** On most machines, timers that are set just before the import fire after it. */
const SLEEP_MS = 25_000 + OBJECTS;
const CUSTOMERS = range(20);
const ODD_KEY = encodeURIComponent("ü/'%\" 😀");

vi.setConfig({ testTimeout: 300_000 + 10 * OBJECTS });

const ledger = new Ledger();
const orders = new Orders(ledger);
const closers: (() => unknown)[] = [];
let source: NodeProcess;
let single: NodeProcess;
let cluster: TestCluster;
let target: Server;
let early: string[];
let late: string[];
let registry: unknown;
let receipts: unknown;

beforeAll(async () => {
  const settings = { DEFAULT_NUM_PARTITIONS: "4" };
  source = await NodeProcess.start({ target: "original", settings });
  closers.push(() => source.dispose());
  single = await NodeProcess.start({ settings });
  closers.push(() => single.dispose());
});

afterAll(async () => {
  for (const close of closers) await close();
});

test("the shop runs on the original", async () => {
  const { admin, ingress } = source;
  const rule = { pattern: "lane", limits: { concurrency: 1 }, description: "one at a time" };
  await ask("PUT", `${admin}/limits/rules`, [rule]);
  const gone = await register();
  await register();
  await expect.poll(() => ask("POST", `${ingress}/Supplier/receipt`, false)).toBeTypeOf("string");
  await openAccounts(source, OBJECTS);
  await ask("POST", `${ingress}/Account/${ODD_KEY}/add`, BALANCE);
  early = await orders.place(source, WAYS, 5_000);
  late = await orders.place(source, ["long", "awakeable", "call"]);
  // The orders so far stay on the second deployment.
  await register();
  gone.close();
  await ask("PATCH", `${admin}/services/Account`, { journal_retention: "3h", abort_timeout: "7m" });
  for (const till of ["send/Till/first", "send/Till/second", "scope/lane/send/Till/third"]) {
    await ask("POST", `${ingress}/restate/${till}/close`);
    for (const at of CUSTOMERS) await ask("POST", `${ingress}/restate/${till}/serve`, at);
  }
  await ask("POST", `${admin}/services/Till/state`, { object_key: "first", new_state: {} });
  await exchange("POST", `${ingress}/Till/${encodeURIComponent("\ufeffodd")}/odd`);
  await editTill({ before: [49] });
  receipts = await askForReceipts(source);
  await expect.poll(() => pausedOn(source)).toHaveLength(1);
  registry = await registryOf(source);
});

async function register() {
  const shop = await serveShop(ledger);
  closers.push(shop.close);
  const extras = { additional_headers: { "x-key": "secret" }, metadata: { team: "shop" } };
  await ask("POST", `${source.admin}/deployments`, { uri: shop.uri, ...extras });
  return shop;
}

function editTill(new_state: object) {
  return ask("POST", `${source.admin}/services/Till/state`, { object_key: "idle", new_state });
}

function startImport({ admin }: Server, ...flags: string[]): StetProcess {
  const words = ["import", "--from", source.admin, "--admin", admin, "--yes", ...flags];
  const started = new StetProcess(words, { folder: source.folder });
  closers.push(() => started.end("SIGKILL"));
  return started;
}

async function release({ admin }: Server): Promise<number> {
  return (await exchange("POST", `${admin}/stet/cluster/cluster.release`, {})).status;
}

function pausedOn(server: Server) {
  return sql(server, "SELECT id FROM sys_invocation WHERE status = 'paused' ORDER BY id");
}

/** The start times of the delayed calls. */
async function laterOn(server: Server): Promise<number[]> {
  const query = "SELECT * FROM sys_invocation WHERE target = 'Till/later/serve' ORDER BY id";
  const rows: { scheduled_start_at: string }[] = await sql(server, query);
  return rows.map((row) => Date.parse(row.scheduled_start_at));
}

/** Each returns a new number unless its result is retained. */
function askForReceipts({ ingress }: Server) {
  const calls = ["receipt", "briefReceipt"].flatMap((name) =>
    [false, true].map((fails) =>
      exchange("POST", `${ingress}/Supplier/${name}`, fails, { "idempotency-key": `${fails}` }),
    ),
  );
  return Promise.all(calls);
}

/** Without the first deployment, which is gone. */
async function registryOf(server: Server) {
  const ids = await sql(server, "SELECT id FROM sys_deployment ORDER BY created_at DESC LIMIT 2");
  const described = [await sql(server, "SELECT pattern, concurrency, description FROM sys_rules")];
  for (const { id } of ids) described.push(await ask("GET", `${server.admin}/deployments/${id}`));
  const sorted = (_key: string, value: unknown) =>
    Array.isArray(value) ? value.toSorted((a, b) => a.name?.localeCompare(b.name)) : value;
  return JSON.parse(JSON.stringify(described, sorted));
}

test("a dry run lists what moves and what cannot, and changes nothing", async () => {
  const command = startImport(single, "--dry-run", "--json");
  await expectEnd(command, 0);

  expect(JSON.parse(command.results)).toMatchObject({
    moves: { deployments: 2, services: 4, rules: 1 },
    obstacles: [],
    losses: [expect.stringMatching(/^Edits of state.*: Till\/first$/)],
    notes: expect.arrayContaining([expect.stringMatching(/unused deployment dp_\w+ stays behind/)]),
  });
  expect(command.results).toContain('can kill calls to Supplier"');
  expect(await expectEnd(startImport(single), 1)).toContain("--accept-losses");
  expect(await registryOf(source)).toEqual(registry);
  expect(await ask("GET", `${single.admin}/stet/import`)).toEqual({});
  expect(existsSync(join(source.folder, "stet-import.json"))).toBe(false);
});

test("after --undo, the original works as before, and Stet cannot be released", async () => {
  const paused = await pausedOn(source);
  const startedMs = performance.now();
  console.log(await expectEnd(startImport(single, "--accept-losses"), 0));
  console.log(`The import took ${Math.round(performance.now() - startedMs)} ms`);
  expect((await exchange("POST", `${source.ingress}/Account/0/add`, 1)).status).toBe(400);
  await editTill({ after: [49] });
  const repeat = await expectEnd(startImport(single, "--accept-losses"), 1);
  expect(repeat).toContain("IMPORT_SOURCE_CHANGED");

  await expectEnd(startImport(single, "--undo"), 0);

  expect(await release(single)).toBe(409);
  expect(await registryOf(source)).toEqual(registry);
  expect(await pausedOn(source)).toEqual(paused);
  await orders.unblock(source, early);
  await orders.expectDone(source, early);
  await orders.approve(source, "first");
  await expect.poll(() => ledger.served.get("first")).toEqual(CUSTOMERS);
  expect(await expectEnd(startImport(single, "--dry-run"), 1)).toContain("an earlier import");
  await single.end("SIGKILL");
});

test("an import waits for a running step, and outlasts a killed command and a killed node", async () => {
  const keyFile = join(source.folder, "master.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"), { mode: 0o600 });
  const environment = { ENCRYPTION__MASTER_KEY_FILE: keyFile };
  const size = { network: await createNetwork(3), nodeCount: 3, partitionCount: 6 };
  cluster = await TestCluster.start({ target: "stet", ...size, environment });
  closers.push(() => cluster.dispose());
  target = cluster.nodes[0]?.process as Server;
  // Restate suspends the older orders after a minute. The newer ones will still be running.
  const running = "SELECT id FROM sys_invocation WHERE status = 'running'";
  await expect.poll(() => sql(source, running), { timeout: 120_000, interval: 1_000 }).toEqual([]);
  const ways = range(ORDERS / WAYS.length).flatMap(() => WAYS);
  const [approved = "", slow = ""] = await orders.place(source, ["awakeable", "step"]);
  late.push(...(await orders.place(source, ways, SLEEP_MS)));
  for (const at of CUSTOMERS)
    await ask("POST", `${source.ingress}/Till/later/serve/send?delay=${SLEEP_MS}ms`, at);
  await expect.poll(() => pausedOn(source)).toHaveLength(ways.length / WAYS.length);
  await expect.poll(() => ledger.awakeables.has(approved) && ledger.served.has(slow)).toBe(true);
  const paused = await pausedOn(source);
  const delayed = await laterOn(source);

  const first = startImport(target);
  await first.whenSaid(`(Order/${slow}/run) is in a step`);
  ledger.slowStep.resolve();
  await first.whenSaid("Comparing");
  await first.end("SIGKILL");
  const { attemptCount } = ledger;
  await orders.approve(source, approved);
  const second = startImport(target);
  await second.whenSaid("standstill");
  await second.whenSaid("Copying");
  cluster.signal(2, "SIGKILL");
  console.log(await expectEnd(second, 0));

  expect(second.output).toContain("would be lost:\n  - Supplier/open\nThe import");
  expect(ledger.attemptCount).toBe(attemptCount);
  expect(await registryOf(target)).toMatchObject(registry as object);
  expect(await pausedOn(target)).toEqual(paused);
  // To keep their order, calls to one object may move within their second.
  const shifts = (await laterOn(target)).map((ms, at) => ms - (delayed[at] ?? Number.NaN));
  expect(shifts.map((ms) => ms >= 0 && ms < 1_000)).toEqual(CUSTOMERS.map(() => true));
  expect((await exchange("POST", `${target.ingress}/Account/0/add`, 1)).status).toBe(503);
});

test("after the release, everything ends, each step has run once, and the accounts add up", async () => {
  expect(await release(target)).toBe(200);
  await expect.poll(() => askForReceipts(target)).toEqual(receipts);
  await orders.unblock(target, late);
  for (const till of ["second", "third"]) await orders.approve(target, till);

  await orders.expectDone(target, orders.all.keys());
  const unfinished = "SELECT target, status FROM sys_invocation WHERE status <> 'completed'";
  await expect.poll(() => sql(target, unfinished)).toEqual([]);
  const tills = ["first", "second", "third", "later"].map((name) => [name, CUSTOMERS]);
  const slow = [...orders.all.keys()].find((name) => name.startsWith("step"));
  expect(Object.fromEntries(ledger.served)).toEqual(Object.fromEntries([...tills, [slow, [0]]]));
  const accounts: { key: string; value: string }[] = await sql(
    target,
    "SELECT service_key AS key, value_utf8 AS value FROM state WHERE service_name = 'Account'",
  );
  const changed = accounts.flatMap(({ key, value }) => (+value === BALANCE ? [] : [[key, +value]]));
  expect([accounts.length, Object.fromEntries(changed)]).toEqual([OBJECTS + 1, orders.balances()]);
  for (const path of [`call/Account/${ODD_KEY}`, "scope/tenant-0/call/Account/9"])
    expect(await ask("POST", `${target.ingress}/restate/${path}/add`, 0)).toBe(BALANCE);
});

test("the disks of the cluster have the imported contents only encrypted", () => {
  const [name = ""] = early;
  const payment = ledger.steps.get(name)?.[0]?.split(" ")[1] ?? "";
  const isStored = (text: string) =>
    spawnSync("grep", ["-rqaF", text, cluster.folder]).status === 0;

  expect([isStored(name), isStored(payment)]).toEqual([true, false]);
});

test("a released cluster refuses a repeat and --undo", async () => {
  expect(await expectEnd(startImport(target), 1)).toContain("The cluster must be new");
  expect(await expectEnd(startImport(target, "--undo"), 1)).toContain("--force");
});
