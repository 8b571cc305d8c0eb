// Regions and zones of a replication: placement keeps them where it can, and reports the rest.
import { expect, test } from "vitest";
import { parseReplicationSetting } from "#base/replication-text";
import { planMetadataMembers } from "../../../../cluster/metadata/plan-voters.ts";
import {
  findSpreadSingleCopies,
  findUnkeptReplication,
  spreadWarning,
  voterSpreadOf,
  withConfiguredRegions,
} from "../../../../cluster/placement/failure-domains.ts";
import { planInitialTable } from "../../../../cluster/placement/initial-placement.ts";
import {
  decodePartitionTable,
  encodePartitionTable,
} from "../../../../cluster/placement/partition-table-codec.ts";
import {
  explainImpossibleReplication,
  type Replication,
} from "../../../../cluster/placement/replication.ts";
import { stub } from "../../stub.ts";
import { PlacementModel, placementNodes } from "./placement-model.ts";

const parse = (text: string) => parseReplicationSetting(text) as Replication;

function clusterOf(replication: string, locations: string): PlacementModel {
  const zones = locations.split(",");
  const nodes = placementNodes(zones.length, zones);
  const table = planInitialTable({ partitionCount: 6, nodes, replication: parse(replication) });
  return new PlacementModel(decodePartitionTable(encodePartitionTable(table), 1), nodes);
}

function reportOf({ table, nodes }: PlacementModel): string {
  const records = nodes.map(({ nodeId, zone }) => ({ nodeId, location: zone }));
  return findUnkeptReplication(table, records)[0]?.detail ?? "kept";
}

/** The first two letters of the locations of each partition's replicas, without duplicates. */
function regionsOf({ table, nodes }: PlacementModel): string[] {
  const regions = table.partitions.map(({ replicas }) =>
    replicas.map(({ nodeId }) => nodes[nodeId - 1]?.zone.slice(0, 2)).sort(),
  );
  return [...new Set(regions.map(String))];
}

test("each partition gets a replica in every region, and balancing leaves it there", () => {
  const cluster = clusterOf("{region: 2, node: 2}", "eu.a,eu.b,eu.c,us.a,us.b,ap.a");
  expect(regionsOf(cluster)).toEqual(["ap,eu,us"]);

  cluster.converge();

  expect([regionsOf(cluster), reportOf(cluster)]).toEqual([["ap,eu,us"], "kept"]);
});

test.each([
  ["{region: 2, node: 2}", "eu.a,eu.b,us.a,us.b", "6 of 6 partitions .* only 1 region; .* in 3"],
  ["{region: 2, node: 2}", "eu.a,us.a", "kept"],
  ["{region: 2, node: 3}", "eu.a,eu.b,us.a,us.b,ap.a", "kept"],
  ["{region: 2, zone: 3}", "eu.a,eu.a,us.a,us.b,ap.a", "only 2 zones; 3 zones need nodes in 5"],
  ["{zone: 2, node: 2}", "eu.a,eu.b,eu.c", "kept"],
  ["{zone: 2, node: 2}", "eu.a,eu.a,eu.a", "only 1 zone"],
  ["{zone: 2, node: 2}", "eu.a,eu.b,", "only 1 zone.*; N3 has no location"],
  ["{zone: 2, node: 2}", ",,", "only 1 zone.*; N1, N2, N3 have no location"],
  ["2", ",,", "kept"],
])("%s on nodes in %j: %s", (replication, locations, expected) => {
  const cluster = clusterOf(replication, locations);
  cluster.converge();

  expect(reportOf(cluster)).toMatch(new RegExp(expected));
});

test.each(["{zone: 2}", "{region: 2}"])("%s is reported while a third is lost", (replication) => {
  const cluster = clusterOf(replication, "eu,eu,us,us,ap");
  cluster.change(5, { isAlive: false, isGone: true });
  cluster.converge();
  expect(reportOf(cluster)).toContain("6 of 6 partitions");

  cluster.change(5, { isAlive: true, isGone: false });
  cluster.converge();

  expect([regionsOf(cluster), reportOf(cluster)]).toEqual([["ap,eu,us"], "kept"]);
  expect(cluster.changesSeen).toBeLessThanOrEqual(2);
});

