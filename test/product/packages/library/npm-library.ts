/** Installs `stet-library` into projects of users, and compiles and runs a program with it. */
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import process from "node:process";
import { LIBRARY_TARBALL } from "../../../../deploy/packages/library-release.ts";
import { ROOT } from "../../../../deploy/packages/places.ts";
import { runCommand } from "../../../../deploy/packages/run-command.ts";
import description from "../../../../package.json" with { type: "json" };
import { findSizeProblems, type SizeBound } from "../../../fixtures/size-bounds.ts";
import { inUserFolder, type Run } from "./user-folder.ts";

const SDK = "@restatedev/restate-sdk";
const OUR_COMPILER = join(ROOT, "node_modules", "typescript", "bin", "tsc");
const THEIR_COMPILER = join("node_modules", "typescript", "bin", "tsc");
const MODULES = ["index.js", "page.js", "serve.js", "mount.js", "testing.js"];
/** docs/installing.md states the highest of these ceilings. */
const MODULE_BYTES: SizeBound = {
  max: 100_000,
  unit: "bytes",
  exceptions: {
    "index.js": {
      max: 150_000,
      reason:
        "It has all features of handlers and jobs, the check of other SDKs and the table of " +
        "providers, and stays readable for users who debug it.",
    },
    "serve.js": {
      max: 120_000,
      reason: "It contains an HTTP/2 server, and no browser has to download it.",
    },
  },
};
/** The bundler names each source in a comment. These folders have only small, pure functions. */
const MAY_CONTAIN = [
  ...["page", "client", "handlers", "serve", "mount", "test-client"].map(
    (name) => `src/libraries/${name}/`,
  ),
  ...["src/core/model/", "cluster/base/", "cluster/async/"],
];
/** Only `serve.js` has the HTTP/2 server. */
const HTTP2_SERVER = [
  ...["cluster/http2/", "src/platform/http2-server/"],
  ...["body-collector", "date-header", "server-exchange", "streamed-response"].map(
    (name) => `src/platform/listener/${name}.ts`,
  ),
];

const STRICT = [
  ...["--strict", "--skipDefaultLibCheck", "--declaration", "--target", "es2023"],
  ...["--types", "node", "--typeRoots", join(ROOT, "node_modules", "@types")],
  ...["--outDir", "compiled"],
];
const NODENEXT = [...STRICT, "--module", "nodenext", "application.mts", "application.cts"];
const BUNDLER = [...STRICT, "--module", "preserve", "--moduleResolution", "bundler", "bundled.ts"];

/** Tries the file with two versions each of npm and TypeScript. */
export async function tryNpmLibrary(): Promise<void> {
  await inUserFolder(["node26", "npm11"], async (folder, run) => {
    await install(folder, run, LIBRARY_TARBALL);
    await run("npm", "install", "typescript@5.9");
    await useLibrary(run, THEIR_COMPILER);
  });
  await inUserFolder(["node26", "npm12"], async (folder, run) => {
    await install(folder, run, LIBRARY_TARBALL);
    await useLibrary(run, OUR_COMPILER);
  });
}

/** The short trial of CI: the library that an installed `stet` carries, with our own tools. */
export async function tryLibraryBriefly(modules: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "stet-library-"));
  try {
    const variables = { PATH: `${join(modules, ".bin")}:${process.env["PATH"]}` };
    const run: Run = (program, ...words) =>
      runCommand(program === "node" ? process.execPath : program, words, { folder, variables });
    await install(
      folder,
      run,
      join(modules, "stet", ".build", "library", basename(LIBRARY_TARBALL)),
    );
    await run("node", OUR_COMPILER, ...NODENEXT, "--skipLibCheck");
    // The tests of the agent's template use `import`.
    await runProgram(run, "application.cjs");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Installs the library and the SDK, and writes the program. */
async function install(folder: string, run: Run, source: string): Promise<void> {
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }\n');
  const sdk = `${SDK}@${description.devDependencies[SDK]}`;
  await run("npm", "install", "--no-audit", "--prefer-offline", source, sdk);
  const installed = readdirSync(join(folder, "node_modules")).filter((name) => name[0] !== ".");
  if (installed.join() !== "@restatedev,stet-library") {
    throw new Error(`${source} installs ${installed.join(", ")}`);
  }
  checkModules(join(folder, "node_modules", "stet-library", "esm"));
  for (const name of ["application.mts", "application.cts", "bundled.ts"]) {
    copyFileSync(join(import.meta.dirname, "application.ts"), join(folder, name));
  }
}

/** @throws Error if a module is too large, or an import has pulled in code of the server */
function checkModules(folder: string): void {
  const sizes = new Map(MODULES.map((name) => [name, statSync(join(folder, name)).size]));
  const problems = findSizeProblems(sizes, MODULE_BYTES);
  if (problems.length > 0) throw new Error(problems.join("\n"));
  for (const name of MODULES) {
    const code = readFileSync(join(folder, name), "utf8");
    const sources = Array.from(
      code.matchAll(/^\/\/ (\S+\.[cm]?[jt]s)$/gm),
      ([, path = ""]) => path,
    );
    if (sources.length === 0) throw new Error(`${name} does not name its sources`);
    const allowed = name === "serve.js" ? [...MAY_CONTAIN, ...HTTP2_SERVER] : MAY_CONTAIN;
    const foreign = sources.filter((path) => !allowed.some((part) => path.startsWith(part)));
    if (foreign.length > 0) throw new Error(`${name} contains ${foreign.join(", ")}`);
    if (name === "page.js" && /^import /m.test(code)) throw new Error("page.js imports something");
  }
}

async function useLibrary(run: Run, compiler: string): Promise<void> {
  for (const flags of [NODENEXT, BUNDLER]) await run("node", compiler, ...flags);
  for (const name of ["application.mjs", "application.cjs"]) await runProgram(run, name);
}

async function runProgram(run: Run, name: string): Promise<void> {
  const said = await run("node", join("compiled", name));
  if (said !== "done\n") throw new Error(`${name} says ${said}`);
}
