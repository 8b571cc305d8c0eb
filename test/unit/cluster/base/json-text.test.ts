import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  parseJsonKeepingText,
  printJson,
  readJsonText,
  reformatJson,
  splitJsonObject,
} from "#base/json-text";

/** What doubles, and objects of JavaScript, cannot hold. */
const EXACT =
  '{"id":3544790567247868102,"price":1.10,"far":1e400,"near":0.10000000000000000001,' +
  '"zero":-0,"twice":1,"twice":2,"10":[],"9":{},"__proto__":{"\\"}\\\\":"]\\u00e9"}}';

test("texts within a value are printed as they were written", () => {
  const spaced = ` ${reformatJson(EXACT, 2)}\n`;

  expect(printJson({ a: [readJsonText(EXACT), undefined], b: undefined, c: new Date(0) })).toBe(
    `{"a":[${EXACT},null],"c":"1970-01-01T00:00:00.000Z"}`,
  );
  expect(printJson(readJsonText(spaced))).toBe(spaced.trim());
  expect(() => readJsonText(EXACT.slice(1))).toThrow(SyntaxError);
  expect(() => JSON.stringify(readJsonText(EXACT))).toThrow("printJson");
});

test("parts of a value stay as they were written", () => {
  const list = `{"all": [ {"json":${EXACT} , "times":1}, {"times":2}, 3 ], "json":"x"}`;

  const parsed = parseJsonKeepingText(list, ["all", "*", "json"]);

  expect(parsed).toEqual({
    all: [{ json: readJsonText(EXACT), times: 1 }, { times: 2 }, 3],
    json: "x",
  });
  expect(splitJsonObject(EXACT).map(([name]) => name)).toEqual([
    ...["id", "price", "far", "near", "zero", "twice", "twice", "10", "9", "__proto__"],
  ]);
});

test("everything is laid out as JavaScript does it, and back", async () => {
  const check = (value: unknown): void => {
    const [short, long] = [JSON.stringify(value), JSON.stringify(value, undefined, 2)];
    expect([reformatJson(long), reformatJson(short, 2), printJson(value)]).toEqual([
      short,
      long,
      short,
    ]);
  };
  await fc.assert(fc.property(fc.jsonValue({ maxDepth: 4 }), check));
});
