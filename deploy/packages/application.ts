/** The folder of an installed Stet: what every package consists of that is not for npm. */
import { cpSync, existsSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import description from "../../package.json" with { type: "json" };
import { compileAhead } from "./compile-ahead.ts";
import { copyFiles } from "./npm-package.ts";
import { type Architecture, emptyFolder, ROOT } from "./places.ts";
import { runCommand } from "./run-command.ts";

/** Puts Stet there with its Node and all else that it runs with. */
export async function layOut(folder: string, architecture: Architecture): Promise<void> {
  await copyFiles(folder);
  rmSync(join(folder, ".build", "types"), { recursive: true });
  const modules = await modulesFor(architecture);
  const node = `node-linux-${architecture}`;
  for (const name of ["bin/node", "LICENSE", "package.json"]) {
    cpSync(join(modules, node, name), join(folder, "node_modules", node, name));
  }
  for (const name of withDependencies(modules, Object.keys(description.dependencies))) {
    cpSync(join(modules, name), join(folder, "node_modules", name), {
      recursive: true,
      filter: (path) => !/\/rocksdb-native\/(binding\.cc|CMakeLists.txt|prebuilds\/.+)/.test(path),
    });
  }
  const binary = join(
    "rocksdb-native",
    "prebuilds",
    `linux-${architecture}`,
    "rocksdb-native.node",
  );
  cpSync(join(modules, binary), join(folder, "node_modules", binary));
  // Only a processor of the same kind can compile for it.
  if (architecture === process.arch) {
    for (const compiled of await compileAhead()) {
      cpSync(compiled, join(folder, ".build", basename(compiled)));
    }
  }
}

/** Installed packages with the binaries for a processor: those that are here, or others. */
async function modulesFor(architecture: Architecture): Promise<string> {
  if (process.platform === "linux" && process.arch === architecture) {
    return join(ROOT, "node_modules");
  }
  const folder = emptyFolder("modules", architecture);
  for (const name of ["package.json", "package-lock.json", ".npmrc"]) {
    cpSync(join(ROOT, name), join(folder, name));
  }
  const platform = ["--os=linux", `--cpu=${architecture}`, "--libc=glibc"];
  await runCommand("npm", ["ci", "--omit=dev", "--ignore-scripts", ...platform], { folder });
  return join(folder, "node_modules");
}

/** Packages with all that they need, as far as it is there: what is optional may be for others. */
function withDependencies(modules: string, names: readonly string[]): ReadonlySet<string> {
  const found = new Set<string>();
  const visit = (name: string): void => {
    const file = join(modules, name, "package.json");
    if (found.has(name) || !existsSync(file)) return;
    found.add(name);
    const { dependencies = {}, optionalDependencies = {} } = JSON.parse(readFileSync(file, "utf8"));
    for (const next of Object.keys({ ...dependencies, ...optionalDependencies })) visit(next);
  };
  for (const name of names) visit(name);
  return found;
}
