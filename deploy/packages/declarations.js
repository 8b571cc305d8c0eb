// Writes the type declarations of `src/libraries`, for the packages that export them.
import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import process from "node:process";

const IMPORT = /(from |import\()"((?:\.|#)[^"]+)"/g;

/**
 * Returns the declarations that the named libraries lead to, by their paths below `src/libraries`.
 * They import only each other and packages.
 *
 * @param {string} root the repository
 * @param {string} scratch an empty folder, which this function removes
 * @param {string[]} libraries such as `client`
 * @returns {Map<string, string>}
 */
export function describeLibraries(root, scratch, libraries) {
  const project = join(scratch, "tsconfig.json");
  const files = libraries.map((name) => join(root, "src", "libraries", name, "index.ts"));
  const settings = { extends: join(root, "deploy", "packages", "tsconfig.json"), files };
  writeFileSync(project, JSON.stringify(settings));
  const compiler = join(root, "node_modules", "typescript", "bin", "tsc");
  // Each further checker would resolve the same types again.
  const words = [compiler, "-p", project, "--outDir", scratch, "--checkers", "1"];
  execFileSync(process.execPath, words, { stdio: "inherit" });
  // The compiler also describes all code of the server that a library imports.
  const declarations = new Map();
  const left = libraries.map((name) => `${name}/index`);
  for (let name = left.pop(); name !== undefined; name = left.pop()) {
    if (declarations.has(`${name}.d.ts`)) continue;
    const text = readFileSync(join(scratch, "src", "libraries", `${name}.d.ts`), "utf8");
    const relocated = text.replaceAll(IMPORT, (_, keyword, specifier) => {
      const imported = resolveImport(name, specifier);
      left.push(imported);
      const path = posix.relative(posix.dirname(name), imported);
      return `${keyword}"${path.startsWith(".") ? path : `./${path}`}.js"`;
    });
    declarations.set(`${name}.d.ts`, relocated);
  }
  rmSync(scratch, { recursive: true });
  return declarations;
}

function resolveImport(importer, specifier) {
  const path = specifier.startsWith("#")
    ? posix.relative("libraries", specifier.slice(1))
    : posix.join(posix.dirname(importer), specifier.replace(/\.ts$/, ""));
  if (!path.startsWith("..")) return path;
  throw new Error(`The public types of ${importer}.ts need ${specifier}, which no package has`);
}
