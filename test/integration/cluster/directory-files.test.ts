// Method: every sync is noted with the path behind its descriptor, as the system has it.
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Random } from "#base/random";

import { DataDirectory } from "../../../cluster/membership/data-directory.ts";
import { openDirectoryFiles } from "../../../cluster/membership/directory-files.ts";

let base: string;
let synced: string[];

beforeEach(() => {
  base = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "stet-directory-")));
  synced = [];
  const { fsyncSync } = fs;
  vi.spyOn(fs, "fsyncSync").mockImplementation((descriptor) => {
    synced.push(fs.readlinkSync(`/proc/self/fd/${descriptor}`));
    fsyncSync(descriptor);
  });
  syncBuiltinESMExports();
});

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  fs.rmSync(base, { recursive: true });
});

test("a data directory is found after a power loss: each entry that leads to it is synced", () => {
  const files = openDirectoryFiles(join(base, "a", "b", "node"));
  files.release();

  expect(synced).toEqual([join(base, "a", "b"), join(base, "a"), base]);
});

test("one that is there already is synced once more, in case its start was interrupted", () => {
  fs.mkdirSync(join(base, "node"));

  openDirectoryFiles(join(base, "node")).release();

  expect(synced).toEqual([base]);
});

test("a text of which the disk takes only a part fails, and the text before stays", () => {
  const module = new URL("../../../cluster/membership/directory-files.ts", import.meta.url);
  const script = `const { openDirectoryFiles } = await import("${module}");
    const files = openDirectoryFiles(process.argv[1]);
    files.write("seed", "before");
    files.write("seed", "x".repeat(100_000));`;
  // As on a full disk, the first write is short, and only the next one fails.
  const limited = ["-c", 'ulimit -f 8; exec "$@"', "sh", process.execPath];

  const { stderr } = spawnSync("sh", [...limited, "--input-type=module", "-e", script, base]);

  expect(String(stderr)).toContain("EFBIG");
  expect(fs.readFileSync(join(base, "seed"), "utf8")).toBe("before");
});

test("a directory tells of nodes beside it that have data of its cluster", () => {
  const random = { nextBytes: (count: number) => new Uint8Array(count) } as Random;
  const open = (nodeName: string, clusterName: string): DataDirectory => {
    const files = openDirectoryFiles(join(base, nodeName));
    return DataDirectory.open(files, { nodeName, clusterName }, random);
  };
  const [old, idle, other] = [open("old", "shop"), open("idle", "shop"), open("other", "bank")];
  old.setProvisioned();
  other.setProvisioned();

  const fresh = open("fresh", "shop");

  expect(fresh.nodesBeside).toEqual(["old"]);
  for (const directory of [old, idle, other, fresh]) directory.close();
});
