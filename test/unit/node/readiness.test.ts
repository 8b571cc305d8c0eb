// Method: node 1 of a made-up cluster, in which each digit is a node.
import { expect, test } from "vitest";
import { encodeJson } from "#base/json-bytes";
import { Readiness } from "../../../src/node/health/readiness.ts";
import { surroundings } from "../cluster/fakes.ts";
import { stub } from "../stub.ts";

const CUT_OFF = "this node reaches no majority of its cluster";

async function start(
  voters: string,
  partitions: readonly string[],
  fitness = {},
  more = {},
  runMs = 0,
) {
  const { world, options } = surroundings();
  const nodesOf = (ids: string) =>
    [...ids].map((id) => ({ nodeId: Number(id), nodeName: id, isAlive: true }));
  const nodes = nodesOf("12345");
  const cluster = {
    calls: { register() {} },
    fitness,
    storageState: "ready",
    membership: { self: nodes[0], nodes: () => nodes },
    catchUp: async () => ({ partitionIds: [], replacedNodeIds: [] }),
    groups: () => [{ confState: { voters: [...voters].map(Number) } }],
    table: { partitions: partitions.map((ids) => ({ replicas: nodesOf(ids) })) },
  };
  const readiness = new Readiness(
    stub({ ...cluster, ...more }),
    world,
    options.clock,
    options.logger,
  );
  await readiness.open();
  await world.runFor(runMs);
  return (living: string, checks: number) => {
    for (const node of nodes) node.isAlive = living.includes(String(node.nodeId));
    for (let i = 0; i < checks; i++) readiness.reportConditions();
    return readiness.obstacle();
  };
}

test.each([
  ["123", ["345"], undefined],
  ["1234", ["345"], CUT_OFF],
  ["345", ["123"], undefined],
  ["345", ["1234"], CUT_OFF],
  ["345", ["123", "345"], undefined],
  ["345", ["123", "345", "345"], CUT_OFF],
])("with nodes 1 and 2 alive, voters %s and partitions %j give: %s", async (voters, all, text) => {
  const obstacleAfter = await start(voters, all);

  expect(obstacleAfter("12", 4)).toBe(text);
});

test("a node is cut off after four checks in a row without a majority", async () => {
  const obstacleAfter = await start("123", ["123"]);
  const steps = [
    ["1", 3],
    ["12", 1],
    ["1", 3],
    ["1", 1],
    ["12345", 1],
  ] as const;

  const obstacles = steps.map(([living, checks]) => obstacleAfter(living, checks));

  expect(obstacles).toEqual([undefined, undefined, undefined, CUT_OFF, undefined]);
});

const BAD_LINK = "this node's link to the others is bad";
const UNFIT = { unfitness: {} };

test.each([
  [true, "12345", [UNFIT, {}], BAD_LINK],
  [true, "12345", [UNFIT, UNFIT], undefined],
  [true, "12345", [UNFIT, { declines: true }], undefined],
  [true, "1234", [UNFIT], undefined],
  [false, "1234", [UNFIT, UNFIT], BAD_LINK],
])(
  "a probation makes a node unready only while most are well (%#)",
  async (isRecovering, living, others, text) => {
    const peers = () => others.map((vitals, at) => ({ nodeId: at + 2, vitals }));
    const unfitness = { cause: "link", isRecovering };
    const obstacleAfter = await start("123", ["123"], { unfitness, peers });

    expect(obstacleAfter(living, 1)).toBe(text);
  },
);

const BEHIND =
  'this node is catching up after its start, with partition 4 and 1 more. If that lasts, see "stet cluster health"';
const LEADER = { partitionId: 4, role: "leader" };

test.each([
  ["has a leader elsewhere", LEADER, 60_000, BEHIND],
  ["may have one on a node that does not answer", undefined, 60_000, BEHIND],
  ["has had none for under 15 s", { ...LEADER, role: "follower" }, 14_900, BEHIND],
  ["has had none for 15 s", { ...LEADER, role: "follower" }, 15_100, undefined],
  ["has a stopped one", { ...LEADER, isStopped: true }, 15_100, undefined],
  ["is the only one without", { ...LEADER, partitionId: 0 }, 15_100, undefined],
])("a partition is awaited unless it is down: it %s", async (_, replica, runMs, text) => {
  const call = async () => (replica ? encodeJson({ replicas: [replica] }) : Promise.reject());
  const catchUp = async () => ({ partitionIds: [4, 5], replacedNodeIds: [] });
  const more = { catchUp, calls: { register() {}, call } };

  const obstacleAfter = await start("123", ["123"], {}, more, runMs);

  expect(obstacleAfter("12345", 1)).toBe(text);
});

