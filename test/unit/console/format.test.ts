import { expect, test } from "vitest";
import {
  escapeInvisible,
  formatBytes,
  formatCount,
  formatDuration,
  formatMoment,
  oneLine,
  shortenCallTarget,
  shortenIds,
  shortId,
  truncateMiddle,
} from "#console/model/format";

test.each([
  [0, "0 ms"],
  [0.4, "0.4 ms"],
  [35, "35 ms"],
  [999.4, "999 ms"],
  [999.6, "1 s"],
  [15_640, "15.6 s"],
  [59_999, "59.9 s"],
  [60_000, "1 m"],
  [482_000, "8 m 2 s"],
  [187_200_000, "2 d 4 h"],
])("%d ms are written as %s", (durationMs, text) => {
  expect(formatDuration(durationMs)).toBe(text);
});

test("sizes have one decimal at most", () => {
  expect([120, 4_200, 5_000_000].map(formatBytes)).toEqual(["120 B", "4.2 kB", "5 MB"]);
});

test("an id is shortened to both of its ends", () => {
  expect(shortId("inv_1g4AMgmZNMHr1C4qAJ8ixMIgO4QGSEevyf")).toBe("g4AM…evyf");
  expect(shortId("o-17")).toBe("o-17");
});

test("sentences have the ends of ids only", () => {
  const id = "sign_1-TJeQfNLGRFc8MOFJgXCjQOgYU1m5Bu_AAAAEQ";
  expect(shortenIds(`Waiting for awakeable ${id}. It goes on`)).toBe(
    "Waiting for awakeable sign_1-TJe…AAEQ. It goes on",
  );
});

test("what cannot be seen, or turns the direction of reading, is written out", () => {
  expect(escapeInvisible("a\u0000b\u001b[31m \u202Efdp.exe")).toBe(
    "a‹U+0000›b‹U+001B›[31m ‹U+202E›fdp.exe",
  );
  expect(escapeInvisible("two\n\tlines: é 漢 عربي 👩‍🚀")).toBe("two\n\tlines: é 漢 عربي 👩‍🚀");
  expect(oneLine("two\n  lines")).toBe("two lines");
});

test("no character is cut in half", () => {
  expect(oneLine("ab🛋️", 3)).toBe("ab");
  expect(truncateMiddle("ab🛋cd🛋ef", 7)).toBe("ab…ef");
});

test.each([
  [{ service: "Payments", key: null, handler: "refund" }, "Payments/refund"],
  [
    { service: "com.example.stock.InventoryService", key: "sofa", handler: "put" },
    "…InventoryService/sofa/put",
  ],
  [
    {
      service: "com.example.stock.InventoryService",
      key: `customer-${"0".repeat(90)}1`,
      handler: "put",
    },
    "…InventoryService/customer-0…000000001/put",
  ],
  [
    { service: "S".repeat(60), key: "k".repeat(60), handler: "h".repeat(60) },
    "SSSSSS…SSSSS/kkkkkk…kkkkk/hhhhhhhh…hhhhhhh",
  ],
])("a row shows some of each part of a target", (target, text) => {
  const { service, key, handler } = shortenCallTarget(target, 40);
  expect([service, ...(key === null ? [] : [key]), handler].join("/")).toBe(text);
});

test("counts and moments are written as Intl writes them", () => {
  for (const count of [0, 7, 999, 1_000, 1_204_118, 0.4, 1_234.5678, -12_345]) {
    expect(formatCount(count)).toBe(new Intl.NumberFormat("en").format(count));
  }
  const atMs = Date.parse("2026-12-07T03:04:05.060Z");
  expect(formatMoment(atMs, true, false)).toBe("7 Dec, 03:04:05");
  expect(formatMoment(atMs, false, true)).toBe("03:04:05.060");
  expect(formatMoment(Number.NaN, true, true)).toBe("");
});
