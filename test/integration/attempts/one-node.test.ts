// A single node stops, restarts and pauses calls, and neither repeats a step nor forgets a retry.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { NodeProcess } from "#fixtures/node-process";
import { exchange } from "#fixtures/webhooks";
import { begin, deployJobs, finish, repeatsOf, resultOf, startsOf, whenStarted } from "./jobs.ts";

let node: NodeProcess;
let undeploy: () => void;

beforeAll(async () => {
  node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "2" } });
  undeploy = await deployJobs(node.admin);
});

afterAll(async () => {
  await node?.dispose();
  undeploy?.();
});

async function rowOf(id: string): Promise<Record<string, unknown>> {
  const columns = "status, retry_count, next_retry_at, last_failure, pinned_deployment_id";
  const query = `SELECT ${columns} FROM sys_invocation WHERE id = '${id}'`;
  const accept = { accept: "application/json" };
  return (await exchange("POST", `${node.admin}/query`, { query }, accept)).json.rows[0];
}

const whenIn = (id: string, status: string) =>
  eventually(async () => expect(await rowOf(id)).toMatchObject({ status }));
const operate = (id: string, action: string) =>
  exchange("PATCH", `${node.admin}/invocations/${id}/${action}`);

async function startAgain(): Promise<void> {
  await node.whenEnded();
  node.spawn();
  await node.whenReady();
}

test("a retry keeps its count, its time and its error through a crash and a stop", async () => {
  const handlers = ["byPolicy", "byStep", "byError"];
  const ids = await Promise.all(handlers.map((name) => begin(node.ingress, `Jobs/${name}`, name)));
  for (const id of ids) await whenIn(id, "backing-off");
  const before = await Promise.all(ids.map(rowOf));

  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    node.signal(signal);
    await startAgain();
    for (const id of ids) await whenIn(id, "backing-off");
  }

  expect(await Promise.all(ids.map(rowOf))).toEqual(before);
  expect(handlers.map(startsOf)).toEqual([1, 1, 1]);
  const [byPolicy = "", byStep = ""] = ids;
  for (const id of [byPolicy, byStep]) await operate(id, "resume");
  await whenIn(byPolicy, "paused");
  expect(await resultOf(node.ingress, byStep)).toMatchObject({ message: "no bank" });
  expect(handlers.map(startsOf)).toEqual([2, 2, 1]);
});

test("a step learns the number of its retry", async () => {
  const { json } = await exchange("POST", `${node.ingress}/Jobs/third`);

  expect(json).toBe("another provider");
  expect(["attempt undefined", "attempt 2"].map(startsOf)).toEqual([1, 1]);
});

test("a silent step still times out, and counts as cut off", async () => {
  const id = await begin(node.ingress, "Jobs/silent", "silent");

  await eventually(async () => {
    const metrics = await (await fetch(`${node.node}/metrics`)).text();
    expect(metrics).toMatch(/^stet_steps_cut_off_total{.*cause="timeout".*} 1$/m);
  });
  finish("silent");

  expect([await resultOf(node.ingress, id), startsOf("silent")]).toEqual(["silent", 2]);
});

test("a node that stops names its running steps, and lets them finish", async () => {
  const calls = { a: "Jobs/awaited", b: "Jobs/beside", c: "Plain/awaited", d: "Jobs/announced" };
  const ids = [];
  for (const [name, handler] of Object.entries(calls))
    ids.push(await begin(node.ingress, handler, name));

  node.signal("SIGTERM");
  await node.whenSaid("Waiting for running steps");
  // Earlier versions gave up after five seconds.
  await sleep(5_500);
  expect(node.log).toContain(`${ids[0]} Jobs/awaited`);
  for (const name of Object.keys(calls)) finish(name);
  await startAgain();

  const results = await Promise.all(ids.map((id) => resultOf(node.ingress, id)));
  expect(results).toEqual(Object.keys(calls));
  const steps = results.flatMap((name) => [`${name}`, `${name} next`]);
  expect(steps.map(startsOf)).toEqual(steps.map(() => 1));
  expect(node.log).not.toContain("Stopping although");
});

test("stops at any moment repeat no step of handlers that wake", async () => {
  const names = Array.from({ length: 50 }, (_, index) => `woken-${index}`);
  const sent = names.map((name) => exchange("POST", `${node.ingress}/Jobs/drowsy/send`, name));
  const ids = (await Promise.all(sent)).map(({ json }) => json.invocationId);

  for (let stops = 0; stops < 3; stops++) {
    await sleep(200);
    node.signal("SIGTERM");
    await startAgain();
  }

  expect(await Promise.all(ids.map((id) => resultOf(node.ingress, id)))).toEqual(names);
  expect(names.flatMap(repeatsOf)).toEqual([]);
});

