// The cluster's side of an import. `make import` runs the command against the original.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { encode } from "#base/wire-codec";
import { importBatchCodec } from "#core/records/import-codec";
import { COMPLETED, imported } from "#fixtures/imported-rows";
import { NodeProcess } from "#fixtures/node-process";
import { local } from "#fixtures/partition-commands";

test("a cluster takes the rows of one import, and is released only when that is complete", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stet-import-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const settings = {
    DEFAULT_NUM_PARTITIONS: "2",
    BACKUP__DESTINATION: `file://${folder}`,
    WORKER__SNAPSHOTS__DESTINATION: `file://${folder}`,
  };
  const node = await NodeProcess.start({ settings });
  onTestFinished(() => node.dispose());
  const ask = async (method: string, path: string, body: string | Uint8Array) => {
    const request = { method, body, headers: { "content-type": "application/json" } };
    const { headers, status } = await fetch(`${node.admin}/stet/${path}`, request);
    return headers.get("stet-error") ?? status;
  };
  const row = imported(local("done"), { ...COMPLETED, atMs: Date.now() });
  const store = (id: string) =>
    ask("POST", `import/${id}/rows`, encode(importBatchCodec, { rows: [row] }));
  const advance = (id: string, stage: string, standstill?: string) =>
    ask("PUT", `import/${id}`, JSON.stringify({ stage, standstill }));
  const release = () => ask("POST", "cluster/cluster.release", "{}");
  const REFUSED = "IMPORT_REFUSED";

  expect([await store("a"), await advance("a", "complete")]).toEqual([REFUSED, REFUSED]);
  expect([await advance("a", "copying", "one"), await store("a")]).toEqual([204, 204]);
  await node.end("SIGKILL");
  node.spawn();
  await node.whenReady();
  expect([await advance("b", "copying"), await store("b")]).toEqual([REFUSED, REFUSED]);
  expect(await ask("POST", "import/a/rows", "{}")).toBe("INVALID_ARGUMENT");
  expect(await advance("a", "complete", "two")).toBe("IMPORT_SOURCE_CHANGED");
  expect(await release()).toBe("IMPORT_UNFINISHED");
  for (const copies of ["backups", "snapshots"])
    expect(await ask("POST", `cluster/${copies}.create`, "{}")).toBe("IMPORT_UNFINISHED");
  expect([await advance("a", "complete", "one"), await store("a")]).toEqual([204, REFUSED]);
  expect(await release()).toBe(200);
  expect([await advance("a", "abandoned"), await advance("b", "copying")]).toEqual([
    REFUSED,
    REFUSED,
  ]);
  expect(await (await fetch(`${node.ingress}/restate/output/${row.id}`)).text()).toBe("result");
});
