import { expect, test } from "vitest";
import {
  isChangingLeader,
  nodeCanLead,
  replicaCanLead,
} from "../../../../cluster/placement/node-report.ts";
import { stub } from "../../stub.ts";

test.each([
  [{}, true],
  [{ vitals: {} }, true],
  [{ vitals: { unfitness: {} } }, false],
  [{ isStopping: true }, false],
  [{ storageState: "damaged" }, false],
])("a node with %j can lead: %s", (change, can) => {
  expect(nodeCanLead(stub({ isStopping: false, storageState: "ready", ...change }))).toBe(can);
});

test.each([
  [{}, true],
  [{ partitionId: 1 }, false],
  [{ isStopped: true }, false],
  [{ isRestoring: true }, false],
  [{ voters: [1] }, false],
])("a replica with %j can lead: %s", (change, can) => {
  const replicas = [{ partitionId: 0, replicaId: 2, voters: [1, 2], ...change }];

  expect(replicaCanLead(stub({ replicas }), 0)).toBe(can);
});

test.each([
  [{ role: "candidate" }, true],
  [{ role: "follower", leaderNode: 1 }, true],
  [{ role: "follower", leaderNode: 2 }, false],
])("a group with only the replica %j is changing its leader: %s", (replica, isChanging) => {
  const report = { nodeId: 1, replicas: [{ partitionId: 0, ...replica }] };

  expect(isChangingLeader(stub([report]))).toBe(isChanging);
});
