// Method: whole nodes under virtual time, with the default bounds and the default retry policy.
// Handlers and the deployment keep the ledger. `unit/runtime/invoker/retries/` has the pace.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { assertPresent } from "#base/assert";
import { type InvocationId, queueIdOf } from "#core/model/index";
import { DataDirectory } from "../../cluster/membership/data-directory.ts";
import {
  decodeNodesDocument,
  encodeNodesDocument,
  NODES_DOCUMENT,
} from "../../cluster/membership/nodes-document.ts";
import { editDocument } from "../../cluster/metadata/edit-document.ts";
import { BackedUpBank, type BankOptions } from "./nodes/backed-up-bank.ts";
import { leaderOf } from "./nodes/node-checks.ts";
import type { Handler } from "./nodes/sim-attempt.ts";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const CALLS = 130;
const SECRET = "the card of a customer";
const TWICE = { retryPolicyInitialInterval: HOUR, retryPolicyMaxInterval: HOUR };
const handlers = [
  { name: "charge" },
  { name: "brief", retryPolicyMaxAttempts: 10 },
  { name: "twice", ...TWICE, retryPolicyMaxAttempts: 2 },
];
const services = [{ name: "Pay", ty: "SERVICE", handlers }];
const folder = mkdtempSync(join(tmpdir(), "retry-table-"));

afterAll(() => rmSync(folder, { recursive: true }));

async function start(options: Partial<BankOptions> = {}) {
  const ledger = { isBroken: false, starts: [] as number[], ends: [] as number[] };
  const handler: Handler = async (attempt, input) => {
    ledger.starts.push(input as number);
    if (ledger.isBroken) attempt.fail(SECRET);
    ledger.ends.push(input as number);
  };
  const own = { services, handlers: new Map(handlers.map(({ name }) => [`Pay/${name}`, handler])) };
  const settings = { partitionCount: 2, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 };
  const bank = await BackedUpBank.start({
    ...{ seed: 1, machines: 1, ...own, ...options },
    settings: { ...settings, ...options.settings },
  });
  const send = async (path: string, count: number) => {
    const ids: InvocationId[] = [];
    for (let json = 0; json < count; json++) {
      const sent = bank.caller().request({ port: "ingress", method: "POST", path, json });
      const id = (await bank.world.settle(sent, MINUTE)).headers.get("x-restate-id");
      ids.push(id as InvocationId);
    }
    return ids;
  };
  return { bank, ledger, own, send, ...viewsOf(bank) };
}

function viewsOf(bank: BackedUpBank) {
  const invokers = () => bank.cluster.servers.flatMap(({ run }) => run?.node?.invoker ?? []);
  return {
    inMemory: () => invokers().flatMap((invoker) => [...invoker.attempts()]).length,
    counted: () => invokers().reduce((sum, one) => sum + one.statistics().invocations, 0),
    view: async (id: InvocationId | undefined) =>
      (await bank.manage("GET", `/stet/invocations/${id}`)).json as Record<string, unknown>,
  };
}

const numbers = (count: number) => [...Array(count).keys()];
const sorted = (all: readonly number[]) => all.toSorted((a, b) => a - b);

test("an outage leaves nothing in memory and little in the log, also after a failover", async () => {
  const options = { machines: 3, settings: { nodeCopies: 3, partitionCount: 1 } };
  const { bank, ledger, send, inMemory, counted, view } = await start(options);
  const { world, cluster, deployment } = bank;
  deployment.faults.isDown = true;
  const ids = await send("/Pay/charge/send", CALLS);
  await world.runFor(MINUTE);

  leaderOf(cluster.servers, 0)?.crash();
  await world.runFor(5_000);
  await cluster.recover();
  const logged = () => leaderOf(cluster.servers, 0)?.host?.processor(0)?.appliedIndex ?? 0;
  const [triedBefore, loggedBefore] = [deployment.attemptCount, logged()];
  await world.runFor(MINUTE);

  // A hundred calls make their retries, and a few more if some were under way at the count.
  const tried = deployment.attemptCount - triedBefore;
  expect(tried).toBeGreaterThan(10);
  expect(tried).toBeLessThanOrEqual(102);
  expect(logged() - loggedBefore).toBeLessThanOrEqual(2 * tried + 2);
  expect(inMemory()).toBeLessThanOrEqual(1);
  expect(Math.abs(counted() - CALLS)).toBeLessThanOrEqual(1);
  expect(JSON.stringify(await view(ids[0]))).toContain("when its deployment is back");

  await world.settle(bank.caller().operate(ids[0] as InvocationId, "kill"));
  await world.settle(bank.caller().operate(ids[1] as InvocationId, "pause"));
  deployment.faults.isDown = false;
  await world.runFor(2_000);

  expect(sorted(ledger.ends)).toEqual(numbers(CALLS).slice(2));
  expect([counted(), (await view(ids[1]))["state"]]).toEqual([0, "paused"]);
  await cluster.converge();
});

