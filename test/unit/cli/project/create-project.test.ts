import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { findServiceStartCommand } from "#cli/dev/find-command";
import type { Language, TemplateName } from "#cli/new-command";
import { createProject } from "#cli/project/create-project";
import { PROJECT_TEMPLATES } from "#cli/project/templates";
import { VERSION } from "#platform/version";

const ROOT = join(import.meta.dirname, "../../../..");
const TARBALL = `stet-library-${VERSION}.tgz`;
const WHEEL = `stet_library-${VERSION}-py3-none-any.whl`;

let folder: string;
let output: string;
/** Stands in for the built library: each file contains its own name. */
let library: string;

beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), "stet-new-")), "My Shop");
  output = "";
  library = join(folder, "..", "library");
  mkdirSync(library);
  for (const name of [TARBALL, WHEEL, "stet-page.js"]) writeFileSync(join(library, name), name);
});

afterEach(() => {
  vi.restoreAllMocks();
  rmSync(join(folder, ".."), { recursive: true });
});

function create(
  language: Language,
  environment?: Record<string, string>,
  template: TemplateName = "greeter",
): number {
  const write = (text: string): void => {
    output += text;
  };
  const installs = environment !== undefined;
  const project = { folder, language, template, library } as const;
  return createProject({ ...project, installs, environment: environment ?? {}, write });
}

test.each([
  ["typescript", ["npm", "run", "start"]],
  ["python", [".venv/bin/python", "app.py"]],
] as const)("stet dev knows how a new service in %s starts", (language, words) => {
  expect(create(language)).toBe(0);

  expect(findServiceStartCommand(folder)?.words).toEqual(words);
  expect(readFileSync(join(folder, "README.md"), "utf8")).toMatch(/^# my-shop\n/);
  expect(output).toMatch(/cd '.*My Shop'\n.*install.*\n {2}stet dev\n/s);
});

test.each([
  ["agent", "typescript", "package.json", '"file:vendor/', TARBALL],
  ["agent", "python", "requirements.txt", "./vendor/", WHEEL],
  ["greeter", "python", "requirements.txt", "./vendor/", WHEEL],
] as const)(
  "the %s in %s gets the library that %s names",
  (template, language, list, line, file) => {
    expect(create(language, undefined, template)).toBe(0);

    const [copy = "", ...others] = readdirSync(join(folder, "vendor"));
    expect(readFileSync(join(folder, list), "utf8")).toContain(line + copy);
    expect(others).toEqual([]);
    expect(readFileSync(join(folder, "vendor", copy), "utf8")).toBe(file);
    const { main } = PROJECT_TEMPLATES[template][language];
    const handlers = template === "agent" ? main.replace("app", "chat") : main;
    expect(readFileSync(join(folder, "AGENTS.md"), "utf8")).toContain(`\`${handlers}\``);
    expect(existsSync(join(folder, main))).toBe(true);
  },
);

test.each(["typescript", "python"] as const)("the agent in %s has the common page", (language) => {
  create(language, undefined, "agent");

  const page = ["index.html", "stet-page.js"];
  expect(readdirSync(join(folder, "public"))).toEqual(expect.arrayContaining(page));
  expect(findServiceStartCommand(folder)).toBeDefined();
  const isExecutable = (file: string) => (statSync(join(folder, file)).mode & 0o100) !== 0;
  expect(["sign-in.sh", "README.md"].filter(isExecutable)).toEqual(["sign-in.sh"]);
});

test("an installation without the library leaves no half project", () => {
  rmSync(join(library, "stet-page.js"));

  expect(() => create("typescript", undefined, "agent")).toThrow("stet-page.js");

  expect(readdirSync(folder)).toEqual([]);
});

test("a folder that has something in it stays as it is", () => {
  mkdirSync(folder);
  writeFileSync(join(folder, "package.json"), "{}");

  expect(create("typescript")).toBe(1);

  expect(readFileSync(join(folder, "package.json"), "utf8")).toBe("{}");
});

test("packages are got with the package manager that is there, or runs the command", () => {
  const tools = join(folder, "..", "tools");
  mkdirSync(tools);
  const agent = "yarn/1.22.22 npm/? node/v22.18.0 linux x64";
  const environment = { PATH: tools, npm_config_user_agent: agent };

  expect(create("typescript", environment)).toBe(1);
  expect(output).toContain("Running npm install");
  expect(output).toContain("there is no npm on this machine");

  for (const name of ["pnpm", "yarn"]) {
    rmSync(folder, { recursive: true });
    output = "";
    writeFileSync(join(tools, name), "#!/bin/sh\n", { mode: 0o755 });
    expect(create("typescript", environment)).toBe(0);
    expect(output).toContain(`Running ${name} install\n`);
  }
});

test("who has stet in a project is told how to call it from the new folder", () => {
  const place = join(folder, "..");
  vi.spyOn(process, "cwd").mockReturnValue(place);
  mkdirSync(join(place, "node_modules", ".bin"), { recursive: true });
  writeFileSync(join(place, "node_modules", ".bin", "stet"), "");
  const shown = ["", "npm/10.9.0 node/v22", "pnpm/10.0.0 npm/? node/v22"].map((agent) => {
    rmSync(folder, { recursive: true, force: true });
    output = "";
    create("python", { PATH: "", npm_config_user_agent: agent });
    return / {2}(\S.* dev)\n/.exec(output)?.[1];
  });

  expect(shown).toEqual(["stet dev", "npx stet dev", "../node_modules/.bin/stet dev"]);
});

test("a new service uses the SDKs that Stet is tested with", () => {
  const { devDependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  const pinned = readFileSync(join(ROOT, "test/product/python/requirements.txt"), "utf8");
  create("typescript");
  const { dependencies } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  rmSync(folder, { recursive: true });
  create("python");

  const sdk = "@restatedev/restate-sdk";
  expect(dependencies[sdk]).toBe(devDependencies[sdk]);
  const [, ...others] = readFileSync(join(folder, "requirements.txt"), "utf8").split("\n");
  expect(others[0]).toMatch(/^restate-sdk==/);
  const tested = pinned
    .toLowerCase()
    .replaceAll(/(?<!^restate-sdk)==/gm, ">=")
    .split("\n");
  expect(others).toContainEqual(expect.stringMatching(/^hypercorn>=0\.18\.\d+,<0\.19$/));
  expect(tested).toEqual(expect.arrayContaining(others.map((line) => line.split(",")[0])));
});
