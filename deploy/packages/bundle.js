// Makes what runs out of the sources: `node deploy/packages/bundle.js server console types`, or all
// of it without a parameter. make calls it, and so does npm when it installs the package from git:
// then there may be no make, and the Node is the one of the user, from version 18.

import { execFileSync, spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { printBillOfMaterials } from "./bill-of-materials.js";
import { describeLibraries } from "./declarations.js";
import { tarball } from "./file-archives.js";
import { makeConstantsGlobal } from "./global-constants.js";
import { buildLibraryPackage } from "./library-package.js";
import { buildWheel } from "./library-wheel.js";
import { buildManual } from "./manual.js";
import { readSourceFolder } from "./source-folder.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const OUTPUT = join(ROOT, ".build");
const require = createRequire(import.meta.url);
/** Native, with binaries of their own: installed beside the bundle. */
const OUTSIDE = ["rocksdb-native", "@duckdb/node-api", "@duckdb/node-bindings"];
/** These packages come from the user's project, whose services are tested. */
const OF_USERS = ["@restatedev/restate-sdk", "@restatedev/restate-sdk-clients"];
/** What `src/cli/load-build.js` gives a script, which is one function. */
const PARAMETERS = "url, require, keepCompiled";
/** Node defines these with getters, which each use would call. */
const GLOBALS = "Buffer, performance";
/** Bundled CommonJS packages need `require`, which ES modules lack. */
const REQUIRE =
  "import{createRequire as createRequireForBundle}from'node:module';" +
  "const require=createRequireForBundle(import.meta.url);";
const COMMON = { absWorkingDir: ROOT, bundle: true, format: "esm", logLevel: "warning" };
/** Options for code that runs under the Node which the package brings along. */
const PLACED = {
  platform: "node",
  target: "node26",
  outExtension: { ".js": ".mjs" },
  sourcemap: true,
  external: [...OUTSIDE, ...OF_USERS],
  // Kafka's compression, with its WebAssembly in the script instead of a file.
  alias: { "@platformatic/wasm-utils": "@platformatic/wasm-utils/bundled" },
  metafile: true,
};

/** Parts of Node that many starts do without: loaded when something of them is used. */
const LATE = /^node:(child_process|dns\/promises|fs\/promises|http2|https|tls)$/;

/**
 * Imports from Node itself, as variables: to import one of its modules loads all that it can lead
 * to, such as the whole of `fetch` with `node:http`.
 */
const PLATFORM = {
  name: "platform",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:/ }, ({ path, kind }) => {
      if (kind === "import-statement") return { path, namespace: "platform", sideEffects: false };
      // In a script, Node warns of imports on demand that it resolves itself.
      return kind === "dynamic-import" ? { path, namespace: "on-demand" } : undefined;
    });
    onLoad({ filter: /./, namespace: "on-demand" }, ({ path }) => {
      return { contents: `module.exports = require("${path}");` };
    });
    onLoad({ filter: /./, namespace: "platform" }, ({ path }) => {
      const names = Object.keys(require(path)).filter((name) => name !== "default");
      const lines = LATE.test(path)
        ? names.map((name) => `get ${name}() { return require("${path}").${name}; },`)
        : names.map(
            (name) => `export const ${name} = /* @__PURE__ */ (() => moduleOfNode.${name})();`,
          );
      const contents = LATE.test(path)
        ? ["module.exports = {", ...lines, "};"]
        : [`const moduleOfNode = require("${path}");`, "export default moduleOfNode;", ...lines];
      return { contents: contents.join("\n") };
    });
  },
};

/**
 * Pino looks up its caller to resolve transports, which Stet does not use. For that, V8 would find
 * all line ends of the script at each start.
 */
const NO_PINO_CALLER = {
  name: "no-pino-caller",
  setup({ onLoad }) {
    const filter = /\/pino\/lib\/caller\.js$/;
    onLoad({ filter }, () => ({ contents: "module.exports = () => [];" }));
  },
};

