import { expect, test } from "vitest";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import { bytes, command, invoke, local, objectTarget, PIN } from "#fixtures/partition-commands";
import { listByScanningState } from "#runtime/objects/scan-state";
import { NO_SCOPE } from "#runtime/partition-store/rows/index-keys";
import { stub } from "../../stub.ts";

test.each([
  ["Object", undefined, 2],
  ["Object", ["a*"], 1],
  ["Other", undefined, 0],
])("a scan of %s with the keys %j finds %i of two objects", async (service, keys, count) => {
  const partition = await TestPartition.open();
  for (const key of ["ada", "bob"]) {
    await partition.apply(invoke(local(key), { target: objectTarget(key) }));
    await partition.attempt(
      local(key),
      PIN,
      command({ kind: "set-state", key: "n", value: bytes("1") }),
    );
  }
  await partition.flush();
  const bounds = { rowsMax: 9, bytesMax: 999 };
  const order = { source: '["n"]', from: "", to: "\uffff" };

  const page = await listByScanningState(
    { partitionId: PARTITION_ID, reader: partition.engine, bounds, decryptorOf: () => (it) => it },
    stub({ service, keys, space: NO_SCOPE, sources: [order.source], filters: [], order, limit: 9 }),
  );

  expect(page?.found).toHaveLength(count);
});
