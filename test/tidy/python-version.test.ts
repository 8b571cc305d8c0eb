import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "smol-toml";
import { expect, test } from "vitest";
import { VERSION } from "#platform/version";
import { ROOT } from "./source-files.ts";

test("the library for Python has the version of Stet", () => {
  const text = readFileSync(join(ROOT, "src", "libraries", "python", "pyproject.toml"), "utf8");

  expect(parse(text)).toMatchObject({ project: { version: VERSION } });
});