/** Kafka's partitioner has a `require` of its own, which would hide its dependency from esbuild. */
const KAFKA_REQUIRE = {
  name: "kafka-require",
  setup({ onLoad }) {
    onLoad({ filter: /\/kafka\/dist\/protocol\/murmur2\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, "utf8").replace(/^const require = .*$/m, ""),
    }));
  },
};

/**
 * The server and all commands are one script: V8 keeps what it has compiled of a script, and only
 * what is used is compiled. The query process is another. Libraries and threads are modules.
 */
async function bundleServer() {
  const folder = emptyFolder("bundle.new");
  const script = {
    ...COMMON,
    format: "cjs",
    minifySyntax: true,
    minifyWhitespace: true,
    define: { "import.meta.url": "url", "import.meta.keepCompiled": "keepCompiled" },
    banner: { js: `((${GLOBALS})=>(function(${PARAMETERS}){` },
    footer: { js: `}))(${GLOBALS})` },
    plugins: [PLATFORM, NO_PINO_CALLER, KAFKA_REQUIRE],
    ...PLACED,
    outdir: folder,
  };
  const server = await build({ ...script, entryPoints: { "stet-code": "src/main.ts" } });
  const queries = await build({
    ...script,
    entryPoints: { "query-worker-code": "src/api/introspection/queries/query-worker.ts" },
    // The JavaScript of the SQL engine is a hundred files, which are slow to load one by one.
    external: ["@duckdb/node-bindings"],
  });
  const modules = await build({
    ...COMMON,
    entryPoints: {
      "statement-thread": "src/api/introspection/queries/statement-thread.ts",
      client: "src/libraries/client/index.ts",
      endpoint: "src/libraries/endpoint/index.ts",
      serve: "src/libraries/serve/index.ts",
      testing: "src/libraries/testing/index.ts",
    },
    splitting: true,
    inject: ["deploy/packages/real-timers.js"],
    entryNames: "[name]",
    chunkNames: "stet-[name]-[hash]",
    banner: { js: REQUIRE },
    plugins: [KAFKA_REQUIRE],
    ...PLACED,
    outdir: folder,
  });
  // For browsers, so without the banner and the timers of Node.
  const page = { entryPoints: ["src/libraries/page/index.ts"], target: "es2022" };
  await build({ ...COMMON, ...page, outfile: join(folder, "page.mjs") });
  for (const name of ["stet", "query-worker"]) {
    const path = join(folder, `${name}-code.mjs`);
    writeFileSync(path, escapeNonAscii(makeConstantsGlobal(readFileSync(path, "utf8"))));
    copyFileSync(join(ROOT, "src", "cli", "load-build.js"), join(folder, `${name}.mjs`));
  }
  const inputs = Object.assign(...[server, queries, modules].map((each) => each.metafile.inputs));
  writeFileSync(join(folder, "licences.txt"), licencesOf({ inputs }));
  const isOld = (name) => /\.(mjs|map)$|^compiled-/.test(name);
  for (const name of readdirSync(OUTPUT).filter(isOld)) rmSync(join(OUTPUT, name));
  for (const name of readdirSync(folder)) renameSync(join(folder, name), join(OUTPUT, name));
  rmSync(folder, { recursive: true });
}

/** Scripts are loaded as Latin-1, and esbuild escapes nothing in regular expressions. */
function escapeNonAscii(script) {
  const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return script.replaceAll(/[\u0080-\uffff]/g, escaped);
}

/** Names carry a hash, so that browsers may keep the files. */
async function bundleConsole() {
  const folder = emptyFolder("ui.new");
  const { metafile } = await build({
    ...COMMON,
    entryPoints: [
      { in: "src/console/main.tsx", out: "console" },
      { in: "src/console/style/main.css", out: "console" },
    ],
    minify: true,
    target: ["es2023", "chrome123", "firefox120", "safari17.5"],
    loader: { ".woff2": "file" },
    splitting: true,
    entryNames: "[name]-[hash]",
    chunkNames: "[name]-[hash]",
    assetNames: "[name]-[hash]",
    legalComments: "none",
    tsconfig: "src/console/tsconfig.json",
    outdir: folder,
    metafile: true,
  });
  writeFileSync(join(folder, "licences.txt"), licencesOf(metafile));
  writeFiles(folder, buildManual(ROOT));
  rmSync(join(OUTPUT, "ui"), { recursive: true, force: true });
  renameSync(folder, join(OUTPUT, "ui"));
}

