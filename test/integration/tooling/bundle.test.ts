// A checkout has every package in node_modules, so no other test misses one that the build omits.
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../../package.json" with { type: "json" };

const BUILD = join(import.meta.dirname, "..", "..", "..", ".build");
const REQUIRE = /(?<![.#\w])require\d*\("((?:@[^/"]+\/)?[^/".]+)/g;
/** Their callers work without them. */
const OPTIONAL = ["@node-rs/crc32", "pg-native", "supports-color"];
/** Only Kafka's high-level clients and its schema registry load these, and Stet uses neither. */
const UNREACHED = ["ajv", "protobufjs"];

test("the build requires only packages that an installation has", () => {
  const required = readdirSync(BUILD)
    .filter((name) => name.endsWith(".mjs"))
    .flatMap((name) => [...readFileSync(join(BUILD, name), "utf8").matchAll(REQUIRE)])
    .map(([, name]) => String(name));
  const known = [...Object.keys(manifest.dependencies), ...OPTIONAL, ...UNREACHED];

  expect(required).toContain("@duckdb/node-bindings");
  expect(new Set(required.filter((name) => !isBuiltin(name) && !known.includes(name)))).toEqual(
    new Set(),
  );
});
