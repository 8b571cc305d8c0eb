import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeCountFile } from "#node/supervisor/node-count";

test("a damaged file is refused with what to do", () => {
  const baseFolder = mkdtempSync(join(tmpdir(), "node-count-"));
  const counts = new NodeCountFile({ baseFolder, folderName: "box" } as never);
  expect(counts.read()).toEqual({ present: 1, wanted: 1 });
  for (const text of ["", '{"pres', "{}", "null"]) {
    writeFileSync(join(baseFolder, "box.nodes"), text);
    expect(() => counts.read()).toThrow(/box\.nodes" is damaged.*delete it/);
  }
  rmSync(baseFolder, { recursive: true });
});