/** Types of what other programs may import. */
function describeTypes() {
  const libraries = ["client", "endpoint", "page", "serve", "testing"];
  writeFolder("types", describeLibraries(ROOT, emptyFolder("types.new"), libraries));
}

/** The packages of the library, which `stet new` copies into projects. */
async function packLibrary() {
  const { version } = require("../../package.json");
  const files = await buildLibraryPackage(ROOT, emptyFolder("library.new"), version);
  const packed = new Map([...files].map(([path, text]) => [`package/${path}`, text]));
  writeFolder("library", [
    [`stet-library-${version}.tgz`, tarball(packed)],
    buildWheel(ROOT, version),
    // This copy has no source map beside it.
    ["stet-page.js", files.get("esm/page.js").replace(/^\/\/# sourceMappingURL=.*\n/m, "")],
  ]);
}

/** npm drops `.gitignore` and `.npmrc` from a package, so `stet new` gets them by other names. */
function copyTemplates() {
  const files = [...readSourceFolder(join(ROOT, "src", "cli", "templates"))];
  const rename = (path) => path.replace(/\/\.(gitignore|npmignore|npmrc)$/, "$&.packed");
  writeFolder(
    "templates",
    files.map(([path, content]) => [rename(path), content]),
  );
}

/** Replaces a folder of the build with these files. */
function writeFolder(name, files) {
  const folder = emptyFolder(`${name}.new`);
  writeFiles(folder, files);
  rmSync(join(OUTPUT, name), { recursive: true, force: true });
  renameSync(folder, join(OUTPUT, name));
}

function writeFiles(folder, files) {
  for (const [path, content] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
}

/** The licences of all packages that files of a bundle come from. */
function licencesOf({ inputs }) {
  const folders = Object.keys(inputs).flatMap(
    (path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? [],
  );
  return [...new Set(folders)].sort().map(licenceOf).join("\n");
}

function licenceOf(folder) {
  const path = join(ROOT, folder);
  const { name, version, license } = JSON.parse(readFileSync(join(path, "package.json"), "utf8"));
  const texts = readdirSync(path).filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
  const parts = texts.map((file) => `${readFileSync(join(path, file), "utf8").trim()}\n`);
  return [`==> ${name} ${version}, ${license} <==\n`, ...parts].join("\n");
}

function emptyFolder(name) {
  const folder = join(OUTPUT, name);
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** What `--version` says of a package that was built from git; make knows more. */
function noteRevision() {
  if (!existsSync(join(ROOT, ".git"))) return;
  const words = ["-C", ROOT, "rev-parse", "--short=12", "HEAD"];
  writeFileSync(join(OUTPUT, "revision"), execFileSync("git", words));
}

/** Returns the Node that will run the server: the one that this package brings along, if any. */
function findServerNode() {
  const packaged = Object.keys(require("../../package.json").optionalDependencies)
    .filter((name) => name.endsWith(`-${process.platform}-${process.arch}`))
    .map((name) => join(ROOT, "node_modules", name, "bin", "node"));
  return realpathSync(packaged.find(existsSync) ?? process.execPath);
}

const TASKS = {
  server: bundleServer,
  console: bundleConsole,
  sbom: () => writeFileSync(join(OUTPUT, "sbom.cdx.json"), printBillOfMaterials(ROOT)),
  types: describeTypes,
  library: packLibrary,
  templates: copyTemplates,
  revision: noteRevision,
};
// The bundle gets only those exports of Node's modules that this process sees, and an older Node
// lacks some.
const serverNode = findServerNode();
if (serverNode !== realpathSync(process.execPath)) {
  const { status, error } = spawnSync(serverNode, process.argv.slice(1), { stdio: "inherit" });
  if (error !== undefined) throw error;
  process.exit(status ?? 1);
}
const chosen = process.argv.slice(2);
for (const name of chosen.length === 0 ? Object.keys(TASKS) : chosen) await TASKS[name]();