test.each([
  ["refused connections", undefined, 1],
  ["a proxy's 502", 502, 1],
  ["refused connections and a failover", undefined, 3],
  ["a proxy's 503 and a failover", 503, 3],
])("a few calls start when their deployment is back after %s", async (_, status, machines) => {
  const { bank, ledger, send, view } = await start({
    machines,
    settings: { nodeCopies: machines },
  });
  const { world, cluster, deployment } = bank;
  Object.assign(deployment.faults, { isDown: true, proxyStatus: status });
  const ids = await send("/Pay/charge/send", 6);
  const [withPolicy] = await send("/Pay/twice/send", 1);

  // The eighth attempts come after 64 to 83 s, and the ninth a minute or more later.
  await world.runFor(90_000);
  expect(JSON.stringify(await view(ids[0]))).toContain("when its deployment is back");
  if (machines === 1) expect(deployment.attemptCount).toBe(6 * 8 + 1);
  else leaderOf(cluster.servers, 0)?.crash();
  deployment.faults.isDown = false;
  await world.runFor(machines === 1 ? 3_000 : 10_000);

  expect(sorted(ledger.ends)).toEqual(numbers(6));
  expect(await view(withPolicy)).toMatchObject({ state: "failing" });
  await world.runFor(10_000);
  const { probeCount } = deployment;
  await world.runFor(10_000);
  expect(deployment.probeCount).toBe(probeCount);
});

test("calls run after a stop of two hours, although the node starts before the worker", async () => {
  const { bank, ledger, send } = await start();
  const { world, cluster, deployment } = bank;
  deployment.faults.isDown = true;
  await send("/Pay/charge/send", CALLS);
  await world.runFor(MINUTE);
  cluster.servers[0]?.crash();
  await world.runFor(2 * HOUR);

  await cluster.recover();
  await world.runFor(20_000);
  expect(bank.conditions).toEqual(["DEPLOYMENT_UNREACHABLE"]);
  deployment.faults.isDown = false;
  await world.runFor(3_000);

  expect(sorted(ledger.ends)).toEqual(numbers(CALLS));
});

test("an outage that does not end pauses each call when its policy does", async () => {
  const { bank, send, counted, view } = await start();
  bank.deployment.faults.isDown = true;
  const ids = await send("/Pay/brief/send", CALLS);

  // The nine back-offs take 183 s, and their jitter adds up to 30 %.
  await bank.world.runFor(180_000);
  expect(counted()).toBeGreaterThanOrEqual(CALLS - 1);
  await bank.world.runFor(MINUTE);

  expect([counted(), (await view(ids.at(-1)))["state"]]).toEqual([0, "paused"]);
});

test("a retry keeps its time and its error in a restore with other partitions", async () => {
  const masterKeyFile = join(folder, "key");
  writeFileSync(masterKeyFile, randomBytes(32).toString("base64"));
  const backup = { intervalMs: undefined, archiveIntervalMs: undefined };
  const { bank, ledger, own, send } = await start({ backup, encryption: { masterKeyFile } });
  ledger.isBroken = true;
  const ids = await send("/Pay/twice/send", 8);
  await bank.world.runFor(MINUTE);
  await bank.backUp();
  const objects = [...bank.store.objects.values()];
  expect(objects.filter((each) => JSON.stringify(each).includes(SECRET))).toEqual([]);

  const copy = await bank.restored({ restoreBackup: "latest", restorePartitions: 3 }, own);
  await copy.world.runFor(50 * MINUTE);

  const { counted, view } = viewsOf(copy);
  expect([sorted(ledger.starts), counted()]).toEqual([numbers(8), 8]);
  expect(await view(ids[0])).toMatchObject({ state: "failing", failure: { message: SECRET } });
  ledger.isBroken = false;
  await copy.world.runFor(30 * MINUTE);
  expect([sorted(ledger.ends), ledger.starts.length]).toEqual([numbers(8), 16]);
});

