// Method: one real replica of three on a simulated disk. The test plays its peers and its fitness.
import { expect, test, vi } from "vitest";
import { silentMetrics } from "#fixtures/silent-metrics";
import { createMessage, EMPTY_BYTES, type Message } from "#raft";
import { MultiRaft } from "../../../../cluster/multiraft/multi-raft.ts";
import { SimDisk } from "../../../simulation/sim-disk.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";
import { TRIO } from "../repair/damaged-node.ts";

const entryAt = (index: number) =>
  ({ index, term: 2, type: "normal", data: Uint8Array.of(1) }) as const;

async function open() {
  const { world, options } = surroundings();
  const sent: string[] = [];
  const send = (_node: number, _group: number, { type }: Message) => sent.push(type);
  const transport = { send, flush() {}, onMessage: vi.fn(), onSnapshot: vi.fn() };
  const fitness = { isStalled: false, unfitness: undefined as object | undefined };
  const same = (_: number, id: number) => id;
  const multiRaft = await MultiRaft.open({
    ...options,
    logDirectory: "log",
    segmentBytes: 4_096,
    disk: new SimDisk(world).mount(world.process()),
    snapshotDisk: new SimDisk(world).mount(world.process()),
    transport: stub(transport),
    snapshotTransport: stub(transport),
    fitness,
    replicas: { nodeOf: same, replicaOn: same },
    limits: { electionTicks: 10 },
    metrics: silentMetrics(),
    onFatal: (error) => expect.unreachable(error.message),
  });
  const replica = multiRaft.addReplica(1, 1, TRIO);
  const machine = {
    appliedIndex: 0,
    applyBatch: vi.fn(),
    onLeadership: vi.fn(),
    onFailure: vi.fn(),
  };
  const hear = (type: Message["type"], fields: Partial<Message> = {}) => {
    const message = { ...createMessage(type, 1), from: 2, term: 1, ...fields };
    transport.onMessage.mock.lastCall?.[0](1, message, 2);
    return world.runFor(5);
  };
  const lead = async () => {
    replica.start(stub(machine));
    replica.campaign();
    await world.runFor(5);
    for (const type of ["pre-vote-response", "vote-response"] as const) await hear(type);
    await hear("append-response", { index: 1 });
    expect(replica.propose(Uint8Array.of(1))).toBe("accepted");
    await world.runFor(5);
  };
  return { world, multiRaft, replica, machine, fitness, transport, sent, hear, lead };
}

test.each([
  { index: 2, term: 2, lastIndex: 3, hardState: { term: 3, vote: 2 } },
  { index: 2, term: 3, lastIndex: 2, hardState: { term: 3, vote: 2 } },
  { index: 9, term: 4, lastIndex: 9, hardState: { term: 4, vote: 0 } },
])("a log keeps the entries and the vote that an image leaves valid: %j", async (row) => {
  const { world, multiRaft, replica } = await open();
  const [{ log }, { index, term }] = [replica, row];
  multiRaft.store.append(log, [1, 2, 3].map(entryAt), { term: 3, vote: 2, commit: 0 });
  const confState = { ...TRIO, learners: [4] };

  await world.settle(
    multiRaft.continueBehind(replica, { index, term, confState, data: EMPTY_BYTES }),
  );

  expect({ ...log.compacted, lastIndex: log.lastIndex(), hardState: log.hardState }).toMatchObject(
    row,
  );
  expect(log.confStateAt(index)).toEqual(confState);
});

test("a node whose write hangs takes neither entries nor snapshots", async () => {
  const { world, replica, machine, fitness, transport, hear } = await open();
  replica.start(stub(machine));
  await hear("append", { term: 2, entries: [entryAt(1)] });

  fitness.isStalled = true;
  await hear("append", { term: 2, entries: [1, 2].map(entryAt) });
  const snapshot = { group: 1, fromNode: 2, message: createMessage("snapshot", 1) };

  await expect(world.settle(transport.onSnapshot.mock.lastCall?.[0](snapshot))).rejects.toThrow(
    "hangs",
  );
  expect(replica.log.lastIndex()).toBe(1);
});

test("an unfit node holds back only its campaigns, for four election timeouts", async () => {
  const { world, multiRaft, fitness, sent } = await open();
  fitness.unfitness = {};

  for (const ms of [0, 3_999, 1]) {
    await world.runFor(ms);
    for (const type of ["pre-vote", "append"] as const)
      multiRaft.send(2, 1, createMessage(type, 2));
  }

  expect(sent).toEqual(["append", "append", "pre-vote", "append"]);
});

test.each([true, false])(
  "leadership ends within a batch only on a hung disk: %s",
  async (hangs) => {
    const { machine, fitness, hear, lead } = await open();
    await lead();
    machine.applyBatch.mockReturnValue(new Promise(() => undefined));
    await hear("append-response", { index: 2 });

    fitness.isStalled = hangs;
    await hear("heartbeat", { term: 2 });

    expect(machine.onLeadership.mock.lastCall).toMatchObject([{ isLeader: !hangs }]);
  },
);

test("a state machine hears that an error has stopped its replica", async () => {
  const { machine, hear, lead } = await open();
  await lead();
  machine.applyBatch.mockRejectedValue(new Error("bad block"));

  await hear("append-response", { index: 2 });

  expect(machine.onFailure).toHaveBeenCalledOnce();
});
