import { expect, test } from "vitest";
import { EMPTY_CONF_STATE } from "#raft";
import {
  findGroupPeerNodes,
  type ReplicaMembershipView,
} from "../../../../cluster/node/close-nodes.ts";
import { METADATA_GROUP } from "../../../../cluster/placement/replica-locations.ts";

const APPLIED_INDEX = 7;

type Members = Partial<typeof EMPTY_CONF_STATE>;

/** Replica 1 of a group; each replica is on the node of the same number. */
function memberOf(
  group: number,
  applied: Members,
  newest: Members = applied,
): ReplicaMembershipView {
  const confStateAt = (index: number) => ({
    ...EMPTY_CONF_STATE,
    ...(index === APPLIED_INDEX ? applied : newest),
  });
  const nodeOf = (replicaId: number) => replicaId;
  return { group, replicaId: 1, appliedIndex: APPLIED_INDEX, nodeOf, log: { confStateAt } };
}

test("all members of a partition are close, also those that come or go", () => {
  const before = { voters: [1, 2], learners: [3] };
  const after = { voters: [1, 4], votersOutgoing: [1, 5], learnersNext: [6] };

  const nodes = findGroupPeerNodes([memberOf(METADATA_GROUP + 4, before, after)]);

  expect([...nodes].sort()).toEqual([1, 2, 3, 4, 5, 6]);
});

test("nodes that vote on the metadata are close to each other only", () => {
  const voter = findGroupPeerNodes([memberOf(METADATA_GROUP, { voters: [1, 2], learners: [3] })]);
  const learner = findGroupPeerNodes([memberOf(METADATA_GROUP, { voters: [2, 3], learners: [1] })]);

  expect([[...voter], [...learner]]).toEqual([[1, 2], []]);
});
