// A new stored format is written once an operator has said that the upgrade is over.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import {
  decodeNodesDocument,
  encodeNodesDocument,
} from "../../../../cluster/membership/nodes-document.ts";
import { NodeHarness, type TestNode, until } from "./node-harness.ts";

const FIRST_FORMAT = 2;
const NEWEST_FORMAT = 8;

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

afterEach(async () => {
  await harness.close();
});

const markerPath = (node: TestNode): string => join(node.directory, ".cluster-marker");
const markerOf = (node: TestNode) => JSON.parse(readFileSync(markerPath(node), "utf8"));
const haveFormat = (nodes: readonly TestNode[], format: number): boolean =>
  nodes.every((node) => node.running.format === format);

/** Leaves what nodes of the first format would have left. */
async function forgetFormat(nodes: readonly TestNode[]): Promise<void> {
  const { metadata } = (nodes[0] as TestNode).running;
  await until(() => haveFormat(nodes, NEWEST_FORMAT));
  const document = await metadata.getLatest("nodes");
  const contents = decodeNodesDocument(document?.contents as Uint8Array);
  await metadata.put(
    "nodes",
    encodeNodesDocument({ ...contents, format: undefined }),
    document?.version ?? 0,
  );
  // Whoever starts with an older document would find the format there.
  for (const { running } of nodes) await running.metadata.getLatest("nodes");
  await Promise.all(nodes.map((node) => node.stop()));
  for (const node of nodes) {
    const marker = {
      ...markerOf(node),
      formatVersion: FIRST_FORMAT,
      minReaderVersion: FIRST_FORMAT,
    };
    writeFileSync(markerPath(node), JSON.stringify(marker));
  }
}

test("a new cluster begins with the newest format, and nodes that join it write it, too", async () => {
  const nodes = await harness.startThree();

  await until(() => haveFormat(nodes, NEWEST_FORMAT));
  expect(nodes.map((node) => markerOf(node).minReaderVersion)).toEqual(
    Array(3).fill(NEWEST_FORMAT),
  );
});

test("nodes of an earlier build could take over again until the upgrade is finished", async () => {
  const nodes = await harness.startThree();
  const [first, second, third] = nodes;
  const { nodeId } = third;
  await forgetFormat(nodes);
  await Promise.all([first.start(), second.start()]);
  await until(() => harness.metadataVoters() === 3);

  expect(haveFormat([first, second], FIRST_FORMAT)).toBe(true);
  await expect(first.ask("cluster.finishUpgrade")).rejects.toMatchObject({
    code: "CONFLICT",
    message: expect.stringContaining(`N${nodeId} ("n3") does not answer`) as string,
  });

  await third.start();
  await until(() => first.running.membership.nodes().every(({ isAlive }) => isAlive));
  expect(await second.ask("cluster.finishUpgrade")).toEqual({
    format: NEWEST_FORMAT,
    previousFormat: FIRST_FORMAT,
  });
  await until(() => haveFormat(nodes, NEWEST_FORMAT));
  expect(nodes.map((node) => markerOf(node).minReaderVersion)).toEqual(
    Array(3).fill(NEWEST_FORMAT),
  );
  expect(await third.ask("cluster.finishUpgrade")).toEqual({
    format: NEWEST_FORMAT,
    previousFormat: NEWEST_FORMAT,
  });
});
