import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";
import { QUERY_PROCESS_FLAGS } from "#api/introspection/process/query-process";

const FOLDER = join(import.meta.dirname, "..", "..", "..", "src");

/** Prints the tag that V8 compares before it takes compiled code, with each call of `tell`. */
function tagsOf(code: string, flags: readonly string[] = []): string[] {
  const program = `
    import { cachedDataVersionTag } from "node:v8";
    import { hastenLateCollection, tuneBufferCollection, tuneV8, withDefaultV8Flags }
      from ${JSON.stringify(join(FOLDER, "platform/v8-flags.ts"))};
    const tell = () => console.log(String(cachedDataVersionTag()));
    ${code}`;
  const words = [...flags, "--input-type=module", "--eval", program];
  return execFileSync(process.execPath, words, { encoding: "utf8" }).trim().split("\n");
}

test("a node sets its flags, and keeps compiled code that a plain start takes", () => {
  const tuned = [
    "--max-inlined-bytecode-size=920",
    "--max-inlined-bytecode-size-cumulative=1840",
    "--heap-growing-percent=100",
    "--no-parallel-scavenge",
    "--no-allocation-site-pretenuring",
    "--compaction-max-evacuated-bytes-mb-for-reduce-memory=1",
  ];
  const [more] = tagsOf("tell()", tuned);

  const [usual, ...later] = tagsOf("tell(); tuneV8(); tell(); withDefaultV8Flags(tell); tell()");

  expect(more).not.toBe(usual);
  expect(later).toEqual([more, usual, more]);
});

test("buffers may double between collections only while they take little of the memory", () => {
  const [usual, strict, lenient, ...later] = tagsOf(`
    tell(); tuneV8(); tell(); tuneBufferCollection(1 / 16); tell();
    withDefaultV8Flags(tell); tell();
    globalThis.held = new Uint8Array(40e6); tuneBufferCollection(1 / 16); tell()`);

  expect(lenient).not.toBe(strict);
  expect(later).toEqual([usual, lenient, strict]);
});

test("a late collection comes early, and the one after it as usual", () => {
  const program = `
    tuneV8(); tell(); hastenLateCollection(); tell();
    const usual = cachedDataVersionTag();
    hastenLateCollection(); tell(); gc();
    for (let turn = 0; turn < 1000 && cachedDataVersionTag() !== usual; turn++)
      await new Promise((resolve) => setTimeout(resolve, 1));
    hastenLateCollection(); tell()`;

  const [usual, first, late, afterCollection] = tagsOf(program, ["--expose-gc"]);

  expect(late).not.toBe(usual);
  expect([first, afterCollection]).toEqual([usual, usual]);
});

test("the flags of the launcher leave Node the compiled code of its own modules", () => {
  const launcher = readFileSync(join(FOLDER, "cli/launcher.js"), "utf8");
  const flags = launcher.match(/--[\w-]+=\d+/g) ?? [];

  expect(flags).not.toEqual([]);
  expect(tagsOf("tell()", flags)).toEqual(tagsOf("tell()"));
});

test("the flags of the query process do so too", () => {
  expect(tagsOf("tell()", QUERY_PROCESS_FLAGS)).toEqual(tagsOf("tell()"));
});
