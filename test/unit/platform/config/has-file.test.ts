import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test } from "vitest";
import { fileMayExist } from "#platform/config/index";

const NOBODY = 65_534;

/** Runs a check without the rights of root, who may enter every folder. */
function asUser<T>(check: () => T): T {
  if (process.geteuid?.() !== 0) return check();
  process.seteuid?.(NOBODY);
  try {
    return check();
  } finally {
    process.seteuid?.(0);
  }
}

test("a certificate in a folder that the node may not enter is not missing", () => {
  const base = mkdtempSync(join(tmpdir(), "stet-access-"));
  const closed = join(base, "closed.access");
  chmodSync(base, 0o755);
  mkdirSync(closed, { mode: 0 });
  writeFileSync(join(base, "node.crt"), "");
  onTestFinished(() => {
    chmodSync(closed, 0o700);
    rmSync(base, { recursive: true });
  });
  const paths = ["node.crt", "closed.access/node.crt", "other.crt", "other.access/node.crt"];

  const found = asUser(() => paths.map((path) => fileMayExist(join(base, path))));

  expect(found).toEqual([true, true, false, false]);
});
