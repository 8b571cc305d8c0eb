// Method: two replicas apply the same records, and store them in different rows.
import { expect, test } from "vitest";
import { type KeyValueReader, MemoryEngine, WriteBatch } from "#engine";
import { PARTITION_ID, RELEASED, TestPartition, UNRELEASED } from "#fixtures/partition";
import { END, invoke, local, output, run, runResult } from "#fixtures/partition-commands";
import { partitionRange, sliceDigest } from "#runtime/partition-store/index";
import { TABLES } from "#runtime/partition-store/keys";

/** Has ended and running invocations. An old replica keeps all entries in the journal table. */
async function replica(isOld: boolean): Promise<MemoryEngine> {
  const engine = new MemoryEngine();
  const partition = await TestPartition.open(
    undefined,
    engine,
    undefined,
    isOld ? UNRELEASED : RELEASED,
  );
  for (let i = 0; i < 8; i++) {
    const id = local(`call ${i}`);
    await partition.apply(invoke(id));
    if (isOld) await partition.flush();
    await partition.attempt(id, run(1), runResult(1), ...(i % 2 === 0 ? [output(), END] : []));
  }
  await partition.flush();
  return engine;
}

async function slicesOf(reader: KeyValueReader, bytesMax: number) {
  const slices = [];
  for (let from: Uint8Array | undefined = new Uint8Array(0); from !== undefined;) {
    const slice = await sliceDigest(reader, PARTITION_ID, { from, bytesMax }, async () => {});
    slices.push(slice);
    from = slice.next;
  }
  return slices;
}

test.for([1, 3_000, 2 ** 20])("replicas agree on each slice of %d bytes", async (bytesMax) => {
  const [one, other] = [await replica(false), await replica(true)];
  const countRows = async (engine: MemoryEngine) =>
    (await engine.scan(partitionRange(PARTITION_ID))).length;
  expect(await countRows(one)).toBeLessThan(await countRows(other));

  const slices = await slicesOf(one, bytesMax);

  expect(await slicesOf(other, bytesMax)).toEqual(slices);
  const [whole] = await slicesOf(one, Number.POSITIVE_INFINITY);
  expect(slices.reduce((sum, { bytes }) => sum + bytes, 0)).toBe(whole?.bytes);
  // No invocation has more than 3,000 bytes.
  for (const { bytes } of slices) expect(bytes).toBeLessThan(bytesMax + 3_000);
});

test.for([false, true])("the loss of any row changes a slice (old: %s)", async (isOld) => {
  const engine = await replica(isOld);
  const intact = await slicesOf(engine, 3_000);
  const rows = await engine.scan(partitionRange(PARTITION_ID));

  for (const { key, value } of rows.filter((row) => row.key[2] !== TABLES.rules)) {
    const [loss, repair] = [new WriteBatch(), new WriteBatch()];
    loss.delete(key);
    repair.put(key, value);
    await engine.write(loss);
    const digests = (await slicesOf(engine, 3_000)).map(({ digest }) => digest);
    expect(digests).not.toEqual(intact.map(({ digest }) => digest));
    await engine.write(repair);
  }
});
