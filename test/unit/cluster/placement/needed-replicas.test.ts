// Method: the planner, the groups and an operator take turns in an order that a seed draws.
import { expect, test } from "vitest";
import { newNodeRecord } from "../../../../cluster/membership/register-node.ts";
import { maySpareLeaving } from "../../../../cluster/node/group-targets.ts";
import { planInitialTable } from "../../../../cluster/placement/initial-placement.ts";
import { stub } from "../../stub.ts";
import { seededNumbers } from "../raft/raft-group.ts";
import { PlacementModel, placementNodes } from "./placement-model.ts";

const copies = (nodeCopies: number) => ({ nodeCopies, zoneCopies: 1 });
const ROLES = ["worker", "log-server"];
const ALL_UP = { isAlive: () => true, isGone: () => false };

function grownToSix(): PlacementModel {
  const first = { partitionCount: 8, nodes: placementNodes(1), replication: copies(1) };
  return new PlacementModel(planInitialTable(first), placementNodes(6));
}

/** Gives a group the voters of the table if its leader may, and returns how many it has lost. */
function follow({ table, nodes, voters }: PlacementModel, partitionId: number): number {
  const before = voters.get(partitionId) ?? [];
  const after = table.partitions[partitionId]?.replicas.map(({ replicaId }) => replicaId) ?? [];
  const records = nodes.map(({ nodeId, machine, isEligible }) =>
    newNodeRecord(nodeId, stub({ nodeName: machine, roles: isEligible ? ROLES : [] })),
  );
  const documents = { nodes: { nodes: records }, placement: table };
  const status = { group: partitionId + 1, confState: { voters: before } };
  if (!maySpareLeaving(stub(documents), stub(status), ALL_UP)) return 0;
  voters.set(partitionId, after);
  return before.filter((id) => !after.includes(id)).length;
}

test.each(Array.from({ length: 20 }, (_, at) => at + 1))(
  "a partition loses a copy only if it keeps enough, and gets all in the end (seed %i)",
  (seed) => {
    const draw = seededNumbers(seed);
    const model = grownToSix();
    const wanted = () => 2 * model.table.replication.nodeCopies - 1;
    const spareAfterLosses: number[] = [];

    for (let step = 0; step < 400; step++) {
      if (draw(20) === 0) model.table = { ...model.table, replication: copies(1 + draw(3)) };
      if (draw(30) === 0) model.change(1, { isEligible: draw(2) === 0 });
      if (draw(2) === 0) model.plan();
      const id = draw(8);
      if (follow(model, id) === 0) continue;
      spareAfterLosses.push((model.voters.get(id)?.length ?? 0) - wanted());
    }
    for (let round = 0; round < 50; round++) {
      model.plan();
      for (let id = 0; id < 8; id++) follow(model, id);
    }

    expect(Math.min(...spareAfterLosses)).toBe(0);
    expect([...model.voters.values()].map(({ length }) => length)).toEqual(Array(8).fill(wanted()));
  },
);

test("a move that an operator has frozen ends, whatever the replication", () => {
  const model = grownToSix();
  model.plan();
  const partitions = model.table.partitions.map((each) => ({ ...each, isPlacementFrozen: true }));
  model.table = { ...model.table, partitions, replication: copies(2) };

  expect(follow(model, 0)).toBe(1);
});
