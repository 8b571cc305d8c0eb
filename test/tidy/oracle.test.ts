// `fixtures/oracle.ts` hands out the original's programs only inside an isolated network.
import { expect, test } from "vitest";
import { readSources } from "./source-files.ts";

const LOCATION =
  /conformance\/node_modules\/|\.bin\/restate\b|\["ORACLE_MODULES"\]|(?<!x-)restate-server/;

test("one file knows where the programs of the original are", () => {
  const files = readSources("test", "deploy").filter(({ text }) => LOCATION.test(text));

  expect(files.map(({ path }) => path).sort()).toEqual([
    "test/fixtures/oracle.ts",
    // It writes a stand-in.
    "test/integration/tooling/oracle-isolation.test.ts",
    "test/tidy/oracle.test.ts",
  ]);
});
