import { beforeEach, describe, expect, test, vi } from "vitest";
import type { ConfState } from "#raft";
import {
  describeNeeded,
  findObstacle,
  finishSwap,
  noteSwapBack,
  readRows,
  storedReplicasOf,
  writeNewStore,
} from "../../../../cluster/repair/replace-store.ts";
import { stub } from "../../stub.ts";
import { DAMAGE, DAY_MS, type DamagedNode, damagedNode, Store, TRIO } from "./damaged-node.ts";

const OLD = "db.damaged-5";
const EARLIER = { atMs: 1, cause: "earlier", folder: null };
const LAST = { atMs: 5, cause: "last", folder: OLD };
const LOST = [{ group: 2, replicaId: 1 }];
const WORN = "3 repairs have not lasted, so replace the disk with an empty one";
let node: DamagedNode;

beforeEach(async () => {
  node = await damagedNode();
});

test.each([
  [2, 0, OLD, undefined],
  [3, DAY_MS - 1, null, WORN],
  [3, DAY_MS, null, undefined],
  [3, DAY_MS, OLD, WORN],
])("after %i repairs %i ms ago in %s, the obstacle is: %s", (count, ageMs, folder, obstacle) => {
  const each = { atMs: node.world.wallMs - ageMs, cause: "", folder };
  node.file.update({ replacements: Array(count).fill(each) });

  expect(findObstacle(node)).toBe(obstacle);
});

test("a repair needs a quarter more free space than the store has", () => {
  expect(findObstacle(node)).toBeUndefined();
  node.space.freeBytes--;
  expect(findObstacle(node)).toBe("its repair needs 1 MB more free space");
});

test.each([
  [0, false, undefined, "no other node can send the metadata yet"],
  [3, true, undefined, "partition 2 has no other replica, so restore a backup"],
  [3, true, {}, "partition 2 may have no other replica"],
])("the reason to keep a replica names the remedy (%#)", (group, isOnlyCopy, recovery, text) => {
  expect(
    describeNeeded(stub({ group, isOnlyCopy }), stub({ recoverMetadata: recovery })),
  ).toContain(text);
});

describe("the stored replicas", () => {
  const onlyCopies = () =>
    storedReplicasOf(node.store, node).flatMap((it) => (it.isOnlyCopy ? it.group : []));

  test.each<[Partial<ConfState>, number[]]>([
    [{ voters: [1] }, [0, 1, 2]],
    [{ voters: [2] }, []],
    [{ voters: [1, 2] }, []],
    [{ voters: [1], votersOutgoing: [2] }, []],
    [{ voters: [1], learners: [2] }, [1, 2]],
  ])("of %j are the only copies of the groups %j", async (members, groups) => {
    node = await damagedNode({ ...TRIO, ...members });

    expect(onlyCopies()).toEqual(groups);
  });

  test.each([
    [[2], [1]],
    [[2, 3], []],
  ])("count a log without an id among the voters %j", async (voters, groups) => {
    node = await damagedNode({ ...TRIO, voters });
    node.store.group(1).replicaId = 0;

    expect(onlyCopies()).toEqual(groups);
  });

  test("are all only copies after the loss of a majority, and omit empty logs", () => {
    Object.assign(node.options, { recoverMetadata: {} });
    node.store.createGroup(3, TRIO, 1);

    expect(onlyCopies()).toEqual([0, 1, 2]);
  });
});

