// Replica 1 leads a group that is to lose a voter. Each replica lies on the node of its number.
import { expect, test, vi } from "vitest";
import { RaftGroupController } from "../../../../cluster/placement/raft-group-controller.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

async function reconcile(voters: number[], wanted: number[], learners: number[] = []) {
  const { world, options } = surroundings();
  const progress = [...voters, ...learners].map((id) => ({ id, match: 9, state: "replicate" }));
  const confState = { voters, learners, learnersNext: [], votersOutgoing: [] };
  const replica = {
    group: 7,
    term: 1,
    isLeader: true,
    isStopped: false,
    status: () => ({ replicaId: 1, confState, progress, commit: 9, transferTarget: 0 }),
    nodeOf: (id: number) => id,
    proposeConfChange: vi.fn(),
  };
  const target = { voters: wanted, learners: [], version: "1" };
  const answer = Promise.withResolvers<boolean>();
  const mayLead = vi.fn(() => answer.promise);
  const controller = new RaftGroupController(
    stub({
      ...options,
      replicas: () => [replica],
      targetOf: () => target,
      isAlive: () => true,
      mayShrink: () => true,
      mayLead,
    }),
  );
  controller.poke();
  await world.runFor(10);
  return { controller, replica, target, answer, mayLead };
}

test.each([
  { voters: [1, 2, 3], wanted: [1, 3], learners: [], asked: [[7, 3]], proposals: 0 },
  { voters: [1, 2, 3, 4], wanted: [1, 2, 3], learners: [], asked: [], proposals: 1 },
  { voters: [1, 2], wanted: [1, 3], learners: [3], asked: [], proposals: 1 },
  { voters: [1, 2], wanted: [1, 2], learners: [3], asked: [], proposals: 1 },
])("from $voters and learners $learners to $wanted, the leader first asks $asked", async (row) => {
  const { replica, mayLead } = await reconcile(row.voters, row.wanted, row.learners);

  expect(mayLead.mock.calls).toEqual(row.asked);
  expect(replica.proposeConfChange).toHaveBeenCalledTimes(row.proposals);
});

test.each<[string, number, (group: Awaited<ReturnType<typeof reconcile>>) => unknown]>([
  ["the other voter answers", 1, () => {}],
  ["the other voter does not answer", 0, ({ answer }) => answer.resolve(false)],
  ["the node stops first", 0, ({ controller }) => controller.close()],
  ["the replica stops first", 0, ({ replica }) => Object.assign(replica, { isStopped: true })],
  ["a new term begins first", 0, ({ replica }) => Object.assign(replica, { term: 2 })],
  ["the target changes first", 0, ({ target }) => Object.assign(target, { version: "2" })],
])("if %s, the leader proposes %i changes", async (_, proposals, happen) => {
  const group = await reconcile([1, 2, 3], [1, 2]);

  happen(group);
  group.answer.resolve(true);
  await new Promise(setImmediate);

  expect(group.replica.proposeConfChange).toHaveBeenCalledTimes(proposals);
});
