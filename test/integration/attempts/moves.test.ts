// The leader of a partition moves while steps run, and none of them starts again.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { runBuilt } from "#fixtures/run-built";
import { exchange } from "#fixtures/webhooks";
import { type ClusterNode, TestCluster } from "../../faults/failover/cluster.ts";
import { begin, deployJobs, finish, resultOf, serveLate, startsOf } from "./jobs.ts";

const HANDLERS = ["Jobs/awaited", "Jobs/beside", "Jobs/announced", "Plain/awaited"];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.ofThree({ partitionCount: 1 });
  const admin = `http://${cluster.nodes[0]?.addresses.admin}`;
  cluster.onClose(await deployJobs(admin, cluster.network.deploymentHost));
});

afterAll(() => cluster?.[Symbol.asyncDispose]());

async function findLeader(): Promise<ClusterNode> {
  return await eventually(async () => {
    const leader = cluster.nodes[(await cluster.leaders()).get(0) ?? -1];
    if (leader === undefined) throw new Error("The partition has no leader");
    return leader;
  });
}

const after = ({ index }: ClusterNode) => cluster.nodes[(index + 1) % 3] as ClusterNode;
const ingressOf = ({ addresses }: ClusterNode) => `http://${addresses.ingress}`;
const stet = (at: ClusterNode, command: string) =>
  runBuilt([...command.split(" "), "--yes"], { env: { STET_ADDRESS: at.process.node } });

async function moveTo(node: ClusterNode): Promise<void> {
  const { exitCode, stderr } = await stet(
    node,
    `partitions leadership transfer 0 --node ${node.name}`,
  );
  expect(exitCode, stderr).toBe(0);
  await eventually(async () => expect(await findLeader()).toBe(node));
}

/** Starts a step in each kind of handler. The returned function ends them, and checks them. */
async function beginAll(
  label: string,
  via: ClusterNode,
  handlers = HANDLERS,
): Promise<() => Promise<void>> {
  const names = handlers.map((handler) => `${label} ${handler}`);
  const ids = await Promise.all(
    handlers.map((handler, index) => begin(ingressOf(via), handler, names[index] ?? "")),
  );
  return async () => {
    for (const name of names) finish(name);
    expect(await Promise.all(ids.map((id) => resultOf(ingressOf(via), id)))).toEqual(names);
    const steps = names.flatMap((name) => [name, `${name} next`]);
    expect(steps.map(startsOf)).toEqual(steps.map(() => 1));
  };
}

test.each([1, 2, 3])("steps outlive %i moves of their leader", async (count) => {
  const check = await beginAll(`moved ${count}`, await findLeader());

  for (let moves = 0; moves < count; moves++) await moveTo(after(await findLeader()));

  await check();
});

test("a step of the former leader shows as running, and gets a cancellation", async () => {
  const former = await findLeader();
  const id = await begin(ingressOf(former), "Jobs/awaited", "cancelled");
  await moveTo(after(former));
  const admin = `http://${after(former).addresses.admin}`;

  await eventually(async () => {
    const { json } = await exchange("GET", `${admin}/stet/invocations/${id}`);
    expect(json).toMatchObject({ state: "running" });
    const query = "SELECT id FROM sys_invocation WHERE status = 'running'";
    const found = await exchange(
      "POST",
      `${admin}/query`,
      { query },
      { accept: "application/json" },
    );
    expect(found.json.rows).toContainEqual({ id });
  });
  await exchange("PATCH", `${admin}/invocations/${id}/cancel`);

  expect(await resultOf(ingressOf(former), id)).toMatchObject({ code: 409 });
  expect(startsOf("cancelled")).toBe(1);
});

test("a deployment is not drained while a former leader runs a moved call's step", async () => {
  const former = await findLeader();
  const admin = `http://${after(former).addresses.admin}`;
  const old = (await exchange("GET", `${admin}/services/Jobs`)).json.deployment_id;
  const remove = () => exchange("DELETE", `${admin}/deployments/${old}?require_drained=true`);
  const id = await begin(ingressOf(former), "Jobs/awaited", "left");
  cluster.onClose(await deployJobs(admin, cluster.network.deploymentHost));
  await moveTo(after(former));

  await exchange("PATCH", `${admin}/invocations/${id}/pause`);
  const moved = await exchange("PATCH", `${admin}/invocations/${id}/resume?deployment=latest`);

  expect([moved.status, (await remove()).status]).toEqual([200, 409]);
  finish("left");
  expect([await resultOf(ingressOf(former), id), startsOf("left")]).toEqual(["left", 1]);
  await eventually(async () => expect((await remove()).status).toBe(202));
});

