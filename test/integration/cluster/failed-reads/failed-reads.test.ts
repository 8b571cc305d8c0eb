// Method: three real nodes hold 24 large states, and one loses files of its store. The handlers
// get one attempt, so a failed read that is charged to a call kills it.
import { execFileSync } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { createEndpointHandler, type ObjectContext, object } from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { runBuilt } from "#fixtures/run-built";
import { failReads } from "../../../faults/failover/harm.ts";
import { findFreePorts } from "../../../fixtures/free-ports.ts";
import { NodeProcess } from "../../../fixtures/node-process.ts";

const LOOK_MS = 500;
/** `faulty.c` has seen a change of its control file after this long. */
const CONTROL_POLL_MS = 50;
const IS_LINUX = process.platform === "linux";
const CONTENTS = Array.from({ length: 24 }, () => randomBytes(24_000).toString("base64"));
const digestOf = (text: string) => createHash("sha1").update(text).digest("hex");

const box = object({
  name: "Box",
  options: { journalRetention: 0, retryPolicy: { maxAttempts: 1, onMaxAttempts: "kill" } },
  handlers: {
    put: async (context: ObjectContext, content: string) => context.set("content", content),
    get: async (context: ObjectContext) => digestOf(`${await context.get<string>("content")}`),
  },
});
const worker = createServer(createEndpointHandler({ services: [box], logger: () => undefined }));
const folder = mkdtempSync(join(tmpdir(), "stet-failed-reads-"));
const library = join(folder, "faulty.so");
const nodes: NodeProcess[] = [];
const nodeAt = (position: number) => nodes[position] as NodeProcess;

async function post(url: string, json: unknown): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(json) });
  return `${response.status} ${await response.text()}`;
}

/** Repeats a command until it succeeds, and prints what is expected. */
function untilDone(words: string, expected = /(?:)/) {
  const env = { STET_ADDRESS: nodes.map(({ node }) => node).join(",") };
  return eventually(async () => {
    const { exitCode, stdout, stderr } = await runBuilt(words.split(" "), { env });
    expect(exitCode, stdout + stderr).toBe(0);
    expect(stdout + stderr).toMatch(expected);
  }, LOOK_MS);
}

function filesOf({ dataFolder }: NodeProcess, ending: RegExp): readonly string[] {
  const names = readdirSync(join(dataFolder, "db")).filter((name) => ending.test(name));
  expect(names).not.toEqual([]);
  return names.map((name) => join(dataFolder, "db", name));
}

/** Restarts a node, which then has all values in files and none in memory, and lets it lead. */
async function leadFromFiles(node: NodeProcess): Promise<void> {
  await node.end();
  node.spawn();
  await node.whenReady();
  await untilDone("cluster health");
  for (const id of [0, 1]) {
    await untilDone(`partitions leadership pin ${id} --node ${node.name}`, /which leads it/);
  }
}

async function expectAllAnswers({ ingress }: NodeProcess): Promise<void> {
  const answers = await Promise.all(CONTENTS.map((_, key) => post(`${ingress}/Box/${key}/get`, 0)));
  expect.soft(answers).toEqual(CONTENTS.map((text) => `200 "${digestOf(text)}"`));
}

async function untilRepaired(cause: string): Promise<void> {
  await untilDone("cluster health", new RegExp(`has repaired a damaged store.*${cause}`));
  await untilDone("partitions verify");
}

function startNode(name: string, ports: readonly number[], seeds: readonly string[]) {
  const faulty = [
    `LD_PRELOAD=${library}`,
    `FAULTY_CONTROL=${join(folder, `${name}.faults`)}`,
    `FAULTY_FOLDER=${realpathSync(folder)}`,
  ];
  return NodeProcess.start({
    name,
    folder,
    ports,
    settings: { AUTO_PROVISION: "false", METADATA_CLIENT__ADDRESSES: JSON.stringify(seeds) },
    wrap: (command) => (IS_LINUX ? ["env", ...faulty, ...command] : command),
    startsUnready: true,
  });
}

