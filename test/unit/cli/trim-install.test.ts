import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";

const SCRIPT = join(import.meta.dirname, "..", "..", "..", "src", "cli", "trim-install.js");
const HERE = `${process.platform}-${process.arch}`;
const OTHERS = ["linux-arm64", "linux-x64", "darwin-x64", "bin-darwin-arm64"].filter(
  (name) => !name.endsWith(HERE),
);

/** Lays out binaries and Node in `modules`, runs the script of a package, and lists the rest. */
async function trimIn(
  modules: string,
  { stet, isProject = false }: { readonly stet: string; readonly isProject?: boolean },
): Promise<readonly string[]> {
  const folder = mkdtempSync(join(tmpdir(), "stet-trim-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const scripts = join(folder, stet, "src", "cli");
  const binaries = [HERE, ...OTHERS].flatMap((name) => [
    join("rocksdb-native", "prebuilds", name),
    join(`node-${name}`, "bin"),
    join(`node-${name}`, "include"),
  ]);
  for (const each of [scripts, ...binaries.map((name) => join(folder, modules, name))]) {
    mkdirSync(each, { recursive: true });
  }
  if (isProject) writeFileSync(join(folder, "package.json"), "{}");
  copyFileSync(SCRIPT, join(scripts, "trim-install.js"));
  await import(pathToFileURL(join(scripts, "trim-install.js")).href);
  const rest = readdirSync(join(folder, modules), { recursive: true }).map(String);
  return binaries.filter((name) => rest.includes(name));
}

const ALL_THAT_RUNS = [HERE, ...OTHERS].flatMap((name) => [
  join("rocksdb-native", "prebuilds", name),
  join(`node-${name}`, "bin"),
]);

test("a global installation keeps what this machine runs, and nothing else", async () => {
  expect(await trimIn("node_modules/stet/node_modules", { stet: "node_modules/stet" })).toEqual([
    join("rocksdb-native", "prebuilds", HERE),
    join(`node-${HERE}`, "bin"),
  ]);
});

test.each([
  ["a project", "node_modules", { stet: "node_modules/stet", isProject: true }],
  [
    "a project with other versions",
    "node_modules/stet/node_modules",
    { stet: "node_modules/stet", isProject: true },
  ],
  [
    "a store of pnpm",
    "node_modules/.pnpm/stet/node_modules",
    { stet: "node_modules/.pnpm/stet/node_modules/stet", isProject: true },
  ],
])("%s keeps what other machines and packages may run", async (_where, modules, place) => {
  expect(await trimIn(modules, place)).toEqual(ALL_THAT_RUNS);
});

test("a checkout keeps everything", async () => {
  expect(await trimIn("projects", { stet: "projects/stet" })).toHaveLength(3 * (1 + OTHERS.length));
});
