// Format 5 has left calls stuck at limits in the data directory of `v5`. They stay as they are
// while a node of that release could still be in the cluster, and go on after `finish-upgrade`.
// The tests build on each other.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import type { Http2Server } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { copyBuild } from "#fixtures/build-copy";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import type { DirectoryFacts } from "../../simulation/stored-data/record-directory.ts";
import { ServerProcess } from "../../simulation/stored-data/server-process.ts";
import { serveUpgradeServices } from "../../simulation/stored-data/upgrade-services.ts";

const FIXTURE = join(import.meta.dirname, "../../simulation/stored-data/fixtures/v5");
/** Just after the recording. Its budget is for a month, so the node has to live in that one. */
const RECORDED_MS = Date.parse("2026-12-29T01:00:00Z");
const HOUR_MS = 3_600_000;

const facts: Required<DirectoryFacts> = JSON.parse(
  readFileSync(join(FIXTURE, "directory-facts.json"), "utf8"),
);
const { deadlocked, cancelled, behindCancelled, atBudget } = facts.stuck;
const [[granted, asking], [large, small]] = [cancelled, atBudget];
const directory = mkdtempSync(join(tmpdir(), "stet-stuck-"));
let build: string;
let server: ServerProcess;
let deployment: Http2Server;

/**
 * The directory is of a single node, which would finish its upgrade as it starts. In this copy of
 * the build it waits for the command, as a node with peers does.
 */
function buildWithPeers(): string {
  const copy = copyBuild();
  const file = join(copy, "stet-code.mjs");
  const parts = readFileSync(file, "latin1").split(/(?<=function isOnlyNode\([^)]*\)\{)/);
  expect(parts, "the code before and after the start of isOnlyNode").toHaveLength(2);
  // The file is a hard link to that of the build.
  rmSync(file);
  writeFileSync(file, parts.join("return false;"), "latin1");
  return copy;
}

beforeAll(async () => {
  build = buildWithPeers();
  unpackDirectory(readFileSync(join(FIXTURE, "directory.json.gz")), directory);
  const serving = await serveUpgradeServices({ isFixed: true });
  deployment = serving.server;
  server = await ServerProcess.start(directory, { build, clockMs: RECORDED_MS });
  await server.manage("PATCH", `deployments/${facts.deploymentId}`, { uri: serving.url });
});

afterAll(async () => {
  await server?.kill();
  deployment?.close();
  for (const folder of [directory, build]) rmSync(folder, { recursive: true, force: true });
});

const attach = (id: string) => server.get(`restate/invocation/${id}/attach`);

async function waitingAt(...paths: readonly string[]): Promise<unknown[]> {
  const rows = await server.query("SELECT id, path FROM sys_limit_waits ORDER BY id");
  return rows.filter(({ path }) => paths.includes(path as string)).map(({ id }) => id);
}

test("stuck calls stay as they are until the upgrade is finished", async () => {
  // Other calls of the directory go on. An hour later, any timer that they have set is due.
  expect(await attach(facts.chain)).toBe("Hello first, Hello second");
  await server.kill();
  server = await ServerProcess.start(directory, { build, clockMs: RECORDED_MS + HOUR_MS });
  expect(await attach(facts.delayed)).toBe(7);

  const waiting = await waitingAt("tenant", "shared", "gpu", "quota");

  expect(waiting).toEqual([...deadlocked, asking, behindCancelled, ...atBudget].sort());
});

test("after finish-upgrade, a deadlock of a permit and a scope ends", async () => {
  await server.stet("cluster", "finish-upgrade", "--yes");

  expect(await Promise.all(deadlocked.map(attach))).toEqual(["held", "ran"]);
});

test("a small call passes one that does not fit its budget", async () => {
  expect(await attach(small)).toBe(1);
  expect(await waitingAt("quota")).toEqual([large]);

  await server.stet("rules", "set", "quota", "--budget", "2000tokens/1mo");

  expect(await attach(large)).toBe(1_000);
});

test("a call that was cancelled in acquire no longer stands before the next", async () => {
  await expect.poll(() => waitingAt("gpu")).toEqual([behindCancelled]);

  // A permit that is already in a journal stays until its call ends.
  for (const id of [granted, behindCancelled]) await server.call("Limited/go", id);

  expect(await attach(behindCancelled)).toBe("held");
  await server.call("Limited/go", asking);
  expect(await Promise.all(cancelled.map(attach))).toEqual(["cancelled", "cancelled"]);
  await expect.poll(() => waitingAt("tenant", "shared", "gpu", "quota")).toEqual([]);
});
