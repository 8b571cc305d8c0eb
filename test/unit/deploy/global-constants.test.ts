import { createContext, runInContext } from "node:vm";
import { build, type Plugin } from "esbuild";
import { expect, test } from "vitest";
// @ts-expect-error The build runs before anything is compiled, so it has no types.
import { makeConstantsGlobal } from "../../../deploy/packages/global-constants.js";

const MODULES: Readonly<Record<string, string>> = {
  main: 'result = import("src/late").then(({ describe }) => describe());',
  "src/late": `import { borrowed } from "package";
    const TABLE = [1, 2], Event = [3], window = [4];
    class Counter { count = TABLE.length; }
    export const describe = () => [new Counter().count, Event, window, borrowed].join();`,
  package: "export const borrowed = [5];",
};

/** Gives esbuild the modules above, under the names that it would print for files. */
const IN_MEMORY: Plugin = {
  name: "memory",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /./ }, ({ path }) => ({ path: `/project/${path}` }));
    onLoad({ filter: /./ }, ({ path }) => {
      return { contents: MODULES[path.slice("/project/".length)] ?? expect.fail(path) };
    });
  },
};

async function bundle(): Promise<string> {
  const { outputFiles } = await build({
    ...{ entryPoints: ["main"], absWorkingDir: "/project", plugins: [IN_MEMORY], write: false },
    ...{ bundle: true, format: "cjs", minifySyntax: true, minifyWhitespace: true },
    ...{ banner: { js: "(function(){" }, footer: { js: "})()" }, sourcemap: "inline" },
  });
  return outputFiles?.[0]?.text ?? "";
}

test("our constants become global, except those whose names mean something to others", async () => {
  const before = await bundle();
  const context = createContext({ result: undefined });

  const after: string = makeConstantsGlobal(before);
  runInContext(after, context);

  expect(await context["result"]).toBe("2,3,4,5");
  expect(Object.keys(context).sort()).toEqual(["Counter", "TABLE", "describe", "result"]);
  expect(after.indexOf("new Counter")).toBe(before.indexOf("new Counter"));
});

test("a script of another form fails the build, instead of becoming slower unnoticed", () => {
  expect(() => makeConstantsGlobal("const a = 1;\n//# sourceMappingURL=a")).toThrow("new form");
});
