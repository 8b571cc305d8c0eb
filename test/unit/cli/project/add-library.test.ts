// Scripts stand in for the package managers here. `make add-to-app` runs the real ones.
import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, test } from "vitest";
import { type AddOptions, runAddCommand } from "#cli/project/add-library";
import { VERSION } from "#platform/version";

type Files = Readonly<Record<string, string | Buffer>>;

/** The SHA-256 of "abc", which the built files contain, begins with ba7816bf. */
const TARBALL = `vendor/stet-library-${VERSION}-ba7816bf.tgz`;
const WHEEL = `vendor/stet_library-${VERSION}-0ba7816bf-py3-none-any.whl`;
const OLD_WHEEL = "vendor/stet_library-0.5.0-py3-none-any.whl";
const SDK = "@restatedev/restate-sdk";
const NPM = { "package.json": "{}", "package-lock.json": "old" };
const UV = { "pyproject.toml": "", "uv.lock": "" };
const RECORD = `#!/bin/sh\necho "\${0##*/}" "$@" >>"$CALLS"\n`;
const SAVE = `${RECORD}echo '{ "saved": "${TARBALL}" }' >package.json`;

let work: string;
let folder: string;

beforeEach(() => {
  work = mkdtempSync(join(tmpdir(), "stet-add-"));
  folder = join(work, "repository", "my app");
  mkdirSync(folder, { recursive: true });
  write(work, {
    [`library/stet-library-${VERSION}.tgz`]: "abc",
    [`library/stet_library-${VERSION}-py3-none-any.whl`]: "abc",
    "library/stet-page.js": "page",
    ...Object.fromEntries(["npm", "pnpm", "yarn"].map((name) => [`bin/${name}`, SAVE])),
    "bin/uv": `${RECORD}echo '# ${WHEEL}' >pyproject.toml`,
    "active/bin/python": RECORD,
    calls: "",
  });
});

afterEach(() => rmSync(work, { recursive: true }));

function write(place: string, files: Files): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(place, path)), { recursive: true });
    writeFileSync(join(place, path), content, { mode: 0o755 });
  }
}

function readAll(place = folder): Record<string, string> {
  const entries = readdirSync(place, { recursive: true, withFileTypes: true });
  return Object.fromEntries(
    entries.map((entry) => {
      const path = join(entry.parentPath, entry.name);
      return [relative(place, path), entry.isFile() ? readFileSync(path, "utf8") : "a folder"];
    }),
  );
}

function add(files: Files, options: Partial<AddOptions> = {}) {
  write(folder, files);
  const [printed, notes]: [string[], string[]] = [[], []];
  const variables = { PATH: join(work, "bin"), CALLS: join(work, "calls") };
  const exitCode = runAddCommand({
    folder,
    install: true,
    library: join(work, "library"),
    terminal: { print: (text) => printed.push(text), note: (text) => notes.push(text) },
    ...options,
    environment: { ...variables, ...options.environment },
  });
  const calls = readFileSync(variables.CALLS, "utf8");
  return { exitCode, printed: printed.join("\n"), notes: notes.join("\n"), calls };
}

const withPip = () => ({ environment: { VIRTUAL_ENV: join(work, "active") } });

test.each<[Files, Partial<AddOptions>, string]>([
  [NPM, {}, `npm install --no-fund --no-audit stet-library@file:${TARBALL} ${SDK}@1.`],
  [{ "package.json": "\uFEFF{}", "yarn.lock": "" }, {}, "yarn add stet-library@file:"],
  [{ "package.json": '{ "packageManager": "pnpm@10.0.0" }' }, {}, "pnpm add "],
  [{ "package.json": "{}", "pnpm-lock.yaml": "", "pnpm-workspace.yaml": "a: b" }, {}, "pnpm add "],
  [{ ...NPM, "yarn.lock": "" }, { packageManager: "yarn" }, "yarn add "],
  [{ ...NPM, "package.json": `{ "devDependencies": { "${SDK}": "1" } }` }, {}, `${TARBALL}\n`],
  [{ ...UV, "requirements.txt": "" }, {}, `uv add ./${WHEEL}\n`],
  [{ ...NPM, ...UV }, { language: "python" }, "uv add "],
  [{ ...NPM, ...UV }, { packageManager: "uv" }, "uv add "],
])("an app with %j and the options %j gets %j", (files, options, call) => {
  const { exitCode, calls } = add(files, options);

  expect([exitCode, calls]).toEqual([0, expect.stringContaining(call)]);
  expect(readAll()[call.startsWith("uv") ? WHEEL : TARBALL]).toBe("abc");
});

