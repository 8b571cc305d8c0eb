// Sockets in the data directory of a built server: `listen-mode`, and what a kill leaves behind.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { NodeProcess } from "../../fixtures/node-process.ts";
import { StetProcess } from "../../fixtures/stet-process.ts";

const SOCKETS = [
  ["ingress.sock", "/restate/health"],
  ["admin.sock", "/health"],
  ["fabric.sock", "/health"],
] as const;

const folder = mkdtempSync(join(tmpdir(), "stet-"));
const nodes: NodeProcess[] = [];
afterEach(async () => {
  for (const node of nodes.splice(0)) await node.dispose();
  rmSync(folder, { recursive: true, force: true });
});

async function start(listenMode: string, within = folder): Promise<NodeProcess> {
  const node = await NodeProcess.start({
    name: "n1",
    folder: within,
    settings: { LISTEN_MODE: listenMode, DEFAULT_NUM_PARTITIONS: "1" },
    startsUnready: true,
  });
  nodes.push(node);
  return node;
}

function statusOver(socketPath: string, path: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const asked = request({ socketPath, path }, (response) => {
      response.resume();
      resolve(response.statusCode);
    });
    asked.on("error", reject).end();
  });
}

test("every port answers on a socket too, also after a kill, and a stop removes them", async () => {
  const node = await start("all");
  await node.whenListening();
  await node.end("SIGKILL");
  node.spawn();
  const { ingress } = await node.whenListening();

  for (const [name, path] of SOCKETS) {
    expect(await statusOver(join(node.dataFolder, name), path)).toBe(200);
  }
  expect((await fetch(`${ingress}restate/health`)).status).toBe(200);

  await node.end("SIGTERM");
  expect(SOCKETS.filter(([name]) => existsSync(join(node.dataFolder, name)))).toEqual([]);
});

test("sockets alone open no port, and ports alone make no socket", async () => {
  const node = await start("unix");
  const path = node.dataFolder;

  expect(await node.whenListening()).toMatchObject({
    ingress: `unix:${path}/ingress.sock`,
    admin: `unix:${path}/admin.sock`,
    node: `unix:${path}/fabric.sock`,
  });
  expect(await statusOver(join(path, "admin.sock"), "/health")).toBe(200);
  await node.end("SIGTERM");

  node.spawn({ LISTEN_MODE: "tcp" });
  await node.whenListening();
  expect(SOCKETS.filter(([name]) => existsSync(join(path, name)))).toEqual([]);
});

test("a command that asks the node port over its socket ends without an error", async () => {
  const node = await start("unix");
  const { node: address } = await node.whenListening();

  const command = new StetProcess(["nodes", "list", "--address", address]);

  expect([await command.whenEnded(), command.errors]).toEqual([0, ""]);
  expect(command.output).toMatch(/N1 .* n1 /);
});

test("a path that is too long for a socket stops only a server without ports", async () => {
  const node = await start("all", join(folder, "long".repeat(25)));

  expect((await node.whenListening()).ingress).toMatch(/^http:/);
  await node.end("SIGTERM");

  node.spawn({ LISTEN_MODE: "unix" });
  await expect(node.whenListening()).rejects.toThrow("its path is longer than");
});