test.each([
  ["{region: 2}", "eu,eu,eu,eu,us,us,ap", [1, 2, 5, 6, 7]],
  ["{region: 2}", "eu,eu,eu,us,ap", [1, 4, 5]],
  ["{region: 2, node: 2}", ",eu,us,ap", [2, 3, 4]],
  ["2", ",eu,us,ap", [1, 2, 3]],
  ["2", "eu,eu,eu,eu,us,us,ap", [1, 2, 3, 4, 5]],
])("with %s on nodes in %s, the metadata has the voters %j", (replication, text, expected) => {
  const nodes = text.split(",").map((location, i) => ({
    ...{ nodeId: i + 1, location, machine: `m${i}` },
    ...{ isFirst: true, mayVote: true, isDrained: false, isAlive: true, isGone: false },
  }));
  const spread = voterSpreadOf(parse(replication), nodes);

  expect(planMetadataMembers(nodes, [1, 2, 3, 4, 5], spread).voters).toEqual(expected);
  expect(planMetadataMembers(nodes, expected, spread).voters).toEqual(expected);
});

test("a cluster of 0.4.0 takes its regions from the configuration, unless overruled", () => {
  const cluster = clusterOf("{zone: 2, node: 2}", "eu.a,eu.b,us.a");
  const { table } = cluster;
  const configured = parse("{region: 2, node: 2}");
  const decided = { ...table, replication: { ...table.replication, regionCopies: 1 } };

  cluster.table = withConfiguredRegions(table, configured);

  expect(reportOf(cluster)).toContain("only 1 region");
  expect(withConfiguredRegions(decided, configured)).toBe(decided);
  expect(withConfiguredRegions(table, parse("{region: 2, node: 3}"))).toBe(table);
});

test.each([
  ["{region: 2}", "eu.a,eu.b,us.a", "2 regions need nodes in 3, but they are in 2"],
  ["{zone: 2}", "eu.a,eu.b,", "2 zones need nodes in 3, but they are in 2; N3 has no location"],
  ["{region: 2}", "eu.a,ap.a,us.a", undefined],
  ["2", ",,", undefined],
])("the warning for %s on nodes in %j is %j", (replication, locations, warning) => {
  const nodes = locations.split(",").map((location, index) => ({ nodeId: index + 1, location }));

  expect(spreadWarning(parse(replication), nodes)).toBe(warning);
});

test("the refusal of three regions names the five that they need", () => {
  const refusal = explainImpossibleReplication(parse("{region: 3}"), ["eu.a", "eu.b", "us.a"]);

  expect(refusal).toContain("need nodes in 5");
});

test("replicas move from nodes without a location to nodes in three regions", () => {
  const nodes = placementNodes(6, ["", "", "", "eu", "us", "ap"]);
  const replication = parse("{region: 2, node: 2}");
  const table = planInitialTable({ partitionCount: 24, nodes: nodes.slice(0, 3), replication });
  const cluster = new PlacementModel(table, nodes);

  cluster.converge();

  expect([regionsOf(cluster), reportOf(cluster)]).toEqual([["ap,eu,us"], "kept"]);
});

test("metadata voters in too few regions are reported", () => {
  const { table, nodes } = clusterOf("{region: 2, node: 2}", "eu,eu,us,ap");
  const records = nodes.map(({ nodeId, zone }) => ({ nodeId, location: zone }));

  expect(findUnkeptReplication(table, records, [1, 2, 3])[0]?.detail).toMatch(/metadata.*1 region/);
  expect(findUnkeptReplication(table, records, [1, 3, 4])).toEqual([]);
});

test.each([
  [1, "1 2 3 14", [{ detail: "3 partitions on 2 machines" }]],
  [1, "1 2 34", []],
  [2, "1 2 3", []],
])(
  "with a replication of %i, partitions on the nodes %s are reported as %j",
  (nodeCopies, hosts, found) => {
    const nodes = [..."aabc"].map((machine, at) => ({ nodeId: at + 1, machine }));
    const partitions = hosts
      .split(" ")
      .map((ids) => ({ replicas: [...ids].map((id) => ({ nodeId: Number(id) })) }));

    expect(
      findSpreadSingleCopies(stub({ replication: { nodeCopies }, partitions }), stub(nodes)),
    ).toEqual(found);
  },
);
