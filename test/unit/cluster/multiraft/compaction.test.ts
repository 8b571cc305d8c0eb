import { expect, test } from "vitest";
import { LogCompactor } from "../../../../cluster/multiraft/compaction.ts";
import { stub } from "../../stub.ts";

test.each([
  [9, 500],
  [6, 40],
  [1, 0],
])("what compression has saved is pending until a flush (%#)", (keptFrom, bytes) => {
  const log = {
    appendedBytes: 100,
    unflushedSavings: 7,
    compacted: { index: 0 },
    indexBelowNewest: () => keptFrom,
    recordBytesUpTo: (index: number) => 20 * index,
  };
  const host = { limits: {}, store: { bytesToCompact: () => 500, compact() {} } };
  const compactor = new LogCompactor(
    stub(host),
    stub({ log, members: { followers: () => [] }, node() {} }),
  );

  compactor.flushed(9, "request");
  log.unflushedSavings += 3;

  expect(compactor.pendingBytes).toBe(bytes + 3);
});
