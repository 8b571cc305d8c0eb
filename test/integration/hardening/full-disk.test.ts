// A disk that another program fills up to the last byte: the node refuses calls, says so, and goes
// on by itself when there is space. On a small file system, which takes Linux and `unshare`.
import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync, unlinkSync, writeSync } from "node:fs";
import type { Http2Server } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { skipWhen } from "#fixtures/skip";
import { NodeProcess } from "../../fixtures/node-process.ts";
import { serveUpgradeServices } from "../../simulation/stored-data/upgrade-services.ts";

const namespaces = ["--mount", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"])];
const MOUNT = 'mount -t tmpfs -o size=320m tmpfs "$1" && shift && exec "$@"';
const POLL_MS = 50;

const folder = mkdtempSync(join(tmpdir(), "stet-full-"));
const isPossible =
  spawnSync("unshare", [...namespaces, "sh", "-c", MOUNT, "sh", folder, "true"]).status === 0;
const needsMount = skipWhen(!isPossible, "unshare cannot mount a small file system here");
let node: NodeProcess | undefined;
let deployment: Http2Server | undefined;
afterAll(async () => {
  await node?.dispose();
  deployment?.close();
  rmSync(folder, { recursive: true, force: true });
});

async function start(mount = MOUNT, startsUnready = false): Promise<NodeProcess> {
  node = await NodeProcess.start({
    folder,
    settings: { DEFAULT_NUM_PARTITIONS: "2" },
    startsUnready,
    wrap: (command) => ["unshare", ...namespaces, "sh", "-c", mount, "sh", folder, ...command],
  });
  return node;
}

test("a node on a full disk says so, and starts when there is space", needsMount, async () => {
  const fillFirst = MOUNT.replace("&& shift", '&& { cat /dev/zero > "$1/filler"; shift; }');
  const starting = await start(fillFirst, true);
  const health = async (): Promise<string> =>
    fetch(`${starting.node}/health`).then(
      (answer) => answer.text(),
      () => "",
    );

  await eventually(async () => expect(await health()).toContain("STORAGE_FULL"));
  unlinkSync(join("/proc", String(starting.pid), "root", folder, "filler"));
  await starting.whenReady();

  expect(await health()).toContain('"problems":[]');
  await starting.dispose();
});

/** Writes zeros until there is no space at all. */
function fill(file: string): void {
  const descriptor = openSync(file, "w");
  try {
    for (let bytes = 1024 * 1024; bytes >= 1; bytes >>= 1) writeUntilFull(descriptor, bytes);
  } finally {
    closeSync(descriptor);
  }
}

function writeUntilFull(descriptor: number, bytes: number): void {
  const zeros = new Uint8Array(bytes);
  try {
    for (;;) writeSync(descriptor, zeros);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
  }
}

test("a node on a full disk refuses calls until there is space", needsMount, async () => {
  const { ingress, admin, node: port, pid } = await start();
  const serving = await serveUpgradeServices({ isFixed: true });
  deployment = serving.server;
  const headers = { "content-type": "application/json" };
  const post = (url: string, body: unknown): Promise<Response> =>
    fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const add = (): Promise<Response> => post(`${ingress}/Counter/ada/add`, 1);
  const health = async (): Promise<string> => (await fetch(`${port}/health`)).text();
  await post(`${admin}/deployments`, { uri: serving.url });
  const first = await add();
  const invocationId = first.headers.get("x-restate-id");
  expect(await first.json()).toBe(1);
  // The file system of the server, as seen from outside.
  const filler = join("/proc", String(pid), "root", folder, "filler");
  fill(filler);

  // The node looks at the space left when it writes, and not each time.
  const waiting: Promise<Response>[] = [];
  do {
    waiting.push(add());
    await pause();
  } while (!(await health()).includes("STORAGE_FULL"));
  const refused = await add();
  const batch = await post(`${admin}/internal/invocations_batch_operations/cancel`, {
    invocation_ids: [invocationId],
  });
  const cancelled = await fetch(`${admin}/invocations/${invocationId}/cancel`, {
    method: "PATCH",
  });
  unlinkSync(filler);

  expect(refused.status).toBe(503);
  // Operators are told the same, and what became of each part of a batch.
  expect([cancelled.status, cancelled.headers.get("retry-after")]).toEqual([503, "1"]);
  expect(((await cancelled.json()) as { message: string }).message).toContain("disk");
  expect(await batch.json()).toMatchObject({
    succeeded: [],
    failed: [{ invocation_id: invocationId, error: expect.stringContaining("disk") as unknown }],
  });
  const counted = (await Promise.all(waiting)).filter(({ ok }) => ok).length;
  while ((await health()).includes("STORAGE_FULL")) await pause();
  expect(await (await add()).json()).toBe(counted + 2);
  expect(node?.isRunning).toBe(true);
});

function pause(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, POLL_MS);
  });
}
