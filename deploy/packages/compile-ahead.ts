/** What V8 compiles of the server, made before a package is installed where nobody may write. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ROOT } from "./places.ts";
import { makeSampleCalls } from "./sample-calls.ts";

const TIMEOUT_MS = 120_000;
const POLL_MS = 100;
const LAUNCHER = join(ROOT, "src", "cli", "launcher.js");
const fileOf = (name: string) => join(ROOT, ".build", `${name}-${process.version}-${process.arch}`);
const OF_NODES = fileOf("compiled");
/** All kinds of runs of each file, as `src/cli/load-build.js` notes them in its header. */
const KINDS = {
  [OF_NODES]: 0b1,
  [fileOf("compiled-commands")]: 0b111,
  [fileOf("compiled-queries")]: 0b1,
};
const KINDS_AT = 8;

/**
 * Runs a node and commands of this build until they have kept what was compiled, so that no later
 * run has anything to add to the installed files. Returns their paths.
 */
export async function compileAhead(): Promise<readonly string[]> {
  const files = Object.keys(KINDS);
  if (!files.every(isComplete)) await runEachKind();
  const lacking = files.find((file) => !isComplete(file));
  if (lacking !== undefined) throw new Error(`This build has not completed "${lacking}"`);
  return files;
}

function isComplete(file: string): boolean {
  return existsSync(file) && readFileSync(file).readUInt32LE(KINDS_AT) === KINDS[file];
}

async function runEachKind(): Promise<void> {
  // The node writes this file some seconds after its start, with what it has used until then.
  rmSync(OF_NODES, { force: true });
  const folder = mkdtempSync(join(tmpdir(), "stet-compile-"));
  const place = ["--listen-mode", "unix", "--bind-ip", "127.0.0.1"];
  const words = ["server", "--base-dir", folder, "--node-name", "n", ...place];
  const node = spawn(LAUNCHER, words, { cwd: folder, stdio: ["ignore", "pipe", "ignore"] });
  let log = "";
  node.stdout.on("data", (chunk) => {
    log += chunk;
  });
  const ended = once(node, "exit");
  const giveUpAtMs = Date.now() + TIMEOUT_MS;
  const waitUntil = async (isDone: () => boolean): Promise<void> => {
    while (!isDone() && node.exitCode === null && Date.now() < giveUpAtMs) await sleep(POLL_MS);
  };
  try {
    await waitUntil(() => log.includes("Node is ready") || existsSync(OF_NODES));
    await makeSampleCalls(join(folder, "n"));
    const run = (...command: string[]) => promisify(execFile)(LAUNCHER, command);
    await run("--help");
    const admin = ["--admin", `unix:${join(folder, "n", "admin.sock")}`];
    await run("services", "list", ...admin);
    await run("sql", "SELECT count(*) FROM sys_invocation", ...admin);
    await run("nodes", "list", "--address", `unix:${join(folder, "n", "fabric.sock")}`);
    await waitUntil(() => existsSync(OF_NODES));
  } finally {
    node.kill();
    await ended;
    rmSync(folder, { recursive: true, force: true });
  }
}
