// A batch of the log with bytes changed, cut or repeated is not there, or is what was written.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { mangled, RUNS, readOrRefused } from "#fixtures/mangled";
import { readBatch } from "../../../../cluster/log-store/batch-reader.ts";
import { LogBatch } from "../../../../cluster/log-store/log-batch.ts";

const SALT = 0x1234_5678;
const LOG = { group: 9, generation: 0, hardState: { term: 5, vote: 2, commit: 40 } };

test("a mangled batch is not taken for another one", async () => {
  const batch = new LogBatch<typeof LOG>();
  batch.reset(SALT, 3);
  batch.addHardState(1, { term: 7, vote: 2, commit: 3 });
  const data = new Uint8Array(300).fill(7);
  batch.addEntries(LOG, [
    { term: 5, index: 41, type: "normal", data },
    { term: 6, index: 42, type: "conf-change", data },
  ]);
  const bytes = new Uint8Array(Buffer.concat(batch.seal()));
  const written = readBatch(bytes, 0, SALT);
  expect(written?.records).toHaveLength(3);

  await fc.assert(
    fc.property(mangled([bytes]), (changed) => {
      const read = readOrRefused(changed, [], (source) => readBatch(source, 0, SALT));
      if (read !== undefined) expect(read).toEqual(written);
    }),
    RUNS,
  );
});
