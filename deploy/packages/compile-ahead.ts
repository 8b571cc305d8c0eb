/** What V8 compiles of the server, made before a package is installed where nobody may write. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { ROOT } from "./places.ts";

const TIMEOUT_MS = 120_000;
const POLL_MS = 100;
const LAUNCHER = join(ROOT, "src", "cli", "launcher.js");
const OF_NODES = join(ROOT, ".build", `compiled-${process.version}-${process.arch}`);
const OF_COMMANDS = join(ROOT, ".build", `compiled-commands-${process.version}-${process.arch}`);
/** Kinds of commands, as `src/cli/load-build.js` notes them in the header of their file. */
const KINDS = { at: 8, all: 0b111 };

/**
 * Runs a node and commands of this build until they have kept what was compiled, so that no later
 * run has anything to add to the installed files. Returns their paths.
 */
export async function compileAhead(): Promise<readonly string[]> {
  if (!isComplete()) await runEachKind();
  if (!isComplete()) throw new Error(`This build has not made "${OF_NODES}" and "${OF_COMMANDS}"`);
  return [OF_NODES, OF_COMMANDS];
}

function isComplete(): boolean {
  if (!existsSync(OF_NODES) || !existsSync(OF_COMMANDS)) return false;
  return readFileSync(OF_COMMANDS).readUInt32LE(KINDS.at) === KINDS.all;
}

async function runEachKind(): Promise<void> {
  // The node says by this file that it is ready.
  rmSync(OF_NODES, { force: true });
  const folder = mkdtempSync(join(tmpdir(), "stet-compile-"));
  const place = ["--listen-mode", "unix", "--bind-ip", "127.0.0.1"];
  const words = ["server", "--base-dir", folder, "--node-name", "n", ...place];
  const node = spawn(LAUNCHER, words, { cwd: folder, stdio: "ignore" });
  const ended = once(node, "exit");
  try {
    const giveUpAtMs = Date.now() + TIMEOUT_MS;
    while (!existsSync(OF_NODES) && node.exitCode === null && Date.now() < giveUpAtMs) {
      await sleep(POLL_MS);
    }
    const run = (...command: string[]) => promisify(execFile)(LAUNCHER, command);
    await run("--help");
    await run("services", "list", "--admin", `unix:${join(folder, "n", "admin.sock")}`);
    await run("nodes", "list", "--address", `unix:${join(folder, "n", "fabric.sock")}`);
  } finally {
    node.kill();
    await ended;
    rmSync(folder, { recursive: true, force: true });
  }
}
