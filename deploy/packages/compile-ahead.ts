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
const COMPILED = join(ROOT, ".build", `compiled-${process.version}-${process.arch}`);
/** Kinds of runs, as `src/cli/load-build.js` notes them in the header of that file. */
const KINDS = { at: 8, node: 0b001, all: 0b111 };

/**
 * Runs a node and commands of this build until they have kept what was compiled, so that no later
 * run has anything to add to the installed file. Returns its path.
 */
export async function compileAhead(): Promise<string> {
  if (has(KINDS.all)) return COMPILED;
  // The node below then says by this file that it is ready.
  rmSync(COMPILED, { force: true });
  const folder = mkdtempSync(join(tmpdir(), "stet-compile-"));
  const place = ["--listen-mode", "unix", "--bind-ip", "127.0.0.1"];
  const words = ["server", "--base-dir", folder, "--node-name", "n", ...place];
  const node = spawn(LAUNCHER, words, { cwd: folder, stdio: "ignore" });
  const ended = once(node, "exit");
  try {
    const giveUpAtMs = Date.now() + TIMEOUT_MS;
    while (!has(KINDS.node) && node.exitCode === null && Date.now() < giveUpAtMs) {
      await sleep(POLL_MS);
    }
    const run = (...command: string[]) => promisify(execFile)(LAUNCHER, command);
    await run("services", "list", "--admin", `unix:${join(folder, "n", "admin.sock")}`);
    await run("nodes", "list", "--address", `unix:${join(folder, "n", "fabric.sock")}`);
  } finally {
    node.kill();
    await ended;
    rmSync(folder, { recursive: true, force: true });
  }
  if (!has(KINDS.all)) throw new Error(`This build has not made "${COMPILED}"`);
  return COMPILED;
}

function has(kinds: number): boolean {
  return existsSync(COMPILED) && (readFileSync(COMPILED).readUInt32LE(KINDS.at) & kinds) === kinds;
}
