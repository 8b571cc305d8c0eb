// A new cluster that starts with images of the partitions of another one.
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type Conditions, NOOP_CONDITIONS } from "#base/conditions";
import type {
  ClusterOptions,
  ClusterSeedData,
  PartitionSeedData,
  RestoreDataSource,
} from "#cluster";
import { openRocksDbEngine, WriteBatch } from "#engine";
import { CountingMachine } from "./counting-machine.ts";
import { NodeHarness, type TestNode, until } from "./node-harness.ts";

let harness: NodeHarness;

beforeEach(() => {
  harness = new NodeHarness();
});

afterEach(async () => {
  await harness.close();
});

const text = new TextEncoder();

function imageOf(records: readonly string[], appliedIndex: number): Uint8Array {
  return text.encode(JSON.stringify({ records, appliedIndex }));
}

function partition(partitionId: number, index: number, term: number): PartitionSeedData {
  return {
    partitionId,
    index,
    term,
    async *chunks() {
      yield imageOf([`seeded ${partitionId}`], index);
    },
  };
}

/** Two of three partitions have an image. */
function seed(onChunk: (partitionId: number) => void = () => undefined): ClusterSeedData {
  const watched = (each: PartitionSeedData) => ({
    ...each,
    chunks: () => {
      onChunk(each.partitionId);
      return each.chunks();
    },
  });
  return {
    origin: "lost cluster",
    partitionCount: 3,
    documents: [{ name: "schema/registry", contents: text.encode("services") }],
    partitions: [partition(0, 500, 7), partition(2, 9, 3)].map(watched),
  };
}

function from(find: () => ClusterSeedData | Promise<ClusterSeedData>): RestoreDataSource {
  return { find: async () => find(), write: CountingMachine.plant };
}

async function startSeeded(): Promise<TestNode> {
  const [node] = harness.add("n1") as [TestNode];
  await node.start({ autoProvision: true, seed: from(seed) });
  await until(() => [0, 1, 2].every((id) => harness.leaderOf(id) === node));
  return node;
}

test("partitions go on behind their images, in later terms, and others start empty", async () => {
  const node = await startSeeded();

  for (const id of [0, 1, 2]) await harness.write(id, "new");

  const records = [0, 1, 2].map((id) => node.machines.get(id)?.records);
  expect(records).toEqual([["seeded 0", "new"], ["new"], ["seeded 2", "new"]]);
  const logs = node.running.partitions();
  expect(logs.map(({ appliedIndex }) => appliedIndex)).toEqual([502, 2, 11]);
  expect(logs[0]?.term).toBeGreaterThan(7);
  expect(logs[2]?.term).toBeGreaterThan(3);
  const document = await node.running.metadata.get("schema/registry");
  expect(new TextDecoder().decode(document?.contents)).toBe("services");
});

test("a restart replays what came behind the images, and reads no seed again", async () => {
  const node = await startSeeded();
  await harness.write(0, "new");
  await node.stop();

  await node.start({ seed: from(() => Promise.reject(new Error("not asked again"))) });

  await until(() => node.machines.get(0)?.leadership.isLeader);
  expect(node.machines.get(0)?.records).toEqual(["seeded 0", "new"]);
});

test("a start that was interrupted after the images were staged goes on with them", async () => {
  const [node] = harness.add("n1") as [TestNode];
  node.failNext = () => true;
  await expect(
    node.start({ autoProvision: true, seed: from(seed), partitionCount: 5 }),
  ).rejects.toThrow("No state machine this time");
  node.failNext = undefined;

  await node.start({ autoProvision: true });

  await until(() => [0, 1, 2].every((id) => harness.leaderOf(id) === node));
  expect(node.running.table.count).toBe(3);
  expect(node.machines.get(0)?.records).toEqual(["seeded 0"]);
  expect(node.machines.get(2)?.records).toEqual(["seeded 2"]);
});

