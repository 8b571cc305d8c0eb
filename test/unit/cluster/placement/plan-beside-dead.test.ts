// Method: placement runs against model groups, from random clusters in which nodes are down while
// the replication changes or nodes drain. fast-check has a fixed seed, and prints a failing case.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { planInitialTable } from "../../../../cluster/placement/initial-placement.ts";
import { planPlacement } from "../../../../cluster/placement/plan-placement.ts";
import { stub } from "../../stub.ts";
import { PlacementModel, placementNodes } from "./placement-model.ts";

const copies = (nodeCopies: number) => ({ nodeCopies, zoneCopies: 1 });
const clusters = fc.record({
  nodeCount: fc.integer({ min: 3, max: 7 }),
  zones: fc.constantFrom([""], ["a", "b"], ["a", "a", "b"], ["a", "b", "c"]),
  before: fc.integer({ min: 2, max: 3 }),
  after: fc.integer({ min: 1, max: 3 }),
  dead: fc.uniqueArray(fc.integer({ min: 1, max: 7 }), { minLength: 1, maxLength: 2 }),
  draining: fc.uniqueArray(fc.integer({ min: 1, max: 7 }), { maxLength: 2 }),
});

function modelOf(nodeCount: number, zones: readonly string[], nodeCopies: number): PlacementModel {
  const nodes = placementNodes(nodeCount, zones);
  const table = planInitialTable({ partitionCount: 6, nodes, replication: copies(nodeCopies) });
  return new PlacementModel(table, nodes);
}

