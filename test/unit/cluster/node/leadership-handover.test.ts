// Method: node 1 leads one group, whose transfer never completes, as over a link that is too thin.
// Node 2 has the longest log of the other voters, and node 4 only learns. Time is virtual.
import { expect, test, vi } from "vitest";
import { encodeJson } from "#base/json-bytes";
import type { Message } from "#raft";
import { LeadershipHandover } from "../../../../cluster/node/leadership-handover.ts";
import { stub } from "../../stub.ts";
import { countLeftTimers, surroundings } from "../fakes.ts";

const UNFIT = { unfitness: {} };

interface Situation {
  readonly replica?: object;
  readonly status?: object;
  readonly fitness?: object;
  readonly isDiskFull?: boolean;
  readonly matches?: readonly number[];
  readonly machines?: string;
  readonly down?: number;
  /** What node 2 says in its report, and in its pings. The other nodes say nothing. */
  readonly report?: object;
  readonly vitals?: object;
}

function start(given: Situation = {}) {
  const { matches = [12, 10, 9, 12], machines = "abcd", report } = given;
  const { world, options } = surroundings();
  const [sent, asked, transfers] = [[] as string[], [] as string[], [] as string[]];
  const progress = matches.map((match, at) => ({ id: 11 + at, match }));
  const confState = { voters: [11, 12, 13] };
  const status = { role: "leader", term: 4, commit: 10, progress, confState, ...given.status };
  const replica = {
    group: 2,
    partitionId: 1,
    isLeader: true,
    status: () => status,
    nodeOf: (id: number) => id - 10,
    transferLeadership: (node: number) => transfers.push(`${node} at ${world.nowMs}`),
    ...given.replica,
  };
  const nodes = [...machines].map((machine, at) => ({ nodeId: at + 1, machine }));
  const call = async ({ nodeId }: { nodeId: number }) => {
    asked.push(`${nodeId} at ${world.nowMs}`);
    if (nodeId !== 2 || report === undefined) throw new Error("No report");
    return encodeJson({ nodeId, storageState: "ready", replicas: [], ...report });
  };
  const multiRaft = {
    isDiskFull: given.isDiskFull ?? false,
    replicas: () => [replica, { isLeader: false, status: () => ({ role: "follower" }) }],
    send: (node: number, _: number, { type, to, term }: Message) =>
      sent.push(`${type} of term ${term} to ${to} on ${node}`),
  };
  const parts = {
    options,
    membership: { self: nodes[0], nodes: () => nodes },
    transport: { isAlive: (node: number) => node !== given.down, call },
    fitness: {
      vitalsOf: (node: number) => (node === 2 ? given.vitals : undefined),
      ...given.fitness,
    },
    multiRaft,
  };
  const handover = new LeadershipHandover(stub(parts));
  const drain = (deadlineMs: number) => world.settle(handover.drain(deadlineMs));
  return { world, handover, drain, replica, status, multiRaft, sent, asked, transfers };
}

test.each<[Situation, string[]]>([
  [{ fitness: UNFIT }, ["timeout-now of term 4 to 12 on 2"]],
  [{ fitness: UNFIT, status: { commit: 11 } }, []],
  [{ fitness: UNFIT, status: { role: "follower" } }, []],
  [{}, []],
])(
  "only an unfit leader makes a successor campaign that has all commits: %j",
  async (given, all) => {
    const { drain, sent } = start(given);

    await drain(0);

    expect(sent).toEqual(all);
  },
);

test("a successor that has left the group meanwhile is told nothing", async () => {
  const { drain, status, sent } = start({ fitness: UNFIT });

  const drained = drain(0);
  status.progress = [];
  await drained;

  expect(sent).toEqual([]);
});

test.each<[Situation, number | undefined]>([
  [{}, 2],
  [{ matches: [12, 9, 10] }, 3],
  [{ matches: [12, 9, 9] }, 2],
  [{ matches: [12, 9, 9], replica: { group: 3 } }, 3],
  [{ machines: "aacd" }, 3],
  [{ machines: "aaaa" }, 2],
  [{ down: 2 }, 3],
  [{ vitals: { declines: true } }, 3],
  [{ vitals: UNFIT }, 3],
  [{ vitals: UNFIT, report: {} }, 2],
  [{ report: { isStopping: true } }, 3],
  [{ report: { storageState: "damaged" } }, 3],
  [{ report: { vitals: UNFIT } }, 3],
  [{ report: { replicas: [{ partitionId: 1, isStopped: true }] } }, 3],
  [{ report: { replicas: [{ partitionId: 1, isRestoring: true }] } }, 3],
  [{ report: { replicas: [{ partitionId: 0, isStopped: true }] } }, 2],
  [{ fitness: UNFIT, report: { isStopping: true } }, 3],
  [{ fitness: UNFIT, report: { isStopping: true }, vitals: {} }, 2],
  [{ matches: [12] }, undefined],
  [{ replica: { isStopped: true } }, undefined],
  [{ replica: { isLeader: false, leaderNode: 1 } }, undefined],
  [{ replica: { isLeader: false, leaderNode: 1 }, fitness: UNFIT }, 2],
  [{ replica: { isLeader: false, leaderNode: 1 }, isDiskFull: true }, 2],
  [{ replica: { isLeader: false, leaderNode: 3 }, fitness: UNFIT }, undefined],
])("with %j the successor is %s", async (given, node) => {
  const { world, drain, transfers } = start(given);

  await drain(10);

  expect([transfers, world.nowMs]).toEqual(node ? [[`${node} at 0`], 10] : [[], 0]);
});

test("reports and transfers are repeated every 300 ms until the deadline", async () => {
  const { drain, asked, transfers } = start({ down: 3 });

  await drain(600);

  expect(asked).toEqual(["2 at 0", "2 at 300", "2 at 600"]);
  expect(transfers).toEqual(["2 at 0", "2 at 300"]);
});

test.each(["its state machine knows", "the node closes"])(
  "a leader that has stepped down is awaited until %s",
  async (event) => {
    const { world, handover, replica } = start({ matches: [], status: { role: "follower" } });
    const onDrained = vi.fn();
    void handover.drain(9_000).then(onDrained);

    await world.runFor(50);
    expect(onDrained).not.toHaveBeenCalled();
    if (event === "the node closes") handover.close();
    else replica.isLeader = false;
    await world.runFor(10);

    expect(onDrained).toHaveBeenCalled();
  },
);

test("an unfit node tries for 2 s and pauses for 1 s, until it closes", async () => {
  const { world, handover, transfers } = start({ fitness: UNFIT });

  handover.yieldIfUnable();
  handover.yieldIfUnable();
  await world.runFor(3_000);
  handover.close();
  await world.runFor(2_000);

  expect(transfers.slice(6)).toEqual(["2 at 1800", "2 at 3000"]);
  expect(await countLeftTimers(world)).toBe(0);
});

test("a node yields each time that its disk is full, and only then", async () => {
  const { world, handover, multiRaft, transfers } = start();
  const counts = [];

  for (const isFull of [false, true, true]) {
    multiRaft.isDiskFull = isFull;
    handover.yieldIfUnable();
    multiRaft.isDiskFull = false;
    await world.runFor(9_000);
    counts.push(transfers.splice(0).length);
  }

  expect(counts).toEqual([0, 7, 7]);
});