test("an image that breaks off starts nothing, and the next start begins anew", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const broken = seed((partitionId) => {
    if (partitionId === 2) throw new Error("The store is gone");
  });
  await expect(node.start({ autoProvision: true, seed: from(() => broken) })).rejects.toThrow(
    "The store is gone",
  );

  await node.start({ autoProvision: true, seed: from(seed) });

  await until(() => harness.leaderOf(2) === node);
  expect(node.machines.get(2)?.records).toEqual(["seeded 2"]);
});

test("what has arrived of a seed that broke off is gone when the node starts without it", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const broken = seed((partitionId) => {
    if (partitionId === 2) throw new Error("The store is gone");
  });
  await expect(node.start({ autoProvision: true, seed: from(() => broken) })).rejects.toThrow();

  await node.start({ autoProvision: true });

  await harness.write(0, "new");
  expect(node.machines.get(0)?.records).toEqual(["new"]);
});

test("images that made no cluster are deleted before the engine opens, and no others", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const hadFiles: boolean[] = [];
  const options: Partial<ClusterOptions> = {
    autoProvision: true,
    engine: (directory) => {
      hadFiles.push(existsSync(directory));
      return openRocksDbEngine(directory);
    },
    removeEngine: (directory) => rmSync(directory, { recursive: true }),
  };
  const write = () => Promise.reject(new Error("No space left on device"));
  await expect(node.start({ ...options, seed: { ...from(seed), write } })).rejects.toThrow("space");
  node.failNext = () => true;
  await expect(node.start({ ...options, seed: from(seed) })).rejects.toThrow("No state machine");

  await expect(node.start(options)).rejects.toThrow("No state machine");

  expect(hadFiles).toEqual([false, false, true]);
});

test("nodes that are all to start from the same seed make one cluster of it", async () => {
  const nodes = harness.add("n1", "n2", "n3");

  await Promise.all(
    nodes.map((node) => node.start({ autoProvision: undefined, seed: from(seed) })),
  );

  await harness.write(0, "new");
  expect((await harness.leadingMachine(0)).records).toEqual(["seeded 0", "new"]);
  expect(new Set(nodes.map((node) => node.running.membership.clusterFingerprint)).size).toBe(1);
  expect(nodes.map(({ nodeId }) => nodeId).sort()).toEqual([1, 2, 3]);
});

test("a node that was too late with its images keeps nothing of them", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const write: RestoreDataSource["write"] = async (engine, image) => {
    await CountingMachine.plant(engine, image);
    if (first.cluster !== undefined) return;
    await first.start({ autoProvision: true, seedAddresses: [], seed: from(seed) });
  };

  await second.start({ seed: { ...from(seed), write } });

  const keys = { start: Uint8Array.of(0), end: Uint8Array.of(0xff) };
  expect([second.nodeId, await second.engine.scan(keys)]).toEqual([2, []]);
});

test("images that are given up leave the disk, where the node needs room for its copies", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const write: RestoreDataSource["write"] = async (engine, { partitionId }) => {
    const batch = new WriteBatch();
    // Small values and large ones are in different files.
    for (let i = 0; i < 40; i++) {
      batch.put(Uint8Array.of(0, partitionId, i), randomBytes(i % 2 === 0 ? 20_000 : 40_000));
    }
    await engine.write(batch);
    await engine.flush();
    if (first.cluster !== undefined) return;
    await first.start({ autoProvision: true, seedAddresses: [], seed: from(seed) });
  };

  // With fewer files, the engine happens to merge them by itself.
  const partitions = [0, 1, 2, 3, 4].map((id) => partition(id, 9, 3));
  const find = async () => ({ ...seed(), partitionCount: partitions.length, partitions });

  await second.start({ engine: openRocksDbEngine, seed: { find, write } });

  const folder = join(second.directory, "db");
  const sizes = readdirSync(folder)
    .filter((name) => /\.(sst|blob)$/.test(name))
    .map((name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0);
  expect(second.nodeId).toBe(2);
  expect(Math.max(0, ...sizes)).toBeLessThan(20_000);
});

