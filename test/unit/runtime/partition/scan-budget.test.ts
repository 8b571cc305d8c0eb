// Method: scans of a real table share a budget under virtual time.
import { expect, test } from "vitest";
import { MemoryEngine, WriteBatch } from "#engine";
import { type BackgroundScan, ScanBudget } from "#runtime/partition/scan-budget";
import { PacedReader } from "#runtime/partition-store/index";
import { partitionRange, sequenceKey, tablePrefix } from "#runtime/partition-store/keys";
import { SimWorld } from "../../../simulation/sim-world.ts";

function open(scanBytesPerSecond = 1_000) {
  const world = new SimWorld(1);
  const clock = { monotonicMs: () => world.nowMs };
  return { world, scans: new ScanBudget({ clock, scheduler: world, scanBytesPerSecond }) };
}

test("a scan rests for its bytes, and saves nothing while it is idle", async () => {
  const { world, scans } = open();
  await world.runFor(60_000);

  const rests = [249, 1, 750].map((bytes) => scans.charge("replicas", bytes));
  await world.runFor(400);

  expect([...rests, scans.charge("replicas", 0)]).toEqual([0, 250, 1_000, 600]);
});

test("a short scan gets half of the rate beside a long one, which gets the rest", async () => {
  const { world, scans } = open();
  scans.charge("replicas", 100_000);

  expect(scans.charge("stalls", 1_000)).toBe(2_000);
  await world.runFor(10_000);

  expect([scans.charge("stalls", 0), scans.charge("replicas", 0)]).toEqual([0, 91_000]);
});

test("scans together read every row, and no faster than the rate", async () => {
  const [engine, batch] = [new MemoryEngine(), new WriteBatch()];
  // With its key and the fixed amount, a row counts 1,000 bytes.
  for (let row = 0; row < 1_000; row++) {
    batch.put(sequenceKey(tablePrefix(1, 8), row), new Uint8Array(477));
  }
  await engine.write(batch);
  const { world, scans } = open(100_000);
  const count = (scan: BackgroundScan) =>
    scans.round(scan, async (pace) => {
      const rows = new PacedReader(engine, pace).iterate(partitionRange(1));
      return (await Array.fromAsync(rows)).length;
    });

  const counts = await world.settle(Promise.all([count("stalls"), count("limit-usage")]));

  expect(counts).toEqual([1_000, 1_000]);
  expect(world.nowMs / 1_000).toBeCloseTo(20, 0);
});

test("a reader pays for a row's bytes and a fixed amount, which is half for a key alone", async () => {
  const [engine, batch, key] = [new MemoryEngine(), new WriteBatch(), tablePrefix(1, 8)];
  batch.put(key, new Uint8Array(100));
  await engine.write(batch);
  const paid: number[] = [];
  const reader = new PacedReader(engine, async (bytes) => void paid.push(bytes));

  await reader.getMany([key]);
  await reader.scan(partitionRange(1));
  await reader.scan(partitionRange(1), { keysOnly: true });

  expect(paid).toEqual([615, 615, 259]);
});

test("a failed round is a problem until one finishes, from which the age counts", async () => {
  const { world, scans } = open();
  await expect(scans.round("stalls", () => Promise.reject(new Error("no disk")))).rejects.toThrow();
  expect([scans.problems, scans.agesMs()]).toEqual([[{ scan: "stalls", reason: "no disk" }], []]);

  await scans.round("stalls", async () => undefined);
  await world.runFor(70);

  expect([scans.problems, scans.agesMs()]).toEqual([[], [["stalls", 70]]]);

  scans.noteFailure("stalls", "late");
  scans.forget("stalls");
  expect([scans.problems, scans.agesMs()]).toEqual([[], []]);
});

test("a node that stops ends the rest of its scans", async () => {
  const { scans } = open();
  const resting = scans.paceOf("retained-count")(1_000_000);

  scans.close();

  await expect(resting).rejects.toThrow("aborted");
});
