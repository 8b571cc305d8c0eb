// Where clusters write that share a destination: each in a folder of its own, whoever comes first.
import { beforeEach, describe, expect, test } from "vitest";
import { ClusterSnapshotFolder } from "#backup/snapshots/cluster-snapshot-folder";
import { SnapshotArchive } from "#backup/snapshots/snapshot-archive";
import { type ClusterDocumentsFile, encodeSnapshotJson } from "#backup/snapshots/snapshot-format";
import type { ObjectStore } from "#platform/object-store/object-store";
import { silentLogger } from "../../../integration/cluster/log-store/log-harness.ts";
import { MemoryStore } from "./memory-store.ts";

let store: MemoryStore;
let nowMs: number;
let drawn: number;

beforeEach(() => {
  store = new MemoryStore();
  nowMs = 0;
  drawn = 0;
});

const random = {
  nextBelow: () => 0,
  nextBytes: (count: number) => new Uint8Array(count).fill(++drawn),
};

function fileOf(fingerprint: bigint): Uint8Array {
  return encodeSnapshotJson<ClusterDocumentsFile>({
    cluster_name: "c",
    cluster_fingerprint: `${fingerprint}`,
    node_name: "n",
    created_at: "2026-01-02T03:04:05Z",
    num_partitions: 2,
    documents: [],
  });
}

function homeOf(clusterFingerprint: bigint, root: ObjectStore = store): ClusterSnapshotFolder {
  return new ClusterSnapshotFolder({
    root,
    clusterFingerprint,
    partitionCount: 2,
    clock: { monotonicMs: () => nowMs },
    random,
    logger: silentLogger,
    documents: async () => fileOf(clusterFingerprint),
  });
}

async function snapshotOf(fingerprint: bigint, root: ObjectStore): Promise<void> {
  const identity = { clusterName: "c", clusterFingerprint: fingerprint, restoredFrom: undefined };
  const archive = new SnapshotArchive({
    store: root,
    identity: { ...identity, nodeName: "n" },
    retainedCount: 1,
    clock: { nowMs: () => nowMs },
    random,
    logger: silentLogger,
  });
  await archive.write({
    partitionId: 1,
    keys: { start: 0n, end: 1n },
    index: 7,
    term: 1,
    async *chunks() {
      yield Uint8Array.of(1);
    },
    assertCurrent: () => undefined,
  });
}

test("a cluster whose cluster.json is damaged writes it anew, where its snapshots are", async () => {
  await snapshotOf(1n, await homeOf(1n).claim());
  store.damage("cluster.json", 0);

  const other = await homeOf(2n).claim();
  const home = await homeOf(1n).claim();

  expect(other.location).toBe("memory/clusters/2");
  expect(home.location).toBe("memory");
  expect(store.json("cluster.json")).toMatchObject({ cluster_fingerprint: "1" });
});

describe("a cluster writes", () => {
  test("to the destination itself when it is the first there, and says so before", async () => {
    const home = await homeOf(1n).claim();

    expect(home.location).toBe("memory");
    expect(store.keys()).toEqual(["cluster.json"]);
    expect(store.json("cluster.json")).toMatchObject({ cluster_fingerprint: "1" });
  });

  test("below it when another one is there, whose objects stay as they are", async () => {
    await homeOf(1n).claim();
    await snapshotOf(1n, store);
    const before = new Map(store.objects);

    const home = await homeOf(2n).claim();

    expect(home.location).toBe("memory/clusters/2");
    for (const [key, object] of before) expect(store.objects.get(key), key).toEqual(object);
    expect((await homeOf(1n).claim()).location).toBe("memory");
  });

  test("below it when others have left snapshots and no word of whose they are", async () => {
    await snapshotOf(1n, store);

    expect((await homeOf(2n).claim()).location).toBe("memory/clusters/2");
    expect((await homeOf(1n).claim()).location).toBe("memory");
  });

  test("where it has begun, even if the destination is free by now", async () => {
    await homeOf(1n).claim();
    await homeOf(2n).claim();
    store.objects.delete("cluster.json");

    expect((await homeOf(2n).claim()).location).toBe("memory/clusters/2");
  });

  test("elsewhere once another one has taken its place by force", async () => {
    const home = homeOf(1n);
    await home.claim();
    await store.put("cluster.json", fileOf(2n));

    home.forget();

    expect((await home.claim()).location).toBe("memory/clusters/1");
    expect(store.json("cluster.json")).toMatchObject({ cluster_fingerprint: "2" });
  });
});

test("of clusters that begin at the same moment one gets the destination", async () => {
  const homes = await Promise.all([1n, 2n, 3n].map((fingerprint) => homeOf(fingerprint).claim()));

  const locations = homes.map(({ location }) => location);
  expect(new Set(locations).size).toBe(3);
  expect(locations).toContain("memory");
});

test("looking for the folder writes nothing", async () => {
  expect((await homeOf(1n).find()).location).toBe("memory");
  expect(store.keys()).toEqual([]);
});

/** Overwrites, whatever the condition. */
class CarelessStore extends MemoryStore {
  override put(key: string, bytes: Uint8Array): Promise<string> {
    return super.put(key, bytes);
  }
}

test("nothing but an own object is written to a store that ignores conditions", async () => {
  store = new CarelessStore();
  await store.put("cluster.json", fileOf(9n));

  await expect(homeOf(1n).claim()).rejects.toMatchObject({
    code: "OBJECT_STORE_REFUSED",
    message: expect.stringContaining("ignores If-None-Match and If-Match"),
  });

  expect(store.keys()).toEqual(["cluster.json"]);
  expect(store.json("cluster.json")).toMatchObject({ cluster_fingerprint: "9" });
});