test("no plan leaves a partition without a live majority, or drops a live copy for a dead one", async () => {
  const property = fc.property(clusters, ({ nodeCount, zones, before, after, dead, draining }) => {
    const model = modelOf(nodeCount, zones, before);
    for (const nodeId of dead) model.change(nodeId, { isAlive: false });
    for (const nodeId of draining) model.change(nodeId, { isEligible: false });
    model.table = { ...model.table, replication: copies(after) };
    const living = (nodeIds: readonly number[]) => nodeIds.filter((id) => !dead.includes(id));

    for (let round = 0; round < 40; round++) {
      const old = model.table.partitions.map(({ partitionId }) => model.nodesOf(partitionId));
      model.plan();
      for (const [partitionId, was] of old.entries()) {
        const now = model.nodesOf(partitionId);
        if (now.join() === was.join()) continue;
        expect(living(now).length).toBeGreaterThan(now.length / 2);
        const dropped = living(was).filter((id) => !now.includes(id) && !draining.includes(id));
        if (now.length < was.length && dropped.length > 0) expect(living(now)).toEqual(now);
      }
      model.follow();
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 150 });
});

test("a change turns back if the copy that was to stay is lost before the others have left", () => {
  const model = modelOf(3, [""], 2);
  model.table = { ...model.table, replication: copies(1) };
  model.plan();
  const [chosen = 0] = model.nodesOf(0);
  expect(model.nodesOf(0)).toEqual([chosen]);

  model.change(chosen, { isAlive: false, isGone: true });
  model.plan();

  expect(model.nodesOf(0)).toEqual([1, 2, 3].filter((nodeId) => nodeId !== chosen));
  model.converge();
  expect(model.nodesOf(0)).toHaveLength(1);
  expect(model.nodesOf(0)).not.toContain(chosen);
});

const STATES: Record<string, object> = {
  down: { isAlive: false },
  lost: { isAlive: false, isGone: true },
  removed: { isAlive: false, isGone: true, isEligible: false },
  draining: { isEligible: false },
  "draining,down": { isAlive: false, isEligible: false },
  "draining,gone": { isGone: true, isEligible: false },
};

/**
 * Plans one partition. "12/3" has its replicas on nodes 1 and 2, and a leaving one on node 3. The
 * replicas have ids in that order, all vote, and a "+" marks a new one.
 */
function replan(states: string, placement: string, nodeCopies: number, observed = {}): string {
  const words = states.split(" ");
  const nodes = placementNodes(words.length).map((node, at) => ({
    ...node,
    ...STATES[words[at] ?? ""],
  }));
  const members: number[] = [];
  const [replicas, leaving] = placement
    .split("/")
    .map((ids) =>
      [...ids].map((id) => ({ nodeId: Number(id), replicaId: members.push(members.length + 1) })),
    );
  const table = planInitialTable({
    partitionCount: 1,
    nodes: placementNodes(3),
    replication: copies(nodeCopies),
  });
  const partitions = [{ ...table.partitions[0], replicas, leaving, nextReplicaId: 20 }];
  const group = {
    leaderNode: 1,
    voters: members,
    members,
    isJoint: false,
    isKnown: true,
    ...observed,
  };
  const planned = planPlacement({
    table: stub({ ...table, partitions }),
    nodes,
    groups: new Map([[0, group]]),
    changesPerNodeMax: 9,
  })?.partitions[0];
  if (planned === undefined) return "unchanged";
  return [planned.replicas, planned.leaving]
    .map((all) =>
      all
        .map(({ nodeId, replicaId }) => `${nodeId}${replicaId < 20 ? "" : "+"}`)
        .sort()
        .join(""),
    )
    .join("/");
}

test.each([
  ["up up lost", "3/12", 1, {}, "12/3"],
  ["up up lost up", "3/12", 1, {}, "12/3"],
  ["up up down", "3/12", 1, {}, "unchanged"],
  ["up up lost up", "3/12", 1, { isJoint: true }, "4+/123"],
  ["up up lost", "3/12", 1, { voters: [1, 2] }, "1/23"],
  ["up down lost", "3/12", 1, {}, "1/23"],
  ["up up lost", "13/12", 2, {}, "12/13"],
  ["up up lost", "13/", 2, { voters: [1] }, "12+3/"],
  ["up up lost up", "123/4", 2, {}, "unchanged"],
  ["up draining lost down", "234/1", 2, {}, "124/3"],
  ["up down lost", "23/1", 2, {}, "unchanged"],
  ["up up removed down", "123/", 2, {}, "12/3"],
  ["up up lost down", "123/", 2, {}, "unchanged"],
  ["up up draining,down down", "123/", 2, {}, "unchanged"],
  ["up up draining,gone down", "123/", 2, {}, "unchanged"],
  ["up down draining", "123/", 2, {}, "unchanged"],
  ["up up up", "2/1", 1, {}, "unchanged"],
  ["up up up", "2/1", 2, {}, "12/"],
  ["up up up", "2/1", 2, { isKnown: false }, "unchanged"],
  ["up up up", "2/1", 2, { voters: [1] }, "unchanged"],
  ["up up up", "2/1", 2, { voters: [1, 2, 7] }, "unchanged"],
  ["up up up", "12/2", 2, {}, "unchanged"],
  ["draining up up up", "2/1", 2, {}, "12/"],
  ["up up down", "1/23", 2, {}, "123/"],
  ["up up lost", "1/23", 2, {}, "12/3"],
  ["up down up up up", "1/2345", 2, {}, "134/25"],
  ["up up up", "123/", 1, { leaderNode: 2 }, "2/13"],
])(
  "the nodes '%s' turn %s of %i copies and %j into %s",
  (states, before, count, group, planned) => {
    expect(replan(states, before, count, group)).toBe(planned);
  },
);

test.each([
  { nodeCopies: 1, state: "removed", getsReplicas: false },
  { nodeCopies: 1, state: "lost", getsReplicas: true },
  { nodeCopies: 2, state: "removed", getsReplicas: true },
])(
  "with $nodeCopies copies and a partition on $state nodes, an empty node gets some: $getsReplicas",
  ({ nodeCopies, state, getsReplicas }) => {
    const model = modelOf(6, [""], nodeCopies);
    const gone = model.nodesOf(0);
    const [drained = 0] = [1, 2, 3, 4, 5, 6].filter((nodeId) => !gone.includes(nodeId));
    model.nodes = placementNodes(7);
    for (const nodeId of gone) model.change(nodeId, { ...STATES[state] });
    model.change(drained, { isEligible: false });

    model.plan();

    expect(model.loads().at(-1) !== 0).toBe(getsReplicas);
  },
);
