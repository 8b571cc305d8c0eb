import { expect, test } from "vitest";
import { nodeCanLead, replicaCanLead } from "../../../../cluster/placement/node-report.ts";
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