test.each<[Files, Partial<AddOptions>, RegExp]>([
  [{}, {}, /has no package.json.*--package-manager/],
  [{}, { folder: "/no/such/app" }, /is not a folder/],
  [{}, { packageManager: "npm" }, /has no package.json, which npm needs/],
  [NPM, { packageManager: "uv" }, /has no pyproject.toml/],
  [NPM, { packageManager: "npm", language: "python" }, /npm is no package manager for/],
  [{ ...NPM, ...UV }, {}, /--language/],
  [{ "package.json": "{}" }, {}, /no lock file.*--package-manager with one of npm, pnpm, yarn/],
  [{ "pyproject.toml": "" }, {}, /no lock file.*--package-manager with one of uv, pip/],
  [{ ...NPM, "yarn.lock": "" }, {}, /package-lock.json and yarn.lock .*--package-manager/],
  [{ ...NPM, "package.json": '{ "packageManager": "yarn@4" }' }, {}, /different package managers/],
  [{ ...NPM, "package.json": '{ "workspaces": [] }' }, {}, /monorepo.*--package-manager/],
  [{ ...NPM, "pnpm-workspace.yaml": "a: b\npackages:\n" }, {}, /monorepo/],
  [{ ...UV, "pyproject.toml": "[tool.uv.workspace]" }, {}, /monorepo/],
  [{ "pyproject.toml": "[tool.poetry]", "requirements.txt": "" }, {}, /Poetry.*--no-install/],
  [{ "package.json": '{ "packageManager": "bun@1" }', "bun.lock": "" }, {}, /uses Bun/],
  [{ "requirements.txt": "" }, {}, /no virtual environment.*--python/],
  [{ "requirements.txt": "a \\\n --hash=sha256:0" }, { python: "python" }, /hashes.*--no-install/],
  [UV, { python: "python" }, /--python is for pip/],
  [{ ...NPM, "package.json": "{ a" }, {}, /Cannot read .*package.json/],
  [{ ...NPM, "package.json": "[]" }, {}, /not a JSON object/],
  [{ ...NPM, "package.json": "7" }, {}, /not a JSON object/],
  [{ ...UV, "pyproject.toml": "[a" }, {}, /Cannot read .*pyproject.toml/],
  [{ "requirements.txt": Buffer.from("# é", "latin1") }, {}, /line 1 is not UTF-8/],
])("an app with %j and the options %j is refused with %s", (files, options, message) => {
  write(folder, files);
  const before = readAll();

  const { exitCode, notes, calls } = add({}, options);

  expect([exitCode, notes, calls]).toEqual([2, expect.stringMatching(message), ""]);
  expect(readAll()).toEqual(before);
});

