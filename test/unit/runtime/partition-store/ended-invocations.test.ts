// What has ended is kept as bytes until it is written. Nobody may notice: not who asks before, and
// not who removes it while the write is under way.
import { describe, expect, test } from "vitest";
import { TestPartition } from "#fixtures/partition";
import { END, invoke, local, output, requestId } from "#fixtures/partition-commands";

const ID = local("ended");

async function endOne(): Promise<TestPartition> {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ID));
  await partition.attempt(ID, output("result"), END);
  return partition;
}

describe("an invocation that has ended and is not written yet", () => {
  test("shows its status and its journal", async () => {
    const partition = await endOne();

    const status = await partition.invocation(ID);

    expect(status).toMatchObject({ kind: "completed", result: { kind: "success" } });
    expect(await partition.journal(ID)).toEqual(["Input", "Output"]);
  });

  test("is written the same, whether somebody has asked or not", async () => {
    const asked = await endOne();
    await asked.entries(ID);
    await asked.invocation(ID);

    const rows = await asked.dump();

    expect(rows).toEqual(await (await endOne()).dump());
  });

  test("leaves nothing when it is purged while it is being written", async () => {
    const partition = await endOne();

    const finishFlush = partition.beginFlush();
    await partition.apply({ kind: "purge-invocation", invocationId: ID, requestId: requestId(2) });
    await finishFlush();

    const rows = await partition.dump();
    expect(rows.filter((row) => row.startsWith(ID))).toEqual([]);
    expect(await partition.status(ID)).toBe("free");
  });
});
