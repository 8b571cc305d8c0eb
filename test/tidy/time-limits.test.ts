// Time limits in tests only end hangs. One that is shorter than the default of `vitest.config.ts`
// makes a test fail on a busy machine.
import { expect, test } from "vitest";
import { PATIENCE_MS } from "#fixtures/eventually";
import { readSources, type SourceFile } from "./source-files.ts";

const TEST_MS_MIN = 120_000;
const TESTS = /(?<![.\w])(?:test|it|describe|(?:before|after)(?:All|Each))(?:\.\w+)*\(/g;
const WAITS = /\bvi\s*\.wait(?:For|Until)\(/g;
/** The limit of `vi.waitFor` if a test gives none. */
const WAIT_DEFAULT_MS = 1_000;

test("no test or wait has a shorter time limit than the default", () => {
  const files = readSources("test/unit", "test/simulation", "test/integration");

  expect(files.flatMap(findShortLimits)).toEqual([]);
});

test.for([
  ["test(name, () => {}, 60_000);", 1],
  ["const SOON = 60_000; test.each([1, 2])(name, () => {}, SOON,\n);", 1],
  ["test(name, { timeout: 60_000 }, () => {});", 1],
  ["beforeAll(() => {}, 5_000);", 1],
  ["expect.poll(read, { timeout: 30_000 });", 1],
  ["vi.waitFor(() => read(1, 2));", 1],
  ["test(name, () => { setTimeout(end, 5); vi.waitFor(read, 50_000); }, 120_000);", 0],
] as const)("%j has %i short limits", ([code, count]) => {
  expect(findShortLimits({ path: "a.ts", text: code, code })).toHaveLength(count);
});

function findShortLimits({ path, code }: SourceFile): string[] {
  const found: string[] = [];
  const check = (index: number, limit: string | undefined, minMs: number): void => {
    const ms = millisecondsOf(limit ?? "", code);
    if (ms < minMs) found.push(`${path}:${code.slice(0, index).split("\n").length}: ${ms} ms`);
  };
  for (const { 0: start, index } of code.matchAll(TESTS)) {
    for (const each of argumentsAt(code, index + start.length).slice(1)) {
      check(index, /^\{\s*timeout: (\w+)/.exec(each)?.[1] ?? each, TEST_MS_MIN);
    }
  }
  for (const { 0: start, index } of code.matchAll(WAITS)) {
    check(index, argumentsAt(code, index + start.length)[1] ?? `${WAIT_DEFAULT_MS}`, PATIENCE_MS);
  }
  for (const { 1: limit, index } of code.matchAll(/\btimeout: (\w+)/g)) {
    check(index, limit, PATIENCE_MS);
  }
  return found;
}

/** Reads a number, or a constant of the same file that is one. Returns NaN for anything else. */
function millisecondsOf(text: string, code: string): number {
  if (!/^\w+$/.test(text)) return Number.NaN;
  const value = new RegExp(`const ${text} = (\\w+);`).exec(code)?.[1] ?? text;
  return Number(value.replaceAll("_", ""));
}

/** Splits the arguments that begin at `start`, or for `test.each(…)(…)` the second call's. */
function argumentsAt(code: string, start: number): string[] {
  const found: string[] = [];
  let [depth, from] = [0, start];
  for (let at = start; at < code.length; at++) {
    const character = code.charAt(at);
    if (depth === 0 && (character === "," || character === ")")) {
      found.push(code.slice(from, at).trim());
      from = at + 1;
      if (character === ")") {
        return code[from] === "(" ? argumentsAt(code, from + 1) : found.filter(Boolean);
      }
    } else if ("([{".includes(character)) depth++;
    else if (")]}".includes(character)) depth--;
  }
  return [];
}
