import { expect, test } from "vitest";
import type { MultiRaft } from "../../../../cluster/multiraft/multi-raft.ts";
import { RestartTurns, sharesPartition } from "../../../../cluster/repair/restart-turns.ts";
import { stub } from "../../stub.ts";
import { errorWithCode, surroundings } from "../fakes.ts";
import { fakePeers, fakeReplica, TRIO } from "./damaged-node.ts";

/** Node 1 shares the metadata with node 9, and a partition with `voters`. */
function start(voters = [1, 2, 3], phase: "idle" | "due" | "repairing" = "idle") {
  const { world, options } = surroundings();
  const { peers, transport } = fakePeers();
  const replica = fakeReplica(1, { ...TRIO, voters });
  const replicas = () => [fakeReplica(0, { ...TRIO, voters: [1, 9] }), replica];
  const multiRaft = stub<MultiRaft>({ replicas, isAlive: peers.isAlive });
  const turns = new RestartTurns(transport, options.clock, () => phase);
  return { world, peers, replica, multiRaft, turns };
}

test.each([
  [[1], [], true],
  [[1, 2], [], true],
  [[1, 2], [2], false],
  [[1, 2, 3], [3], false],
  [[1, 2, 3, 4], [4], false],
  [[1, 2, 3, 4, 5], [5], true],
  [[1, 2, 3, 4, 5], [4, 5], false],
])("the voters %j, of which %j are down, can spare node 1: %s", async (voters, down, can) => {
  const { world, peers, turns, multiRaft } = start(voters);
  peers.down = down;

  expect(turns.canBeSpared(multiRaft)).toBe(can);
  await world.runFor(60_000);
  expect(turns.canBeSpared(multiRaft)).toBe(can);
});

test("a node with a stopped replica waits a minute whenever another one is down", async () => {
  const { world, peers, replica, turns, multiRaft } = start();
  replica.isStopped = true;
  const answers = [];

  for (const [ms, down] of [
    [0, [3]],
    [59_999, [3]],
    [1, [3]],
    [0, []],
    [0, [3]],
  ] as const) {
    await world.runFor(ms);
    peers.down = down;
    answers.push(turns.canBeSpared(multiRaft));
  }

  expect(answers).toEqual([false, false, true, true, false]);
});

test.each([
  ["idle", 6, false],
  ["due", 6, true],
  ["due", 4, false],
  ["repairing", 4, true],
] as const)(
  "node 5, if %s, precedes node %i (%s) or waits 3 s for it",
  async (phase, from, does) => {
    const { world, peers, turns, multiRaft } = start(undefined, phase);

    expect(await peers.ask("cluster.repair-precedes", { nodeId: 5 }, from)).toBe(does);
    await world.runFor(2_999);
    expect(await turns.isTurn(multiRaft)).toBe(does);
    await world.runFor(1);
    expect(await turns.isTurn(multiRaft)).toBe(true);
  },
);

test.each([
  ["goes first", async () => true, false],
  ["gives no answer", () => Promise.reject(errorWithCode("CALL_TIMED_OUT")), false],
  ["knows no repairs", () => Promise.reject(errorWithCode("SERVICE_UNKNOWN")), true],
])("a node asks its living peers for its turn, and one %s", async (_, answer, isTurn) => {
  const { peers, turns, multiRaft } = start();
  peers.down = [3];
  peers.answer.mockImplementationOnce(answer);

  expect(await turns.isTurn(multiRaft)).toBe(isTurn);
  expect(peers.answer.mock.calls).toEqual([9, 2].map((nodeId) => [nodeId, { nodeId }]));
});

test("the metadata does not count as a shared partition", () => {
  expect([[1], [1, 2]].map((ids) => sharesPartition(start(ids).multiRaft))).toEqual([false, true]);
});