test("an update removes the copies that the app has used, and a second run changes nothing", () => {
  const [old, loose] = ["vendor/stet-library-0.5.0.tgz", "stet-library-0.6.0.tgz"];
  const kept = { "vendor/stet-library-0.4.0.tgz": "", "vendor/other-1.tgz": "" };
  const manifest = JSON.stringify({ named: [old, loose, "vendor/other-1.tgz"] });
  const files = { ...NPM, ...kept, [old]: "", [loose]: "", "public/stet-page.js": "old" };

  const { printed } = add({ ...files, "package.json": manifest }, { json: true });

  expect(JSON.parse(printed)).toMatchObject({
    version: VERSION,
    language: "typescript",
    package_manager: "npm",
    file: TARBALL,
    changed: [TARBALL, "public/stet-page.js", "package.json", old, loose],
  });
  const after = readAll();
  expect(after).toMatchObject({ ...kept, "public/stet-page.js": "page" });
  expect([old, loose].filter((path) => path in after)).toEqual([]);
  expect(add({}).printed).toContain("No file has changed");
  expect(readAll()).toEqual(after);
});

test.each([
  ["echo a >package.json; echo a >package-lock.json; echo a >../yarn.lock; exit 3", "code 3"],
  ["echo a >package-lock.json; kill -TERM $$", "ended with SIGTERM"],
  ["echo a >package-lock.json", "has not written the library into package.json"],
])("after the install %j, the repository is as it was", (script, reason) => {
  write(work, { "bin/npm": `#!/bin/sh\n${script}` });
  write(folder, { ...NPM, "public/stet-page.js": "old" });
  const before = readAll(dirname(folder));

  const { exitCode, printed, notes } = add({}, { json: true });

  const { error } = JSON.parse(notes.split("\n").at(-1) ?? "");
  expect([exitCode, printed, error.code]).toEqual([1, "", "INSTALL_FAILED"]);
  expect(error.message).toMatch(new RegExp(`${reason}.* as they were`));
  expect(readAll(dirname(folder))).toEqual(before);
});

test("a failed update keeps the old library, and names a file that it cannot restore", () => {
  const script = "#!/bin/sh\n/bin/rm -r public; exit 1";
  const files = { "requirements.txt": OLD_WHEEL, [OLD_WHEEL]: "old", "public/stet-page.js": "" };

  const { notes } = add({ ...files, ".venv/bin/python": script });

  expect(notes).toContain("cannot be restored: public/stet-page.js.");
  expect(readAll()).toMatchObject({ "requirements.txt": OLD_WHEEL, [OLD_WHEEL]: "old" });
});

test.each([
  ["", `./${WHEEL}\n`],
  ["django", `django\n./${WHEEL}\n`],
  ["a\r\n# stet-library\r\n", `a\r\n# stet-library\r\n./${WHEEL}\r\n`],
  ["stet-library-extra\n", `stet-library-extra\n./${WHEEL}\n`],
  [`a\r\n./${OLD_WHEEL}[serve]  # jobs\r\nb`, `a\r\n./${WHEEL}[serve]  # jobs\r\nb`],
  ["Stet_Library[test]==0.5.0 ; os_name > 'a'\n", `./${WHEEL}[test] ; os_name > 'a'\n`],
  [`stet-library @ file:///app/${OLD_WHEEL}#sha256=0\n`, `./${WHEEL}\n`],
  ["git+https://example.com/stet#subdirectory=src/libraries/python\n", `./${WHEEL}\n`],
])("the requirements %j become %j", (before, after) => {
  const { calls } = add({ "requirements.txt": before }, withPip());

  expect(readAll()["requirements.txt"]).toBe(after);
  expect(calls).toMatch(/ -r requirements.txt\n.* --force-reinstall --no-deps .\/vendor/);
  expect(add({}, withPip()).printed).toContain("No file has changed");
});