test("a node that is stopped while it reads an image reads no further", async () => {
  const [node] = harness.add("n1") as [TestNode];
  const stopping = new AbortController();
  const read: number[] = [];
  const watched = seed((partitionId) => {
    read.push(partitionId);
    stopping.abort();
  });

  await expect(
    node.start({ autoProvision: true, signal: stopping.signal, seed: from(() => watched) }),
  ).rejects.toMatchObject({ code: "CLUSTER_CLOSED" });

  expect(read).toEqual([0]);
});

test("a node that comes later does not read the images again", async () => {
  const first = await startSeeded();
  const [second] = harness.add("n2") as [TestNode];

  const read: number[] = [];
  await second.start({ seed: from(() => seed((partitionId) => read.push(partitionId))) });

  expect(read).toEqual([]);
  const { clusterFingerprint } = second.running.membership;
  expect(clusterFingerprint).toBe(first.running.membership.clusterFingerprint);
});

test.each<[string, Partial<ClusterOptions>]>([
  ["was created empty", {}],
  ["has started from another seed", { seed: from(() => ({ ...seed(), origin: "another" })) }],
])("a node does not give up its seed for a cluster that %s", async (_, options) => {
  const [first] = harness.add("n1") as [TestNode];
  await first.start({ autoProvision: true, ...options });
  const [second] = harness.add("n2") as [TestNode];

  await expect(second.start({ seed: from(seed) })).rejects.toMatchObject({
    code: "CONFLICT",
  });

  await second.start();
  expect(second.running.membership.clusterFingerprint).toBe(
    first.running.membership.clusterFingerprint,
  );
});

test("other nodes wait for one that still reads the images", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const waits = Promise.withResolvers<void>();
  const conditions: Conditions = {
    ...NOOP_CONDITIONS,
    report: (_code, finding) => {
      if (finding?.detail?.includes('"n2" is to create the cluster')) waits.resolve();
    },
  };
  const slow = async () => {
    await waits.promise;
    return seed();
  };

  await Promise.all([
    second.start({ autoProvision: undefined, seed: from(slow) }),
    first.start({ autoProvision: undefined, conditions, timing: { initializationMs: 20_000 } }),
  ]);

  expect([second.nodeId, first.nodeId]).toEqual([1, 2]);
  expect(second.machines.get(0)?.records).toEqual(["seeded 0"]);
});

test("a node tells those that wait for it that it restores, so that they do not give up", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  const waits = Promise.withResolvers<void>();
  const conditions: Conditions = {
    ...NOOP_CONDITIONS,
    report: (_code, finding) => {
      if (finding?.detail?.includes("Restores the cluster")) waits.resolve();
    },
  };
  const slow = () => waits.promise.then(() => seed());

  await Promise.all([
    second.start({ autoProvision: undefined, seed: from(slow) }),
    first.start({ autoProvision: false, conditions }),
  ]);

  expect([second.nodeId, first.nodeId]).toEqual([1, 2]);
});

test("images of an attempt that came to nothing give way to those that are asked for now", async () => {
  const [first, second] = harness.add("n1", "n2") as [TestNode, TestNode];
  await first.start({ autoProvision: true });
  await expect(second.start({ seed: from(seed) })).rejects.toThrow();
  await first.stop();
  const other = { ...seed(), partitions: [partition(0, 700, 7)] };

  await second.start({ autoProvision: true, seed: from(() => other) });

  await until(() => [0, 1, 2].every((id) => harness.leaderOf(id) === second));
  expect(second.machines.get(2)?.records).toEqual([]);
  expect(second.running.partitions()[0]?.appliedIndex).toBeGreaterThan(700);
});

test("nodes that join a restored cluster get copies when the settings ask for them", async () => {
  const node = await startSeeded();
  await harness.write(0, "new");
  const [second, third] = harness.add("n2", "n3") as [TestNode, TestNode];
  await Promise.all([second.start(), third.start()]);

  await node.ask("config.set", { nodeCopies: 2 });

  await harness.settled(3);
  await harness.replicated(0, ["seeded 0", "new"]);
  await harness.replicated(2, ["seeded 2"]);
});