test.each(["beside", "announced"])("a pause keeps the result of a step: %s", async (name) => {
  const id = await begin(node.ingress, `Jobs/${name}`, name);

  await operate(id, "pause");
  await sleep(200);
  finish(name);
  await whenIn(id, "paused");
  await operate(id, "resume");

  expect([await resultOf(node.ingress, id), startsOf(name)]).toEqual([name, 1]);
});

test("a pause keeps the result of a step that starts just after it", async () => {
  const id = await begin(node.ingress, "Jobs/unhurried", "unhurried");

  await operate(id, "pause");
  finish("unhurried");
  await whenIn(id, "paused");
  await operate(id, "resume");

  expect([await resultOf(node.ingress, id), startsOf("unhurried next")]).toEqual(["unhurried", 1]);
});

test.each(["Jobs", "Plain"])("pauses at any moment repeat no short step of %s", async (service) => {
  const names = Array.from({ length: 50 }, (_, index) => `${service}-${index}`);
  const statuses = new Set<number>();

  const results = names.map(async (name, index) => {
    const { json } = await exchange("POST", `${node.ingress}/${service}/busy/send`, name);
    await sleep(index * 4);
    const { status } = await operate(json.invocationId, "pause");
    if (status === 202) await whenIn(json.invocationId, "paused");
    statuses.add(status);
    await operate(json.invocationId, "resume");
    return resultOf(node.ingress, json.invocationId);
  });

  expect(await Promise.all(results)).toEqual(names);
  expect(statuses).toContain(202);
  expect(names.flatMap(repeatsOf)).toEqual([]);
});

test("compensations run through if a call is cancelled while its pause waits", async () => {
  const id = await begin(node.ingress, "Jobs/saga", "saga");

  await operate(id, "pause");
  await operate(id, "cancel");

  expect(await resultOf(node.ingress, id)).toBe("undone");
  finish("saga");
});

test("a cancellation reaches a step that has outlasted the inactivity timeout", async () => {
  const id = await begin(node.ingress, "Jobs/long", "cancelled");
  await sleep(4_500);

  await operate(id, "cancel");

  expect(await resultOf(node.ingress, id)).toMatchObject({ code: 409 });
  expect(startsOf("cancelled")).toBe(1);
});

test("a call that is paused before its first step resumes on the latest code", async () => {
  const id = await begin(node.ingress, "Jobs/unhurried", "moved");
  onTestFinished(await deployJobs(node.admin));
  const latest = (await exchange("GET", `${node.admin}/services/Jobs`)).json.deployment_id;

  await operate(id, "pause");
  const resumed = operate(id, "resume?deployment=latest");
  await sleep(200);
  finish("moved");

  expect([(await resumed).status, await resultOf(node.ingress, id)]).toEqual([200, "moved"]);
  expect([(await rowOf(id))["pinned_deployment_id"], startsOf("moved next")]).toEqual([latest, 1]);
});

test("a deployment is not drained while it runs the step of a call that has moved", async () => {
  onTestFinished(await deployJobs(node.admin));
  const id = await begin(node.ingress, "Jobs/awaited", "leaving");
  const old = (await rowOf(id))["pinned_deployment_id"];
  onTestFinished(await deployJobs(node.admin));
  const remove = () => exchange("DELETE", `${node.admin}/deployments/${old}?require_drained=true`);

  await operate(id, "pause");
  await operate(id, "resume?deployment=latest");
  await eventually(async () => expect((await rowOf(id))["pinned_deployment_id"]).not.toBe(old));
  expect((await remove()).json.message).toContain(`${old} is needed by`);
  finish("leaving");

  expect([await resultOf(node.ingress, id), startsOf("leaving")]).toEqual(["leaving", 1]);
  await eventually(async () => expect((await remove()).status).toBe(202));
});

test("a call that moves during overlapping steps starts no more on its old deployment", async () => {
  onTestFinished(await deployJobs(node.admin));
  const id = await begin(node.ingress, "Jobs/overlapping", "pool");
  await whenStarted("pool long");
  onTestFinished(await deployJobs(node.admin));

  await operate(id, "pause");
  await operate(id, "resume?deployment=latest");
  finish("pool");
  await sleep(1_000);
  expect(startsOf("pool next")).toBe(0);
  finish("pool long");

  expect(await resultOf(node.ingress, id)).toBe("pool");
  expect(["pool", "pool long", "pool next"].map(startsOf)).toEqual([1, 1, 1]);
});
