// Reads every import of `cluster/` and `src/` and checks it against the table in layer-table.ts.
import { describe, expect, test } from "vitest";
import packageDescription from "../../package.json" with { type: "json" };
import { FOLDERS, folderOf, mayImport, NATIVE_OWNERS } from "./layer-table.ts";
import type { Import, SourceFile } from "./source-files.ts";
import { importsOf, readSources } from "./source-files.ts";

const files = readSources("cluster", "src");
const filesByFolder = Map.groupBy(files, ({ path }) => folderOf(path));

/** Targets of the aliases. A part of `cluster/` without one is internal to it. */
const ALIASED = Object.values(packageDescription.imports);

describe("imports", () => {
  test("every file belongs to a row of the table", () => {
    const strays = files.filter(({ path }) => folderOf(path) === undefined);

    expect(strays.map(({ path }) => path)).toEqual([]);
  });

  test.each(FOLDERS)("%s imports only what the table allows", (folder) => {
    const own = filesByFolder.get(folder) ?? [];

    const broken = own.flatMap((file) =>
      importsOf(file).map((imported) => findBrokenRule(file, imported)),
    );

    expect(own).not.toEqual([]);
    expect(broken.filter((rule) => rule !== undefined)).toEqual([]);
  });

  test("a node starts without protobufjs, which takes time and memory to load", () => {
    const loaded = new Set(["src/serve.ts", "src/node/index.ts", "src/api/admin/index.ts"]);
    for (const path of loaded) {
      const file = files.find((each) => each.path === path);
      const code = file?.text.replaceAll(/\bimport type\b[^;]*;|\bimport\(/g, "") ?? "";
      for (const { specifier, target } of file ? importsOf({ ...file, text: code, code }) : []) {
        loaded.add(target ?? specifier);
      }
    }

    expect(loaded).toContain("src/core/messages/message.ts");
    expect([...loaded].filter((path) => path.startsWith("protobufjs"))).toEqual([]);
  });

  test.each([
    ["cluster/raft/a.ts", "#core/model/index", "may not import"],
    ["src/core/model/a.ts", "#platform/config/index", "may not import"],
    ["src/runtime/schema/a.ts", "#runtime/calls/flow-control", "may not import"],
    ["src/api/admin/a.ts", "#runtime/invoker/index", "may not import"],
    ["src/console/a.ts", "#platform/version", "may not import"],
    ["src/api/admin/a.ts", "../../core/errors/index.ts", "through its alias"],
    ["src/api/admin/a.ts", "#api/admin/route", "by a relative path"],
  ])("%s may not import %s", (path, specifier, rule) => {
    const text = `import "${specifier}";`;
    const file = { path, text, code: text };

    expect(importsOf(file).map((each) => findBrokenRule(file, each))).toEqual([
      expect.stringContaining(rule),
    ]);
  });
});

function findBrokenRule(file: SourceFile, imported: Import): string | undefined {
  const { specifier, target } = imported;
  const where = `${file.path} imports "${specifier}"`;
  const nativeOwner = NATIVE_OWNERS.get(specifier);
  if (nativeOwner !== undefined && nativeOwner !== file.path) {
    return `${where}: only ${nativeOwner} loads it`;
  }
  if (target === undefined || target.endsWith("package.json")) return undefined;
  // Both libraries read this table.
  if (target === "src/libraries/python/stet/providers.json") return undefined;
  if (target.startsWith("proto/gen/")) {
    const isEdge = file.path.endsWith("-codec.ts") || file.path.includes("/grpc/");
    return isEdge ? undefined : `${where}: generated code stops at …-codec.ts files and grpc/`;
  }

  const [from, to] = [folderOf(file.path), folderOf(target)];
  if (from === undefined || to === undefined) return `${where}: outside of the table`;
  const isRelative = specifier.startsWith(".");
  if (from === to) return isRelative ? undefined : `${where}: import it by a relative path`;
  if (!mayImport(from, to)) return `${where}: ${from} may not import ${to}`;
  const hasAlias = to.startsWith("src") || ALIASED.some((path) => path.startsWith(`./${to}`));
  const needsAlias = hasAlias && from !== "cluster" && !to.startsWith(`${from}/`);
  return isRelative && needsAlias ? `${where}: import ${to} through its alias` : undefined;
}

test("commands load the settings of nodes only when they run: these slow down every start", () => {
  const eager = /^(?:import (?!type)[^;]*?) from "(?:#platform\/config\/index|zod)";$/m;
  const commands = files.filter(({ path }) => path.startsWith("src/cli/"));

  expect(commands.filter(({ text }) => eager.test(text)).map(({ path }) => path)).toEqual([]);
});
