#!/bin/sh
":" //; bin=
":" //; root=$(dirname "$(readlink -f "$0")")/../..
":" //; system=$(uname -sm); case $system in *aarch64 | *arm64) cpu=arm64 ;; *) cpu=x64 ;; esac
":" //; case $system in Darwin*arm64) os=bin-darwin ;; Darwin*) os=darwin ;; *) os=linux ;; esac
":" //; for each in "$root"/node_modules "$root"/..; do
":" //; [ -x "$each/node-$os-$cpu/bin/node" ] && bin=$each/node-$os-$cpu/bin; done
":" //; export MALLOC_ARENA_MAX="${MALLOC_ARENA_MAX:-2}" UV_THREADPOOL_SIZE="${UV_THREADPOOL_SIZE:-8}"
":" //; exec "${bin:+$bin/}node" --min-semi-space-size=16 --max-semi-space-size=32 "$0" "$@"

// Runs the bundled server under the Node that this package brings along, whatever Node is installed.
//
// The lines above are for the shell, which becomes that Node at once: no process stays in front of
// the server to hold memory, to forward signals, or to die without it. To JavaScript they are
// strings and comments. What follows is for callers that name a Node themselves, which may be as old
// as 18, and for packages without a Node of their own.
//
// Few arenas keep 100 MB of a busy server from being reserved for no gain in speed. The young
// generation holds what a busy server allocates in a fifth of a second: by then most of it is written
// and gone, and is never copied. With half of it calls cost a tenth more; twice as much would add 100
// MB of memory for little. It begins large, so that a start does not copy what it loads again and
// again. The log's writes share the thread pool with the store's reads; with the pool's default of
// 4 threads a long scan would make them wait. Most other flags of V8 would slow down each start:
// see `platform/v8-flags.ts`.
import { createRequire } from "node:module";

// To import a module of Node loads all that it can lead to.
const require = createRequire(import.meta.url);
const { existsSync, readFileSync, realpathSync } = require("node:fs");
const { dirname, join } = require("node:path");
const process = require("node:process");
const { fileURLToPath, pathToFileURL } = require("node:url");

const NODE_MAJOR_MIN = 26;
const NODE_FLAGS = ["--min-semi-space-size=16", "--max-semi-space-size=32"];
const FORWARDED_SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP", "SIGUSR1"];

const launcher = fileURLToPath(import.meta.url);
const root = join(dirname(launcher), "..", "..");
const bundle = join(root, ".build", "stet.mjs");

/** The pinned Node: a dependency of this package, hoisted or not. */
function findPackagedNode() {
  const folders = [join(root, "node_modules"), join(root, "..")];
  const platform = `${process.platform}-${process.arch}`;
  // Their publisher has given this one package another name.
  const prefix = platform === "darwin-arm64" ? "node-bin" : "node";
  const name = join(`${prefix}-${platform}`, "bin", "node");
  return folders.map((folder) => join(folder, name)).find((binary) => existsSync(binary));
}

/** Becomes another Node where the platform can, otherwise stands in front of it. */
function restartUnder(binary) {
  const parameters = [...NODE_FLAGS, launcher, ...process.argv.slice(2)];
  if (process.execve !== undefined) process.execve(binary, [binary, ...parameters], process.env);
  const child = require("node:child_process").spawn(binary, parameters, { stdio: "inherit" });
  for (const signal of FORWARDED_SIGNALS) {
    process.on(signal, () => {
      // A terminal sends its interrupt to both; a second one would make the server stop at once.
      if (signal !== "SIGINT" || !process.stdin.isTTY) child.kill(signal);
    });
  }
  child.on("error", (error) => fail(`Cannot start "${binary}": ${error.message}`));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

function fail(message) {
  process.stderr.write(`stet: ${message}\n`);
  process.exit(1);
}

/** What to do about a bundle that is missing: in a checkout, or after npm was not allowed to make it. */
function adviseBuild() {
  if (existsSync(join(root, "Makefile"))) return `Run "make setup" in "${root}"`;
  const isGlobal = !existsSync(join(root, "..", "..", "package.json"));
  const place = isGlobal ? " --global" : "";
  // npm leaves alone what is there already, built or not.
  const command = `npm uninstall${place} stet && npm install${place} --ignore-scripts=false`;
  return `npm was told to run no scripts when it installed Stet from git. Run:\n${command} "${source()}"`;
}

/** Where npm has this package from, as it notes itself. */
function source() {
  try {
    const notes = JSON.parse(readFileSync(join(root, "..", ".package-lock.json"), "utf8"));
    return notes.packages["node_modules/stet"].resolved;
  } catch {
    return "<address of the repository>";
  }
}

const packagedNode = findPackagedNode();
const isPackagedNode =
  packagedNode !== undefined && realpathSync(packagedNode) === realpathSync(process.execPath);

if (!existsSync(bundle)) {
  fail(`Not built yet. ${adviseBuild()}`);
} else if (packagedNode !== undefined && !isPackagedNode) {
  restartUnder(packagedNode);
} else if (process.versions.pnp !== undefined) {
  const setting = 'Write "nodeLinker: node-modules" to .yarnrc.yml, and run "yarn install"';
  fail(`Yarn has put the Node and the libraries of Stet into archives. ${setting}`);
} else if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR_MIN) {
  fail(`Node ${NODE_MAJOR_MIN} or later is required; this is ${process.version}`);
} else {
  await import("./trim-install.js").catch(() => {});
  process.argv[1] = bundle;
  await import(pathToFileURL(bundle).href);
}