test.each([
  ["follows its leader", { group: 5, leaderId: 2, confState: { voters: [1] } }],
  ["reaches no majority", { group: 0, leaderId: 0, confState: { voters: [1, 8, 9] } }],
])("a node that %s awaits a partition for which no peer reports a leader", async (_, group) => {
  const call = async () => encodeJson({ replicas: [] });
  const catchUp = async () => ({ partitionIds: [4, 5], replacedNodeIds: [] });
  const nodes = [1, 8, 9].map((nodeId) => ({
    nodeId,
    nodeName: `${nodeId}`,
    isAlive: nodeId === 1,
  }));
  const membership = { self: nodes[0], nodes: () => nodes };
  const more = { catchUp, membership, calls: { register() {}, call }, groups: () => [group] };

  const obstacleAfter = await start("", ["189"], {}, more, 60_000);

  expect(obstacleAfter("12345", 0)).toBe(BEHIND);
});

test("the leader that a stopped replica remembers is no reason to wait", async () => {
  const call = async () => encodeJson({ replicas: [] });
  const catchUp = async () => ({ partitionIds: [4, 5], replacedNodeIds: [] });
  const group = { group: 5, leaderId: 2, isStopped: true, confState: { voters: [1] } };
  const more = { catchUp, calls: { register() {}, call }, groups: () => [group] };

  const obstacleAfter = await start("", ["123"], {}, more, 60_000);

  expect(obstacleAfter("12345", 0)).toBeUndefined();
});

test.each([
  [[4, 5], "machine", undefined],
  [[4, 5], "node", BEHIND],
  [[], "nobody", "this node is catching up after its start"],
])("behind in %j, beside a thread that says %s, a node gives: %s", async (ids, answer, text) => {
  const thread = { machine: "a", isAlive: true, workerState: "active" };
  const nodes = [1, 2].map((nodeId) => ({ ...thread, nodeId }));
  const more = {
    catchUp: async () => ({ partitionIds: ids, replacedNodeIds: [] }),
    calls: { register() {}, call: async () => encodeJson(answer) },
    membership: { self: nodes[0], nodes: () => nodes },
    groups: () => [{ group: 5, leaderId: 2 }],
  };

  const obstacleAfter = await start("", [], {}, more, 1_000);

  expect(obstacleAfter("", 0)).toBe(text);
});

const threadsOf = (...states: string[]) =>
  states.map((workerState, at) => ({ nodeId: at + 1, machine: "a", workerState }));

test.each([
  ["active", undefined, false],
  ["active", "node", true],
  ["draining", "nobody", false],
  ["draining", "node", true],
  ["draining", undefined, true],
])(
  "beside a thread that is %s and says %s, a leaving one is ready: %s",
  async (state, said, is) => {
    const nodes = threadsOf("draining", state);
    const more = {
      calls: { register() {}, call: async () => (said ? encodeJson(said) : Promise.reject()) },
      membership: { self: nodes[0], nodes: () => nodes },
    };

    const obstacleAfter = await start("", [], {}, more, 60_000);

    expect(obstacleAfter("", 0) === undefined).toBe(is);
  },
);

test.each([
  [[4], "machine"],
  [[], "nobody"],
])("behind in %j, a node is ready beside a leaving thread that says %s", async (ids, answer) => {
  const nodes = threadsOf("active", "draining");
  const more = {
    catchUp: async () => ({ partitionIds: ids, replacedNodeIds: ids }),
    calls: { register() {}, call: async () => encodeJson(answer) },
    membership: { self: nodes[0], nodes: () => nodes },
  };

  const obstacleAfter = await start("", [], {}, more, 1_000);

  expect(obstacleAfter("", 0)).toBeUndefined();
});

test("a node that is behind is ready once a thread says later that its machine is", async () => {
  const nodes = [1, 2].map((nodeId) => ({ nodeId, machine: "a", workerState: "active" }));
  const answers = ["node", "node", "machine"];
  const more = {
    catchUp: async () => ({ partitionIds: [4], replacedNodeIds: [3] }),
    calls: { register() {}, call: async () => encodeJson(answers.shift() ?? "nobody") },
    membership: { self: nodes[0], nodes: () => nodes },
  };

  const obstacleAfter = await start("", [], {}, more, 1_000);

  expect([answers, obstacleAfter("", 0)]).toEqual([[], undefined]);
});

test.each([
  [[], undefined],
  [["nobody"], "this node is catching up after its start"],
])("beside a thread that is down after saying %j, a node gives: %s", async (said, text) => {
  const nodes = [1, 2].map((nodeId) => ({ nodeId, machine: "a", workerState: "active" }));
  const answers = [...said];
  const call = async () => (answers.length > 0 ? encodeJson(answers.pop()) : Promise.reject());
  const membership = { self: nodes[0], nodes: () => nodes };
  const more = { membership, calls: { register() {}, call } };

  const obstacleAfter = await start("", [], {}, more, 60_000);

  expect(obstacleAfter("", 0)).toBe(text);
});