test("a leader that gets SIGTERM hands over at once, and ends after its steps", async () => {
  const former = await findLeader();
  const check = await beginAll("stopped", after(former));

  cluster.signal(former.index, "SIGTERM");
  await former.process.whenSaid("Waiting for running steps");

  expect(await findLeader()).not.toBe(former);
  await check();
  expect(await cluster.exited(former.index)).toBe(0);
  cluster.startNode(former.index);
  await cluster.waitUntilSettled();
});

test("steps that are older than three seconds outlive a freeze in which they end", async () => {
  const frozen = await findLeader();
  const check = await beginAll("frozen", after(frozen), ["Jobs/awaited", "Jobs/announced"]);
  await sleep(3_100);

  cluster.freeze(frozen.index, "SIGSTOP");
  const checked = check();
  await sleep(4_000);
  cluster.freeze(frozen.index, "SIGCONT");

  await checked;
  await cluster.waitUntilSettled();
});

test("a pause during a freeze keeps a step that is older than three seconds", async () => {
  const frozen = await findLeader();
  const [ingress, admin] = [ingressOf(after(frozen)), `http://${after(frozen).addresses.admin}`];
  const id = await begin(ingress, "Jobs/awaited", "held");
  await sleep(3_100);

  cluster.freeze(frozen.index, "SIGSTOP");
  await sleep(4_000);
  const { status } = await exchange("PATCH", `${admin}/invocations/${id}/pause`);
  cluster.freeze(frozen.index, "SIGCONT");
  finish("held");
  await eventually(async () => {
    const { json } = await exchange("GET", `${admin}/stet/invocations/${id}`);
    expect(json).toMatchObject({ state: "paused" });
  });
  await exchange("PATCH", `${admin}/invocations/${id}/resume`);

  expect([status, await resultOf(ingress, id), startsOf("held")]).toEqual([202, "held", 1]);
  await cluster.waitUntilSettled();
});

test("a thawed leader drops a request that has waited for its connection", async () => {
  const frozen = await findLeader();
  const worker = await serveLate(cluster.network.deploymentHost);
  cluster.onClose(worker.close);
  await cluster.register(worker.uri);
  worker.isBusy = true;
  const { json } = await exchange("POST", `${ingressOf(after(frozen))}/Late/pay/send`);
  await eventually(() => expect(worker.backlog.length).toBeGreaterThan(0));

  cluster.freeze(frozen.index, "SIGSTOP");
  await sleep(100);
  worker.isBusy = false;
  expect(await resultOf(ingressOf(after(frozen)), json.invocationId)).toBe("paid");
  worker.backlog.forEach(worker.accept);
  await sleep(100);
  cluster.freeze(frozen.index, "SIGCONT");
  await cluster.waitUntilSettled();

  expect(startsOf("late")).toBe(1);
});

test("the steps of a former leader that dies run again", async () => {
  const former = await findLeader();
  const id = await begin(ingressOf(former), "Jobs/awaited", "orphan");
  await moveTo(after(former));

  await cluster.kill(former.index);

  await eventually(() => expect(startsOf("orphan")).toBe(2));
  finish("orphan");
  expect(await resultOf(ingressOf(after(former)), id)).toBe("orphan");
  cluster.startNode(former.index);
  await cluster.waitUntilSettled();
});

test("a drain keeps the only replica of a partition until its steps have ended", async () => {
  const first = await findLeader();
  await stet(first, "config set --replication 1");
  await eventually(async () => {
    const { stdout } = await stet(first, "partitions placement show --json");
    expect(JSON.parse(stdout).partitions).toMatchObject([{ replicas: { length: 1 }, leaving: [] }]);
  });
  const former = await findLeader();
  const check = await beginAll("drained", after(former));

  const drained = stet(after(former), `nodes drain ${former.name}`);
  await eventually(async () => expect(await findLeader()).not.toBe(former));

  await check();
  expect((await drained).exitCode).toBe(0);
});
