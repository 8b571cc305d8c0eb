import { expect, test, vi } from "vitest";
import { ReplacementCheck } from "../../../../cluster/repair/replacement-check.ts";
import { stub } from "../../stub.ts";
import { damagedNode, TRIO } from "./damaged-node.ts";

async function start(confState = TRIO) {
  const node = await damagedNode(confState);
  node.engine.unreadable = [1];
  const findSource = vi.fn().mockResolvedValueOnce(2);
  const closing = new AbortController();
  const check = new ReplacementCheck({
    ...node,
    images: stub({ findSource }),
    signal: closing.signal,
  });
  const look = async () => [await check.findObstacle(), check.coveredGroups];
  return { ...node, closing, look };
}

test("the store is read once, and a group is covered while its source lives", async () => {
  const { look, peers, engine } = await start();

  expect(await look()).toEqual([undefined, [2]]);
  expect(await look()).toEqual([undefined, [2]]);
  peers.down = [2];
  expect(await look()).toEqual(["no other node can send partition 1 yet", []]);
  expect(engine.events).toEqual(["release", "release", "release"]);
});

test("no other node covers an only copy", async () => {
  const { look } = await start({ ...TRIO, voters: [1] });

  expect(await look()).toEqual(["partition 1 has no other replica, so restore a backup", []]);
});

test("a node reads nothing if it lacks space or closes", async () => {
  const { look, space, closing, engine } = await start();

  closing.abort(new Error("closing"));
  await expect(look()).rejects.toThrow("closing");
  space.freeBytes = 0;
  expect(await look()).toEqual(["its repair needs 5 MB more free space", []]);
  expect(engine.events).toEqual([]);
});
