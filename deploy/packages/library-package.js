// Builds `stet-library` for npm: the libraries that an application needs, without the server.
import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { build } from "esbuild";
import { describeLibraries } from "./declarations.js";

const SOURCES = "deploy/packages/library";
/** The folder in `src/libraries` of each module of the package. */
const MODULES = {
  index: "handlers",
  page: "page",
  serve: "serve",
  mount: "mount",
  testing: "test-client",
};

/**
 * Returns the files of the package by their paths. The SDK has separate classes and types for
 * `import` and `require`, so the package has each module and each declaration twice as well.
 *
 * @param {string} root the repository
 * @param {string} scratch an empty folder, which this function removes
 * @param {string} version
 */
export async function buildLibraryPackage(root, scratch, version) {
  const read = (path) => readFileSync(join(root, path), "utf8");
  const { name, ...description } = JSON.parse(read(`${SOURCES}/manifest.json`));
  const files = new Map([
    ["package.json", `${JSON.stringify({ name, version, ...description }, undefined, 2)}\n`],
    ["README.md", read(`${SOURCES}/README.md`)],
    ["LICENSE", read("LICENSE")],
    ["cjs/package.json", '{ "type": "commonjs" }\n'],
  ]);
  const declarations = describeLibraries(root, scratch, Object.values(MODULES));
  for (const format of ["esm", "cjs"]) {
    for (const [module, library] of Object.entries(MODULES)) {
      const path = `${format}/${module}.js`;
      const { code, map } = await bundleModule(root, library, format, path);
      files.set(path, code);
      files.set(`${path}.map`, map);
      // The maps share one copy of each source, which has the same path as in the repository.
      const sources = JSON.parse(map).sources.map((source) => posix.join(format, source));
      for (const source of sources) files.set(source, read(source));
    }
    for (const [path, text] of declarations) files.set(`${format}/types/${path}`, text);
  }
  return files;
}

async function bundleModule(root, library, format, outfile) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: [`src/libraries/${library}/index.ts`],
    bundle: true,
    format,
    // The page's module must import nothing, so that a browser can load it as it is.
    ...(library === "page"
      ? { platform: "browser", target: "es2022" }
      : { platform: "node", target: "node26", external: ["@restatedev/restate-sdk"] }),
    minifySyntax: true,
    outfile,
    sourcemap: true,
    sourcesContent: false,
    logLevel: "warning",
    write: false,
  });
  const textOf = (ending) => outputFiles.find(({ path }) => path.endsWith(ending)).text;
  return { code: textOf(".js"), map: textOf(".map") };
}
