import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";

const LOADER = join(import.meta.dirname, "..", "..", "..", "src", "cli", "load-build.js");
const COMPILED = `compiled-${process.version}-${process.arch}`;

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "stet-build-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  copyFileSync(LOADER, join(folder, "stet.mjs"));
  build("one");
});

/** The code of a build that says `word`, and whether it was compiled before. */
function build(word: string): void {
  const code = `(function (url, require, keepCompiled) {
    const { readdirSync, statSync } = require("node:fs");
    const stamp = () => readdirSync(__folder).filter((name) => name.startsWith("compiled-"))
      .map((name) => statSync(__folder + "/" + name).ino).join();
    const before = stamp();
    keepCompiled(process.argv[3]);
    console.log("${word}", before === stamp() ? "compiled" : "anew");
  })`;
  const text = code.replaceAll("__folder", JSON.stringify(folder));
  writeFileSync(join(folder, "stet-code.mjs"), text);
}

function run(...flags: readonly string[]): string {
  return runAs(flags, "server", "node");
}

function runAs(flags: readonly string[], command: string, kind: string): string {
  const words = [...flags, join(folder, "stet.mjs"), command, kind];
  return execFileSync(process.execPath, words, { encoding: "utf8" }).trim();
}

test("what was compiled is used again, until the build or the flags are others", () => {
  expect(run()).toBe("one anew");
  expect(run()).toBe("one compiled");
  // As long as the one before: V8 itself compares nothing else.
  build("two");
  expect(run()).toBe("two anew");
  expect(run()).toBe("two compiled");
  expect(run("--max-inlined-bytecode-size=920")).toBe("two anew");
});

test("the first command of each kind adds what it has compiled, to a file without nodes", () => {
  const kinds = ["command", "node-port-command", "command", "node"];

  const runs = kinds.map((kind) => runAs([], "nodes", kind).replace("one ", ""));

  expect(runs).toEqual(["anew", "anew", "compiled", "compiled"]);
  expect(run()).toBe("one anew");
  expect(runAs([], "nodes", "node-port-command")).toBe("one compiled");
});

test("what is damaged or cut is compiled again", () => {
  run();
  const path = join(folder, COMPILED);
  for (const damaged of ["", "short", "x".repeat(5_000)]) {
    writeFileSync(path, damaged);
    expect(run()).toBe("one anew");
  }
  expect(run()).toBe("one compiled");
});

test("a folder that takes nothing harms nobody, and nothing is left there", () => {
  mkdirSync(join(folder, COMPILED, "taken"), { recursive: true });
  expect(run()).toBe("one compiled");
  expect(readdirSync(folder).sort()).toEqual([COMPILED, "stet-code.mjs", "stet.mjs"]);
});
