// Runs with each start, and finds something to do in the first one after an installation: half of
// what package managers install is for other platforms, or for those who compile against Node. No
// script of this package does it, since package managers ask their users first, or refuse. Whatever
// fails here, such as for lack of rights, the package works.
const { existsSync, readdirSync, rmSync } = process.getBuiltinModule("node:fs");
const { basename, dirname, join } = process.getBuiltinModule("node:path");
const { fileURLToPath } = process.getBuiltinModule("node:url");

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
const platform = `${process.platform}-${process.arch}`;

/** Names in a folder; none if there is no such folder. */
function list(folder) {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function nodesIn(modules) {
  return list(modules).filter((name) => /^node-(linux|darwin|bin-darwin)-(x64|arm64)$/.test(name));
}

function remove(folder, names) {
  for (const name of names) rmSync(join(folder, name), { recursive: true, force: true });
}

// A checkout keeps everything: packages for other platforms are made there.
if (basename(dirname(root)) === "node_modules") {
  const own = join(root, "node_modules");
  for (const modules of [dirname(root), own]) {
    // Headers, which nothing runs.
    for (const name of nodesIn(modules)) remove(join(modules, name), ["include", "share"]);
  }
  // A project may be mounted in a container, or copied to another machine, and its other packages may
  // use the same binaries. Only a global installation is for this machine, and has its own.
  if (!existsSync(join(root, "..", "..", "package.json"))) {
    const binaries = join(own, "rocksdb-native", "prebuilds");
    const found = list(binaries);
    const others = found.filter((name) => name !== platform);
    if (others.length < found.length) remove(binaries, others);
    for (const name of nodesIn(own)) {
      if (!name.endsWith(`-${platform}`)) remove(join(own, name), ["bin"]);
    }
  }
}
