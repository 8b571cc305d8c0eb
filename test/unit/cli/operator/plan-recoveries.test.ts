// A partition moves from node 2 to node 3, which is lost. Only node 1 answers.
import { expect, test } from "vitest";
import { planRecoveries } from "#cli/operator/plan-recoveries";
import { node, partition, replica } from "./fake-cluster.ts";

const on = (nodeId: number) => ({ nodeId, replicaId: nodeId });
const moving = partition({
  replicas: [on(1), on(3)],
  leaving: [on(2)],
  members: [{ ...on(1), ...replica() }, on(2), on(3)],
});

function plan(lost: number[], storageState?: "gone") {
  const leaving = node(2, { isAlive: false, ...(storageState && { storageState }) });
  return planRecoveries([moving], { nodes: [node(1), leaving, node(3, { isAlive: false })], lost });
}

test("a recovery waits for a leaving replica, which may have the newest log", () => {
  expect(() => plan([3])).toThrow('N2 ("node-2") has replicas, too, and does not answer');
});

test("a recovery goes on if that replica's node is lost or gone", () => {
  expect([...plan([2, 3]), ...plan([3], "gone")]).toMatchObject([
    { survivors: [1] },
    { survivors: [1] },
  ]);
});
