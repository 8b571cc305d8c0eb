// Encryption begins in a cluster that the released build has left, and changes its master key,
// without a moment in which data cannot be read.
import { randomBytes } from "node:crypto";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { until } from "#fixtures/back-off";
import { NodeProcess } from "#fixtures/node-process";
import { outputOf } from "#fixtures/run-built";
import { unpackDirectory } from "../../simulation/stored-data/packed-directory.ts";
import { callNode, filesWith, queryNode, sendAdmin } from "./encrypted.ts";
import { type Deployment, serveServices } from "./services.ts";

const RELEASED = new URL(
  "../../simulation/stored-data/fixtures/v3/directory.json.gz",
  import.meta.url,
);
const SECRET = `secret${randomBytes(12).toString("hex")}`;
/** Bytes of a user that begin as encrypted ones do. */
const MARKED = Buffer.from(`\xf5SEALT${"x".repeat(60)}`, "latin1");

/** A key service: it turns the line around. */
const KEY_SERVICE = `#!/bin/sh
read line
echo "$line" | rev
`;

let folder: string;
let deployment: Deployment;
let node: NodeProcess;
let keyFile: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "encryption-test-"));
  keyFile = join(folder, "first.key");
  writeFileSync(keyFile, randomBytes(32).toString("base64"));
  unpackDirectory(readFileSync(RELEASED), folder);
  deployment = await serveServices();
  node = await NodeProcess.start({
    name: "upgraded",
    settings: { BASE_DIR: folder, CLUSTER_NAME: "localcluster" },
  });
  await sendAdmin(node, "/deployments", { uri: deployment.url });
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
  rmSync(folder, { recursive: true, force: true });
});

function stet(...parameters: string[]): Promise<string> {
  const env = { RESTATE_ADMIN_URL: node.admin, HOME: folder };
  return outputOf(parameters, { env });
}

async function restart(settings: Readonly<Record<string, string>>): Promise<void> {
  await node.end();
  node.spawn(settings);
  await node.whenReady();
}

async function untilKeys(text: string): Promise<void> {
  await until(async () => (await stet("keys", "list")).includes(text));
}

const read = async () => (await callNode(node, "Vault/old/read")).answer;

test("new data is encrypted from then on, and earlier data stays readable", async () => {
  await callNode(node, "Vault/old/put", "early");
  const state = { object_key: "marked", new_state: { marked: [...MARKED] } };
  await sendAdmin(node, "/services/Vault/state", state);
  expect(await stet("keys", "list")).toContain("Nothing is encrypted");

  await restart({ ENCRYPTION__MASTER_KEY_FILE: keyFile });
  await untilKeys("is encrypted, under");
  expect(await read()).toBe("early-state");
  const readMarked = () => queryNode(node, "SELECT value FROM state WHERE key = 'marked'");
  expect(await readMarked()).toEqual([{ value: MARKED.toString("hex") }]);
  await callNode(node, "Vault/other/put", SECRET);
  expect(await stet("keys", "encrypt")).toMatch(/The state of [1-9]\d* objects is encrypted now/);
  expect(await stet("keys", "encrypt")).toContain("The state of 0 objects");
  expect(await readMarked()).toEqual([{ value: MARKED.toString("hex") }]);
  expect(await read()).toBe("early-state");
  await callNode(node, "Vault/old/put", SECRET);
  expect(await read()).toBe(`${SECRET}-state`);
  expect(filesWith(folder, SECRET)).toEqual([]);
});

test("a new master key takes over, be it in a file or a key service", async () => {
  const next = join(folder, "next.key");
  writeFileSync(next, randomBytes(32).toString("hex"));
  const before = await stet("keys", "list");
  await restart({
    ENCRYPTION__MASTER_KEY_FILE: next,
    ENCRYPTION__PREVIOUS_MASTER_KEY_FILE: keyFile,
  });
  expect(await read()).toBe(`${SECRET}-state`);
  await until(async () => (await stet("keys", "list")) !== before);
  await restart({ ENCRYPTION__MASTER_KEY_FILE: next });
  expect(await read()).toBe(`${SECRET}-state`);

  const service = join(folder, "key-service");
  writeFileSync(service, KEY_SERVICE);
  chmodSync(service, 0o700);
  const command = { ENCRYPTION__MASTER_KEY_COMMAND: `${service},--key,stet` };
  await restart({ ...command, ENCRYPTION__PREVIOUS_MASTER_KEY_FILE: next });
  await untilKeys("command-");
  await restart(command);
  expect(await read()).toBe(`${SECRET}-state`);
});