describe("a new store", () => {
  const write = (mayLose: number[]) => node.world.settle(writeNewStore(node, node.engine, mayLose));

  test.each([
    { unreadable: [], mayLose: [], kept: [0, 1, 255] },
    { unreadable: [0], mayLose: [1], kept: [1, 255] },
    { unreadable: [255], mayLose: [0], kept: [0, 1] },
  ])("has the readable groups, and no row of the others: %j", async (row) => {
    node.engine.unreadable = row.unreadable;
    for (const partition of row.unreadable) await node.engine.put([partition, 2], 4 * 2 ** 20);
    node.file.update({ damage: "bad block", lost: LOST, replacements: [EARLIER] });

    expect(await write(row.mayLose)).toBeUndefined();

    const [draft, atMs] = [node.folders.get("db.new"), node.world.wallMs];
    expect(await draft?.partitions()).toEqual(row.kept);
    expect([draft?.events, node.engine.events.at(-1)]).toEqual([["flush", "close"], "close"]);
    expect(node.stored()).toMatchObject({
      damage: null,
      isSwapping: true,
      lost: [...LOST, ...row.mayLose.map((group) => ({ group, replicaId: 1 }))],
      replacements: [EARLIER, { atMs, cause: "bad block", folder: `db.damaged-${atMs}` }],
    });
  });

  test.each<[number[], number[], string]>([
    [[1, 2, 3], [2], "no other node can send partition 0 yet"],
    [[1], [0, 1, 2], "partition 0 has no other replica, so restore a backup"],
  ])("is given up if the voters are %j, and %j may be lost", async (voters, mayLose, reason) => {
    node = await damagedNode({ ...TRIO, voters });
    node.engine.unreadable = [0, 1];

    expect(await write(mayLose)).toBe(reason);
    expect([...node.folders.keys()]).toEqual(["db"]);
    expect(node.engine.events).not.toContain("close");
    expect(node.directory.writeText).not.toHaveBeenCalled();
  });

  test("replaces a store that fails to close", async () => {
    node.engine.close = () => Promise.reject(DAMAGE);

    expect(await write([])).toBeUndefined();
    expect(node.logged).toEqual(["The damaged store did not close"]);
  });
});

test.each([
  ["before the record", false, { db: "old", "db.new": "new" }, { db: "old" }],
  ["after the record", true, { db: "old", "db.new": "new" }, { db: "new", [OLD]: "old" }],
  ["between the renames", true, { [OLD]: "old", "db.new": "new" }, { db: "new", [OLD]: "old" }],
  ["after the renames", true, { [OLD]: "old", db: "new" }, { db: "new", [OLD]: "old" }],
])("a swap that a crash has cut off %s leaves one whole store", (_, isSwapping, before, after) => {
  const folders = stub<Map<string, unknown>>(node.folders);
  folders.clear();
  for (const [name, store] of Object.entries(before)) folders.set(name, store);
  node.file.update({ isSwapping, replacements: [EARLIER, EARLIER, LAST] });

  finishSwap(node);

  expect([Object.fromEntries(folders), node.stored().isSwapping]).toEqual([after, false]);
});

describe("the record of a repair", () => {
  test("is undone if an operator has renamed the damaged store back", async () => {
    node.store.compact(node.store.group(1), 1);
    await node.sync();
    node.file.update({ lost: LOST, replacements: [EARLIER, EARLIER, LAST] });

    await node.world.settle(noteSwapBack(node));

    expect(node.stored()).toMatchObject({
      damage: "last",
      lost: [{ group: 1, replicaId: 1 }],
      replacements: [EARLIER, EARLIER],
    });
  });

  test.each([
    ["no replica is lost", [], LAST, "other"],
    ["the node has deleted the damaged store", LOST, EARLIER, "other"],
    ["the damaged store has its name", LOST, LAST, OLD],
  ])("stays if %s", async (_, lost, last, folder) => {
    await node.open(folder);
    node.file.update({ lost, replacements: [last] });

    await node.world.settle(noteSwapBack(node));

    expect(node.stored()).toMatchObject({ damage: null, lost, replacements: [last] });
  });
});

describe("a read of rows", () => {
  const keys = { start: Uint8Array.of(1), end: Uint8Array.of(2) };

  test.each([
    [0, [2, 2]],
    [1, [3, 1]],
  ])("with %i bytes under 4 MiB in two rows writes batches of %j", async (under, counts) => {
    const target = new Store();
    const write = vi.spyOn(target, "write");
    await node.engine.put([1, 2], 4 * 2 ** 20 - 5 - under);
    for (const last of [3, 4]) await node.engine.put([1, last]);

    expect(await readRows(node.engine, keys, { target })).toBe(true);
    expect(write.mock.calls.map(([batch]) => batch.count)).toEqual(counts);
    expect(await readRows(node.engine, keys, {})).toBe(true);
  });

  test("takes no abort or other error for damage, and releases its snapshot", async () => {
    const signal = AbortSignal.abort(new Error("closing"));
    Object.assign(node.engine, { unreadable: [1], failure: new Error("The store is closed") });

    await expect(readRows(node.engine, keys, { signal })).rejects.toThrow("closing");
    await expect(readRows(node.engine, keys, {})).rejects.toThrow("The store is closed");
    expect(node.engine.events).toEqual(["release", "release"]);
  });
});
