// A store on a disk that is full for a while. Takes Linux and `unshare` for a small file system.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterAll, expect, test } from "vitest";
import { skipWhen } from "#fixtures/skip";

const CHILD = join(import.meta.dirname, "full-store-child.ts");
const MOUNT = 'mount -t tmpfs -o size=32m tmpfs "$1" && shift && exec "$@"';

/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 50_000;

const folder = mkdtempSync(join(tmpdir(), "stet-full-store-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function runMounted(...command: readonly string[]): ReturnType<typeof spawnSync> {
  const namespaces = ["--mount", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"])];
  const mounted = [...namespaces, "sh", "-c", MOUNT, "sh", folder, ...command];
  return spawnSync("unshare", mounted, { timeout: TIMEOUT_MS });
}

const needsMount = skipWhen(
  runMounted("true").status !== 0,
  "unshare cannot mount a small file system here",
);

test("writes wait for space, and lose nothing", needsMount, () => {
  const { stdout, stderr } = runMounted(process.execPath, CHILD, folder);

  const expected = { states: [true, false], failures: [], missing: 0, isLast: true };
  expect(String(stdout), String(stderr)).toBe(JSON.stringify(expected));
});