test.each<[string, (text: string) => Buffer]>([
  ["UTF-8", (text) => Buffer.from(`\uFEFF${text}`)],
  ["UTF-16LE", (text) => Buffer.from(`\uFEFF${text}`, "utf16le")],
  ["UTF-16BE", (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16()],
])("requirements in %s with a byte order mark keep both", (_, encode) => {
  const { printed } = add({ "requirements.txt": encode("Django==5.2\r\n") }, withPip());

  const expected = encode(`Django==5.2\r\n./${WHEEL}\r\n`);
  expect(readFileSync(join(folder, "requirements.txt"))).toEqual(expected);
  expect(printed).toContain("django_path");
});

test("pip is that of --python, else of the app's environment, else of the active one", () => {
  const python = join(work, "active/bin/python");

  expect(add({}, { ...withPip(), packageManager: "pip" }).notes).toContain(`Running ${python}`);
  expect(add({ "venv/bin/python": RECORD }, withPip()).notes).toContain("my app/venv/bin/python");
  expect(add({}, { python: relative(".", python) }).notes).toContain(`Running ${python}`);
});

test("--no-install only copies the library", () => {
  const files = { "pyproject.toml": `[tool.poetry]\n# ${OLD_WHEEL}`, [OLD_WHEEL]: "old" };

  const { printed, calls } = add(files, { install: false });

  expect([printed, calls]).toEqual([expect.stringContaining("Add that file with your"), ""]);
  expect(readAll()).toEqual({ ...files, vendor: "a folder", [WHEEL]: "abc" });
});

test.each([
  ["*.tgz", true],
  ["*.log", false],
])("with %s in .gitignore, a warning is %s", (pattern, isWarned) => {
  execFileSync("git", ["init", "--quiet"], { cwd: folder });
  const options = { install: false, environment: { PATH: process.env["PATH"] } };

  const { notes } = add({ ...NPM, ".gitignore": pattern }, options);

  expect(notes.includes(`git add --force ${TARBALL}`)).toBe(isWarned);
  expect(existsSync(join(folder, TARBALL))).toBe(true);
});

const depending = (name: string, more: object = { type: "module" }) => ({
  "package.json": JSON.stringify({ ...more, dependencies: { [name]: "1" } }),
});

test.each<[Files, string, string]>([
  [depending("next"), "Next.js", "into app/api/stet/[...path]/route.ts"],
  [{ ...depending("next"), "src/app/page.tsx": "" }, "Next.js", "into src/app/api/stet/"],
  [{ ...depending("next"), "src/app/a": "", "app/a": "" }, "Next.js", "into app/api/stet/"],
  [depending("express"), "Express", "import { expressRoute }"],
  [depending("express", {}), "Express", 'const { expressRoute } = require("stet-library/mount");'],
  [depending("express", { type: "commonjs" }), "Express", "const { expressRoute } = require("],
  [{ ...depending("express", {}), "tsconfig.json": "" }, "Express", "import { expressRoute }"],
  [depending("next", {}), "Next.js", "import { nextRoute }"],
  [depending("hono", {}), "Hono", "const { honoRoute } = require("],
  [depending("hono"), "Hono", "import { honoRoute }"],
  [{ "pyproject.toml": 'project.dependencies = ["FastAPI[all]>=1"]' }, "FastAPI", "import stet"],
  [{ "requirements.txt": "-r base.txt", "manage.py": "" }, "Django", "into urls.py"],
])("an app with %j gets the manual's line for %s", (files, framework, text) => {
  const manual = join(import.meta.dirname, "../../../../docs/web-apps.md");
  const row = new RegExp(`^\\| ${framework}[^|]*\\| \`(.*?)\` \\| \`(.*?)\` \\|`, "m");
  const [, line, command] = row.exec(readFileSync(manual, "utf8")) ?? [];

  const { printed } = add(files, { install: false });

  expect(printed).toContain(`\n  ${line}\n`);
  expect(printed).toContain(`Then run "${command}".`);
  expect(printed).toContain(text);
});

test.each([
  [depending("next-auth"), "await serve({ services });"],
  [depending("next-auth", {}), 'require("stet-library/serve");\n  serve({ services });'],
  [{ "requirements.txt": "django-environ" }, "stet.serve(services)"],
  [{ "requirements.txt": "" }, 'Then run "stet dev -- python app.py".'],
])("an app with %j gets the lines of a worker", (files, line) => {
  expect(add(files, { install: false }).printed).toContain(line);
});
