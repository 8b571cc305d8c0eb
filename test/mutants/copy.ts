// The copy of the checkout in which the tests run. Only this copy ever contains a defect.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import process from "node:process";
import { UsageError } from "#fixtures/usage-error";
import { listFiles } from "./checkout.ts";
import { type Defect, withSwitches } from "./defects.ts";

export const STATE = resolve(".stet/mutants");
/** The path is the same in each run, because Node's compile cache is keyed by it. */
export const COPY = join(STATE, "copy");
/** This file has the index of the planted defect. Tests start nodes without their environment. */
export const PLANTED = join(COPY, "planted");
/** All processes of a test run append to this file; `test-run.ts` reads it. */
export const EVENTS = join(COPY, "events");
const SWITCH = "src/is-planted.js";
const BUNDLE = "deploy/packages/bundle.js";

/** A process that cannot read files, such as a browser, runs without any defect. */
const switchSource = (count: number): string => `
const fs = globalThis.process?.getBuiltinModule?.("node:fs");
const write = fs?.writeSync;
const reached = (globalThis.reachedDefects ??= new Uint8Array(${count}));
let planted = -1;
let events;
try {
  events = fs.openSync(${JSON.stringify(EVENTS)}, "a");
  planted = Number(fs.readFileSync(${JSON.stringify(PLANTED)}, "utf8"));
} catch {}
export function $isPlanted(index) {
  if (reached[index] === 0) {
    reached[index] = 1;
    if (events !== undefined) write(events, index + "\\n");
  }
  return index === planted;
}
`;

export function readIfPresent(path: string): string {
  return fs.existsSync(path) ? fs.readFileSync(path, "utf8") : "";
}

function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch {
    return false;
  }
}

function lock(): void {
  const path = join(STATE, "lock");
  const owner = Number(readIfPresent(path));
  if (isRunning(owner)) {
    throw new UsageError(`Process ${owner} holds ${path}. Wait for it, or use another worktree.`);
  }
  fs.writeFileSync(path, String(process.pid));
  process.on("exit", () => fs.rmSync(path, { force: true }));
}

/** Copies the checkout, with a switch for each defect. `sources` has the texts they refer to. */
export function makeCopy(defects: readonly Defect[], sources: ReadonlyMap<string, string>): void {
  fs.mkdirSync(COPY, { recursive: true });
  lock();
  for (const name of fs.readdirSync(COPY)) {
    if (name !== ".build") fs.rmSync(join(COPY, name), { recursive: true });
  }
  for (const [folder, files] of Map.groupBy(listFiles("--cached", "--others"), dirname)) {
    fs.mkdirSync(join(COPY, folder), { recursive: true });
    for (const file of files) {
      const isFile = fs.statSync(file, { throwIfNoEntry: false })?.isFile();
      if (isFile) fs.copyFileSync(file, join(COPY, file));
    }
    const modules = join(folder, "node_modules");
    if (fs.existsSync(modules)) fs.symlinkSync(resolve(modules), join(COPY, modules));
  }
  fs.cpSync(import.meta.dirname, join(COPY, "test/mutants"), { recursive: true });
  fs.writeFileSync(join(COPY, SWITCH), switchSource(defects.length));
  let first = 0;
  for (const [file, own] of Map.groupBy(defects, (defect) => defect.file)) {
    const header = `import { $isPlanted } from "./${relative(dirname(file), SWITCH)}";`;
    const body = withSwitches(sources.get(file) ?? "", own, first).replace(/^#!.*/, "");
    fs.writeFileSync(join(COPY, file), header + body);
    first += own.length;
  }
}

/** Bundles the server with its switches for integration tests, unless the last bundle fits. */
export function buildCopy(): void {
  const digest = createHash("sha1");
  const inputs = ["{src,cluster,proto,deploy/packages}/**/*.{ts,js,json}", "package-lock.json"];
  for (const file of fs.globSync(inputs, { cwd: COPY }).sort()) {
    digest.update(fs.readFileSync(join(COPY, file)));
  }
  const build = join(COPY, ".build");
  const stamp = join(build, `sources-${digest.digest("hex")}`);
  if (fs.existsSync(stamp)) return;
  if (!fs.existsSync(".build")) throw new UsageError('Integration tests need "make setup" first');
  fs.rmSync(build, { recursive: true, force: true });
  fs.mkdirSync(build);
  for (const name of fs.readdirSync(".build").filter((each) => !each.includes(".mjs"))) {
    const [from, to] = [resolve(".build", name), join(build, name)];
    if (fs.statSync(from).isDirectory()) fs.symlinkSync(from, to);
    else fs.copyFileSync(from, to);
  }
  execFileSync(process.execPath, [BUNDLE, "server"], { cwd: COPY });
  fs.writeFileSync(stamp, "");
}