async function expectSecondRefused({ name, dataFolder }: NodeProcess): Promise<void> {
  // In another container, the process that this file names seems to be gone.
  rmSync(join(dataFolder, ".lock"));
  const marker = () => readFileSync(join(dataFolder, ".cluster-marker"), "utf8");
  const before = marker();
  const second = await startNode(name, await findFreePorts(3), []);
  onTestFinished(() => second.end("SIGKILL").then(() => undefined));
  await second.whenSaid("in use by another process");
  expect(marker()).toBe(before);
}

beforeAll(async () => {
  const source = join(import.meta.dirname, "../../../faults/production-day/faulty.c");
  if (IS_LINUX) execFileSync("cc", ["-shared", "-fPIC", "-o", library, source, "-ldl"]);
  const ports = await findFreePorts(9);
  const seeds = [2, 5, 8].map((at) => `http://127.0.0.1:${ports[at]}`);
  for (const at of [0, 1, 2]) {
    nodes.push(await startNode(`n${at + 1}`, ports.slice(3 * at, 3 * at + 3), seeds));
  }
  for (const node of nodes) await node.whenSaid("awaiting-provisioning");
  await untilDone("cluster provision -n 3 -r 2 --yes");
  for (const node of nodes) await node.whenReady();
  await untilDone("partitions verify --json", /("count": 3.*){3}/s);
  await once(worker.listen(0, "127.0.0.1"), "listening");
  const { admin, ingress } = nodeAt(0);
  const uri = `http://127.0.0.1:${(worker.address() as AddressInfo).port}`;
  expect(await post(`${admin}/deployments`, { uri })).toMatch(/^201/);
  await Promise.all(CONTENTS.map((text, key) => post(`${ingress}/Box/${key}/put`, text)));
  await untilDone("partitions verify");
});

afterAll(async () => {
  for (const node of nodes) await node.dispose();
  worker.close();
  rmSync(folder, { recursive: true, force: true });
});

test("all keys answer, and a leader repairs itself, when blob files are missing", async () => {
  await leadFromFiles(nodeAt(1));

  for (const file of filesOf(nodeAt(1), /\.blob$/)) rmSync(file);

  await expectAllAnswers(nodeAt(0));
  await untilRepaired("blob: No such file");
});

test.runIf(IS_LINUX)("all keys answer, and a leader repairs itself, on bad sectors", async () => {
  await leadFromFiles(nodeAt(2));

  failReads({ name: nodeAt(2).name, process: nodeAt(2) });
  // The library fails the reads of each file with the sticky bit, and only blobs have it so far.
  execFileSync("chmod", ["+t", ...filesOf(nodeAt(2), /\.sst$/)]);
  await sleep(CONTROL_POLL_MS);

  await expectAllAnswers(nodeAt(0));
  await untilRepaired("Input/output error");
});

test("a cold start without a table file keeps the store until a peer is back", async () => {
  const victim = nodeAt(1);
  await Promise.all(nodes.map((node) => node.end("SIGKILL")));
  for (const file of filesOf(victim, /\.sst$/)) rmSync(file);
  const storesOf = () => readdirSync(victim.dataFolder).filter((name) => name.startsWith("db"));
  const before = storesOf();

  victim.spawn();
  await victim.whenSaid("no other node can send");
  expect(storesOf()).toEqual(before);
  expect(await (await fetch(`${victim.node}/health`)).text()).toContain("STORE_DAMAGED");
  await expectSecondRefused(victim);
  for (const at of [0, 2]) nodeAt(at).spawn();

  await untilRepaired("sst: No such file");
  await victim.whenReady();
  await expectAllAnswers(victim);
});

test("a node with a new address repairs a store that does not open, from one seed", async () => {
  const old = nodeAt(0);
  const ports = await findFreePorts(3);
  await old.end("SIGKILL");
  writeFileSync(join(old.dataFolder, "db", "CURRENT"), "junk");

  nodes[0] = await startNode(old.name, ports, [nodeAt(1).node]);

  await nodeAt(0).whenReady();
  await untilRepaired("CURRENT");
  await expectAllAnswers(nodeAt(0));
});

test("a second process on a directory is refused, even if it misses the lock file", async () => {
  await expectSecondRefused(nodeAt(0));

  await expectAllAnswers(nodeAt(0));
});
