import { expect, test, vi } from "vitest";
import { storedReplicasOf } from "../../../../cluster/repair/replace-store.ts";
import { ReplacementCheck } from "../../../../cluster/repair/replacement-check.ts";
import { damagedNode, TRIO } from "./damaged-node.ts";

async function start(confState = TRIO) {
  const node = await damagedNode(confState);
  node.engine.unreadable = [1];
  const findSource = vi.fn().mockResolvedValueOnce(2);
  const closing = new AbortController();
  const check = new ReplacementCheck({
    engine: node.engine,
    isAlive: node.peers.isAlive,
    findSource,
    signal: closing.signal,
  });
  const look = async () => [
    (await check.findNeeded(storedReplicasOf(node.store, node)))?.group,
    check.coveredGroups,
  ];
  return { ...node, closing, look };
}

test("the store is read once, and a group is covered while its source lives", async () => {
  const { look, peers, engine } = await start();

  expect(await look()).toEqual([undefined, [2]]);
  expect(await look()).toEqual([undefined, [2]]);
  expect(engine.events).toEqual(["release", "release", "release"]);
  peers.down = [2];
  expect(await look()).toEqual([2, []]);
});

test("no other node covers an only copy", async () => {
  const { look } = await start({ ...TRIO, voters: [1] });

  expect(await look()).toEqual([2, []]);
});

test("a node reads nothing if it closes", async () => {
  const { look, closing, engine } = await start();

  closing.abort(new Error("closing"));
  await expect(look()).rejects.toThrow("closing");
  expect(engine.events).toEqual([]);
});

test("a group whose error has passed needs no other node", async () => {
  const { look, engine } = await start({ ...TRIO, voters: [1] });
  await look();

  engine.unreadable = [];

  expect(await look()).toEqual([undefined, []]);
});
