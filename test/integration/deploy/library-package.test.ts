// These tests unpack the built `stet-library` into a project outside the repository.
import { execFileSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import description from "../../../package.json" with { type: "json" };

const ROOT = join(import.meta.dirname, "..", "..", "..");
const BUILT = join(ROOT, ".build", "library");
const MODULES = ["index", "page", "serve", "mount", "testing"].flatMap((name) => [
  `esm/${name}.js`,
  `cjs/${name}.js`,
]);

const project = realpathSync(mkdtempSync(join(tmpdir(), "stet-library-")));
const library = join(project, "node_modules", "stet-library");
const read = (path: string): string => readFileSync(join(library, path), "utf8");

beforeAll(() => {
  mkdirSync(library, { recursive: true });
  const tarball = join(BUILT, `stet-library-${description.version}.tgz`);
  execFileSync("tar", ["-xzf", tarball, "-C", library, "--strip-components=1"]);
  symlinkSync(join(ROOT, "node_modules/@restatedev"), join(project, "node_modules/@restatedev"));
});

afterAll(() => rmSync(project, { recursive: true }));

test.each([
  ["module", 'import { limit } from "stet-library";'],
  ["commonjs", 'const { limit } = require("stet-library");'],
])("a stack trace names the source and its line, in a program of type %s", (type, load) => {
  const source = "src/libraries/handlers/limit.ts";
  const lines = read(source).split("\n");
  const line = lines.findIndex((text) => text.includes("cannot name a limit")) + 1;
  const program = `${load} try { limit(""); } catch (error) { console.log(error.stack); }`;
  const flags = ["--enable-source-maps", `--input-type=${type}`, "--eval", program];

  const stack = execFileSync(process.execPath, flags, { cwd: project, encoding: "utf8" });

  expect(stack.split("\n")[1]).toContain(`${join(library, source)}:${line}:`);
});

test.each(MODULES)("%s is indented, and has a map whose sources are in the package", (path) => {
  const { sources }: { sources: string[] } = JSON.parse(read(`${path}.map`));
  const files = sources.map((source) => resolve(library, dirname(path), source));

  expect(read(path)).toMatch(/^ {2}return /m);
  expect(read(path).split("\n").at(-2)).toBe(`//# sourceMappingURL=${basename(path)}.map`);
  expect(files).not.toEqual([]);
  expect(files.filter((file) => !file.startsWith(library) || !existsSync(file))).toEqual([]);
});

test("no module or map has a path of the machine that built it", () => {
  const files = globSync("*/*.{js,map}", { cwd: library });
  const absolute = new RegExp(`(?<![\\w.])${RegExp.escape(ROOT)}/(?:src|cluster|\\.build)/`);

  expect(files).toHaveLength(2 * MODULES.length);
  expect(files.filter((file) => absolute.test(read(file)))).toEqual([]);
});

test("the page's module for new projects is the package's, without the link to a map", () => {
  const copy = readFileSync(join(BUILT, "stet-page.js"), "utf8");

  expect(`${copy}//# sourceMappingURL=page.js.map\n`).toBe(read("esm/page.js"));
});
