// Method: node 3 of three, with one partition. Each replica has the id of its node.
import { expect, test, vi } from "vitest";
import { newNodeRecord } from "../../../../cluster/membership/register-node.ts";
import type { Replica } from "../../../../cluster/multiraft/replica.ts";
import { CaughtUpReplicas, findMissingVotes } from "../../../../cluster/placement/missing-votes.ts";
import { stub } from "../../stub.ts";

const ROLES = ["worker", "log-server"];
const on = (...ids: number[]) => ids.map((nodeId) => ({ nodeId, replicaId: nodeId }));
const members = (voters: number[], votersOutgoing: number[] = []) => ({
  confState: { voters, votersOutgoing },
});

function node(nodeId: number, fields: object = {}) {
  return { ...newNodeRecord(nodeId, stub({ nodeName: `n${nodeId}`, roles: ROLES })), ...fields };
}

interface Changes {
  readonly down?: number;
  readonly self?: object;
  readonly fourth?: object;
  readonly partition?: object;
  readonly replica?: object;
  readonly metadata?: object;
  readonly metadataVoters?: readonly number[];
}

function find({ fourth, metadataVoters = [1, 2, 3], ...changes }: Changes) {
  const self = node(3, changes.self);
  const nodes = [node(1), node(2), self, ...(fourth ? [node(4, fourth)] : [])];
  const partitions = [{ partitionId: 0, replicas: on(1, 2, 3), leaving: [], ...changes.partition }];
  const placement = { replication: { nodeCopies: 2, zoneCopies: 0 }, partitions };
  const caughtUp = [changes.metadata, changes.replica].map((fields, group) => ({
    group,
    replicaId: 3,
    ...members([1, 2, 3]),
    ...fields,
  }));
  const isAlive = (nodeId: number) => nodeId !== changes.down;
  return findMissingVotes(stub({ isAlive, self, nodes, placement, metadataVoters, caughtUp }));
}

const SHORT = { replicas: on(1, 2) };
const LEAVING = { replicas: on(1, 2, 4), leaving: on(3) };

test.each<[string, number[], Changes]>([
  ["votes everywhere", [], {}],
  ["is a learner", [0], { replica: members([1, 2]) }],
  ["learns beside a voter that is down", [0], { replica: members([1, 2]), down: 2 }],
  ["learns beside a learner that is down", [], { replica: members([1]), down: 2 }],
  ["is being promoted", [0], { replica: members([1, 2, 3], [1, 2, 9]) }],
  ["still runs an earlier replica", [0], { replica: { replicaId: 9 } }],
  ["has a stopped replica", [0], { replica: { isStopped: true } }],
  ["restores a snapshot", [0], { replica: { isRestoring: true } }],
  ["has lost the vote of a leaving replica", [], { partition: LEAVING, replica: members([1, 2]) }],
  ["is behind with a leaving replica", [0], { partition: LEAVING, replica: { group: 9 } }],
  ["is not needed", [], { partition: { replicas: on(1, 2, 4) }, fourth: {} }],
  ["could add a missing replica", [0], { partition: SHORT }],
  ["may add none to a frozen partition", [], { partition: { ...SHORT, isPlacementFrozen: true } }],
  ["holds no replicas by its roles", [], { partition: SHORT, self: { roles: [] }, fourth: {} }],
  ["has a neighbour with it", [], { partition: { replicas: on(4) }, fourth: { machine: "n3" } }],
  ["is to vote on the metadata", [-1], { metadata: members([1]) }],
  ["only follows the metadata", [], { metadata: members([1]), metadataVoters: [1] }],
  ["is behind with the metadata", [-1], { metadata: { group: 9 }, metadataVoters: [1] }],
])("a node that %s is missing in %j", (_, partitionIds, changes) => {
  expect(find(changes)).toEqual({ partitionIds, replacedNodeIds: [] });
});

test.each([
  [{ nodeName: "n3", storageState: "gone" }, [4]],
  [{ nodeName: "n3" }, [4]],
  [{ machine: "n3", storageState: "gone" }, [4]],
  [{ storageState: "gone" }, []],
])("beside the node %j, a node replaces %j", (fourth, nodeIds) => {
  expect(find({ fourth }).replacedNodeIds).toEqual(nodeIds);
});

test("a replica catches up once, after it has found a leader", async () => {
  const readIndex = vi.fn().mockRejectedValueOnce(new Error("no leader"));
  const confState = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] };
  const replica = stub<Replica>({ replicaId: 3, readIndex, status: () => ({ confState }) });
  const [replicas, states] = [new CaughtUpReplicas(), [] as boolean[]];

  for (let round = 0; round < 3; round++) {
    await replicas.catchUp(replica);
    states.push(replicas.has(replica));
  }

  expect([states, readIndex.mock.calls.length]).toEqual([[false, true, true], 2]);
});