test("a retry that was planned before an upgrade's finish keeps its time after it", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(6);
  onTestFinished(() => format.mockRestore());
  const { bank, ledger, send, inMemory, view } = await start();
  ledger.isBroken = true;
  const [id] = await send("/Pay/twice/send", 8);
  await bank.world.runFor(MINUTE);
  expect(inMemory()).toBe(8);

  // This build has made the cluster, so its document has no upgrade to finish yet.
  const { metadata } = assertPresent(bank.cluster.servers[0]?.cluster, "the node runs");
  const unfinishing = editDocument(
    metadata,
    NODES_DOCUMENT,
    (stored) =>
      stored && encodeNodesDocument({ ...decodeNodesDocument(stored.contents), format: 6 }),
  );
  await bank.world.settle(unfinishing);
  format.mockRestore();
  await bank.operate("cluster.finishUpgrade");
  await bank.world.runFor(MINUTE);
  expect(inMemory()).toBe(0);
  bank.cluster.servers[0]?.crash();
  await bank.cluster.recover();
  await bank.world.runFor(50 * MINUTE);

  expect([ledger.starts.length, await view(id)]).toMatchObject([8, { state: "failing", tries: 1 }]);
  await bank.world.runFor(30 * MINUTE);
  expect([ledger.starts.length, await view(id)]).toMatchObject([16, { state: "paused" }]);
});

test("a retry whose key is destroyed ends without its back-off, and no other does", async () => {
  const masterKeyFile = join(folder, "other-key");
  writeFileSync(masterKeyFile, randomBytes(32).toString("base64"));
  const { bank, ledger, send, counted, view } = await start({ encryption: { masterKeyFile } });
  ledger.isBroken = true;
  const [ofAcme] = await send("/restate/scope/acme/send/Pay/twice", 3);
  const [ofOther] = await send("/restate/scope/other/send/Pay/twice", 2);
  await bank.world.runFor(MINUTE);

  await bank.operate("keys.destroy", { scope: "acme" });
  await bank.world.runFor(MINUTE);

  expect([counted(), ledger.starts.length]).toEqual([2, 5]);
  expect(JSON.stringify(await view(ofAcme))).not.toContain(SECRET);
  expect(await view(ofOther)).toMatchObject({ state: "failing" });
});

test.each(["open", "paused"])("a destroyed key frees permits in a queue that is %s", async (is) => {
  const masterKeyFile = join(folder, "permit-key");
  writeFileSync(masterKeyFile, randomBytes(32).toString("base64"));
  let grants = 0;
  const hold: Handler = async (attempt) => {
    const acquire = { service: "stet.limits", handler: "acquire" };
    await attempt.value(await attempt.call(acquire, { limit: "model" }));
    grants++;
    await attempt.value(attempt.awakeable().awaited);
  };
  const own = new Map([["Pay/charge", hold]]);
  const { bank, send, view } = await start({ encryption: { masterKeyFile }, handlers: own });
  const rules = [{ pattern: "model", concurrency: 1 }];
  await bank.manage("PUT", "/stet/rule-sets/test", { rules });
  const [ofAcme] = await send("/restate/scope/acme/send/Pay/charge", 1);
  await bank.world.runFor(MINUTE);
  await send("/restate/scope/other/send/Pay/charge", 1);
  await bank.world.runFor(3 * MINUTE);
  expect(grants).toBe(1);
  if (is === "paused") {
    const id = ofAcme as InvocationId;
    const stores = [0, 1].map((n) => leaderOf(bank.cluster.servers, n)?.host?.processor(n)?.store);
    const read = stores.find((store) => store?.isLocal(id))?.read((all) => all.invocations.get(id));
    const { metadata } = assertPresent(await bank.world.settle(Promise.resolve(read)), "it waits");
    const path = `/vqueues/${queueIdOf({ id, ...metadata })}/pause`;
    expect((await bank.manage("POST", path)).status).toBeLessThan(300);
  }

  await bank.operate("keys.destroy", { scope: "acme" });
  await bank.world.runFor(2 * MINUTE);

  expect(grants).toBe(2);
  expect(await view(ofAcme)).toMatchObject({ state: "failed" });
});

test("a call that keeps failing stays in health while it waits, until it is killed", async () => {
  const { bank, ledger, send, inMemory } = await start();
  ledger.isBroken = true;
  const [id] = await send("/Pay/charge/send", 1);

  await bank.world.runFor(25 * MINUTE);
  expect([inMemory(), bank.conditions]).toEqual([0, ["INVOCATIONS_KEEP_FAILING"]]);
  await bank.world.settle(bank.caller().operate(id as InvocationId, "kill"));
  await bank.world.runFor(MINUTE);

  expect(bank.conditions).toEqual([]);
});
