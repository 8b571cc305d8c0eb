import { expect, test } from "vitest";
import {
  normalizeFilter,
  parseFilterWords,
  restoreRelativeTimes,
  withStateFilter,
} from "#console/model/list-words";
import { parsePayloadNameValues } from "#console/model/payload-pairs";

const NOW_MS = Date.parse("2026-12-26T03:00:00Z");

test.each([
  ["failing 4711", "failing contains:4711"],
  ['-sofa "call bank" a,b text:x', '-contains:sofa contains:"call bank" contains:a,b text:x'],
  ["since:1h -until:90s", "since:2026-12-26T02:00:00Z -until:2026-12-26T02:58:30Z"],
  ["since:2026-12-24 took:>5s failed failed", "since:2026-12-24 took:>5s failed"],
  ['since:soon step:"open', 'since:soon step:"open'],
])("%s is %s in a link, now and later", (typed, settled) => {
  expect(normalizeFilter(typed, NOW_MS)).toBe(settled);
  expect(normalizeFilter(settled, NOW_MS + 60_000)).toBe(settled);
});

test("a view is saved with its times as they were typed", () => {
  expect(restoreRelativeTimes(normalizeFilter("failed since:2h", NOW_MS))).toBe("failed since:2h");
});

test("a part of the bar replaces all words for states", () => {
  expect(withStateFilter(parseFilterWords("-failed key:a unfinished"), "paused")).toBe(
    "paused key:a",
  );
});

test.each([
  ['{"order":{"id":7},"sum":1.50,"it', "order id=7 sum=1.50 =it"],
  ['…"item":"a\\"b","lines":[]', 'item=a"b lines=[]'],
  ['"o-17"', "=o-17"],
  ["plain, text", "=plain, text"],
])("a row shows %s as %s", (text, shown) => {
  expect(
    parsePayloadNameValues(text)
      .map(({ name, value }) => `${name}=${value}`)
      .join(" "),
  ).toBe(shown);
});
