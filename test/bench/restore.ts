/** How long a backup of much data and its restore take, beside a plain copy of the same files. */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { open, readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { NodeProcess } from "../fixtures/node-process.ts";
import { askBackups, backupStatus } from "./backups.ts";
import type { Options } from "./options.ts";
import { cpuMs, peakBytes } from "./process-usage.ts";
import { align, writeResults } from "./report.ts";
import { locateObject, type Row, writeRows } from "./stored-state.ts";

const BYTES = 10e9;
const PARTITIONS = 24;
/** The state of each object: half of it in small values, and half in one large value. */
const VALUE_BYTES = [...Array.from({ length: 100 }, () => 2_000), 200_000];
const OBJECT_BYTES = VALUE_BYTES.reduce((sum, bytes) => sum + bytes);
const CHECKED_OBJECTS = 20;
const POLL_MS = 200;
/** Values are cut from this, so that they cannot be compressed. */
const NOISE = randomBytes(8 * 1024 * 1024);

/** Prints and writes the time of each step; returns what failed. */
export async function runRestore(options: Options, directory: string): Promise<string[]> {
  const objects = Math.ceil(BYTES / options.scaleDivisor / OBJECT_BYTES);
  const source = options.data ?? join(directory, "source");
  const store = join(directory, "store");
  const place = pathToFileURL(store).href;
  const rows = [["step", "seconds", "MB/s", "CPU seconds", "memory in MB"]];
  const time = async (step: string, work: () => Promise<NodeProcess | undefined>) => {
    console.error(`${step} of ${objects * OBJECT_BYTES} bytes`);
    const startMs = performance.now();
    const node = await work();
    const seconds = (performance.now() - startMs) / 1000;
    const used = node ? [cpuMs(node.pid) / 1000, peakBytes(node.pid) / 1e6] : [];
    const figures = [seconds, (objects * OBJECT_BYTES) / 1e6 / seconds, ...used];
    rows.push([step, ...figures.map((figure) => figure.toFixed(0))]);
  };
  const nodes: NodeProcess[] = [];
  const start = async (folder: string, settings: Readonly<Record<string, string>>) => {
    const all = { DEFAULT_NUM_PARTITIONS: String(PARTITIONS), ...settings };
    const node = await NodeProcess.start({
      folder,
      settings: all,
      startsUnready: folder !== source,
    });
    nodes.push(node);
    return node;
  };
  try {
    const database = join(source, "data", "node-1", "db");
    if (!existsSync(database)) {
      await (await start(source, {})).end();
      console.error(`Writing the state of ${objects} objects`);
      await writeRows(database, rowsOf(objects));
    }
    const first = await start(source, { BACKUP__DESTINATION: place, BACKUP__INTERVAL: "0s" });
    await time("backup", () => backUp(first));
    await first.end();
    await time("plain copy", () => copyFiles(store, join(directory, "copy")));
    const settings = {
      WORKER__SNAPSHOTS__RESTORE: "paused",
      WORKER__SNAPSHOTS__RESTORE_FROM: place,
    };
    await time("restore", async () => restore(await start(join(directory, "restored"), settings)));
    console.log(`${align(rows)}\nWritten to ${writeResults("restore", rows)}`);
    return await findLosses(nodes.at(-1) as NodeProcess, objects);
  } finally {
    await Promise.all(nodes.map((node) => node.end()));
  }
}

function* rowsOf(objects: number): Iterable<Row> {
  for (let object = 0; object < objects; object++) {
    const { rowKeyOf } = locateObject("Large", String(object), PARTITIONS);
    for (const index of VALUE_BYTES.keys()) yield [rowKeyOf(String(index)), valueAt(object, index)];
  }
}

function valueAt(object: number, index: number): Buffer {
  const start = ((object * VALUE_BYTES.length + index) * 4_099) % (NOISE.length / 2);
  return NOISE.subarray(start, start + (VALUE_BYTES[index] ?? 0));
}

async function backUp(node: NodeProcess): Promise<NodeProcess> {
  await askBackups(node.admin, "create");
  while ((await backupStatus(node.admin)).running !== undefined) await sleep(POLL_MS);
  return node;
}

/** The least that a restore has to do: read every file, and write its bytes durably. */
async function copyFiles(folder: string, target: string): Promise<undefined> {
  const file = await open(target, "w");
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  for (const { parentPath, name } of entries.filter((entry) => entry.isFile())) {
    await file.writeFile(await readFile(join(parentPath, name)));
  }
  await file.sync();
  await file.close();
  rmSync(target);
}

/** Takes longer than `whenReady` waits. */
async function restore(node: NodeProcess): Promise<NodeProcess> {
  while (!node.log.includes("Node is ready")) {
    if (!node.isRunning) throw new Error(`The node has ended:\n${node.log}`);
    await sleep(POLL_MS);
  }
  await node.whenReady();
  return node;
}

async function findLosses({ admin }: NodeProcess, objects: number): Promise<string[]> {
  const losses: string[] = [];
  for (let object = 0; object < objects; object += Math.ceil(objects / CHECKED_OBJECTS)) {
    const query = `select sum(value_length) as bytes from state
      where service_name = 'Large' and service_key = '${object}'`;
    const headers = { "content-type": "application/json", accept: "application/json" };
    const body = JSON.stringify({ query });
    const text = await (await fetch(`${admin}/query`, { method: "POST", headers, body })).text();
    if (!text.includes(`"bytes":${OBJECT_BYTES}}`)) losses.push(`Object ${object} has ${text}`);
  }
  return losses;
}
