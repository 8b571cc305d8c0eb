import { expect, test } from "vitest";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  estimateBytesToCopy,
  handleReplicaSize,
} from "../../../../cluster/operators/copy-estimate.ts";
import { stub } from "../../stub.ts";

const leader = { nodeId: 1, replicaId: 1, voters: [1, 3], applied: 9 };
const learner = { nodeId: 2, replicaId: 2, applied: 0 };
const down = { nodeId: 3, replicaId: 3 };
const having = (...members: object[]) => ({ members, replicas: members });

test.each([
  ["one replica", having(leader), 400],
  ["an empty learner", having(leader, learner), 400],
  ["a filled learner", having(leader, { ...learner, applied: 1 }), 200],
  ["a voter that is down", having(leader, down), 200],
  ["a voter that leaves", { members: [leader, down], replicas: [leader] }, 400],
  ["all copies", having(leader, down, { ...learner, applied: 1 }), undefined],
  ["a frozen placement", { ...having(leader, learner), isPlacementFrozen: true }, 200],
  ["a mere move", { ...having(leader, learner), isUnderReplicated: false }, undefined],
  ["a silent leader", { ...having(leader), leaderNode: 2 }, undefined],
])("the estimate for two partitions with %s counts the missing copies", async (_, given, bytes) => {
  const partition = { leaderNode: 1, isUnderReplicated: true, ...given };
  const call = async ({ nodeId }: { nodeId: number }) =>
    nodeId === 1 ? encodeJson({ bytes: 100 }) : Promise.reject(new Error("silent"));

  const estimate = estimateBytesToCopy([stub(partition), stub(partition)], 3, stub({ call }));

  expect(await estimate).toBe(bytes);
});

test("the replicas of partitions that have data share the store's size", async () => {
  const statistics = async (names: string[]) => ({
    properties: new Map(names.map((name) => [name, 100])),
  });
  const replicas = [5, 1, 5, 0].map((applied, at) => ({ partitionId: at - 1, applied }));

  const reply = await handleReplicaSize(stub({ statistics }), stub(replicas));

  expect(decodeJson(reply)).toEqual({ bytes: 150 });
});
