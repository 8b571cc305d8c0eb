import { expect, test, vi } from "vitest";

import type { Replica } from "../../../../cluster/multiraft/replica.ts";
import { RaftGroupController } from "../../../../cluster/placement/raft-group-controller.ts";
import { silentLogger } from "../../../simulation/raft-cluster.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

/** A group of the replicas 1, which leads here, and 2, which is to stay alone. */
function leavingLeader(handedTo: number[]): Replica {
  const progress = [1, 2].map((id) => ({ id, match: 9, state: "replicate" }));
  const confState = { voters: [1, 2], learners: [], learnersNext: [], votersOutgoing: [] };
  const status = { replicaId: 1, confState, progress, commit: 9, transferTarget: 0 };
  return {
    group: 1,
    term: 1,
    isLeader: true,
    isStopped: false,
    status: () => status,
    nodeOf: (replicaId: number) => replicaId,
    transferLeadership: (nodeId: number) => handedTo.push(nodeId),
  } as unknown as Replica;
}

test("a leader that leaves hands over once its successor has its state, for nothing is accepted meanwhile", async () => {
  const handedTo: number[] = [];
  const replica = leavingLeader(handedTo);
  let look = (): void => undefined;
  let isRestored = false;
  const keeper = new RaftGroupController({
    replicas: () => [replica],
    targetOf: () => ({ voters: [2], learners: [], version: "1" }),
    versionOf: () => "1",
    isAlive: () => true,
    mayShrink: () => true,
    mayLead: async () => isRestored,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    scheduler: {
      after: (_delayMs, run) => {
        look = run;
        return { cancel: () => undefined };
      },
    },
    logger: silentLogger,
  });
  const lookTwice = async () => {
    for (let i = 0; i < 2; i++) {
      look();
      await new Promise(setImmediate);
    }
  };
  keeper.poke();
  await lookTwice();
  expect(handedTo).toEqual([]);
  isRestored = true;
  await lookTwice();
  expect(handedTo).toEqual([2]);
});

test.each([
  ["a partition", "2"],
  ["the metadata", undefined],
])(
  "in the group of %s, a voter returns whose removal was taken back too late",
  async (_, known) => {
    const { world, options } = surroundings();
    let confState = { voters: [1, 2, 3], learners: [], learnersNext: [], votersOutgoing: [] };
    const progress = [1, 2, 3].map((id) => ({ id, match: 9, state: "replicate" }));
    const replica = {
      group: 1,
      term: 1,
      isLeader: true,
      isStopped: false,
      appliedIndex: 9,
      log: { confStateAt: () => confState },
      status: () => ({ replicaId: 1, confState, progress, commit: 9, transferTarget: 0 }),
      nodeOf: vi.fn((id: number) => id),
      proposeConfChange: vi.fn(),
    };
    const controller = new RaftGroupController(
      stub({
        ...options,
        replicas: () => [replica],
        targetOf: () => ({ voters: [1, 2, 3], learners: [], version: "2" }),
        versionOf: () => known,
        isAlive: () => true,
      }),
    );
    controller.poke();
    await world.runFor(5_000);
    // A group that has met its target is examined only once.
    expect(replica.nodeOf).toHaveBeenCalledTimes(progress.length);

    confState = { ...confState, voters: [1, 2] };
    await world.runFor(1_100);

    expect(replica.proposeConfChange.mock.calls).toMatchObject([
      [{ operations: [{ kind: "add-learner", nodeId: 3 }] }],
    ]);
  },
);
