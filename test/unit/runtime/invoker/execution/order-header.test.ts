import { describe, expect, test } from "vitest";
import { COMMAND_TYPES, encodeInput, type Header, NOTIFICATION_TYPES } from "#core/model/index";
import {
  chooseOrder,
  encodeWithOrderHeader,
  longWithOrderHeader,
} from "#runtime/invoker/execution/order-header";
import type { AttemptInput } from "#runtime/invoker/index";
import { stub } from "../../../stub.ts";
import { entryOf, message } from "../fake-node.ts";
import type { Some } from "../parts.ts";

const inputOf = (headers: Header[], payload = Buffer.from("{}")) =>
  entryOf(COMMAND_TYPES.input, encodeInput(headers, payload), 0);
const [INPUT, STEP] = [inputOf([]), entryOf(COMMAND_TYPES.run, Uint8Array.of(1), 0)];
const OURS: Header = ["stet-library-order", "2"];
const FORGED: Header = ["Stet-Library-Order", "9"];
const SIMILAR: Header = ["stet-library-other", "9"];

test.each<[string, Some<AttemptInput>, string | undefined, isAllowed?: boolean]>([
  ["only a signal", { entries: [INPUT, { type: NOTIFICATION_TYPES.signal }] }, "2"],
  ["a step", { entries: [INPUT, STEP] }, undefined],
  ["a stored order", { entries: [INPUT], pinnedOrder: "1" }, "1"],
  ["only a long input", { long: { commandCount: 1 } }, "2"],
  ["a long input and a step", { long: { commandCount: 2 } }, undefined],
  ["an old format", { entries: [INPUT] }, undefined, false],
])(
  "the declared order counts only before the first step: a journal with %s",
  (_, input, order, isAllowed = true) => {
    expect(
      chooseOrder(
        stub(input),
        stub({ libraryOrder: "2" }),
        stub({ allowsLibraryOrder: () => isAllowed }),
      ),
    ).toBe(order);
  },
);

describe.each<[string, Header[], string | undefined, Header[]]>([
  ["nothing without an order", [SIMILAR], undefined, [SIMILAR]],
  ["the order", [SIMILAR], "2", [OURS, SIMILAR]],
  [
    "the order in place of the caller's",
    [["a", "b"], SIMILAR, FORGED],
    "2",
    [OURS, ["a", "b"], SIMILAR],
  ],
  ["no order of the caller", [FORGED], undefined, []],
  ["none in a header of 128 bytes", [[FORGED[0], "9".repeat(106)]], undefined, []],
])("a handler is told %s", (_, given, order, sent) => {
  test("in a short journal", () => {
    const buffers = encodeWithOrderHeader([inputOf(given), STEP], order, [Uint8Array.of(7)]);

    const frames = [inputOf(sent), STEP].map(({ type, body }) => message(type, body));
    expect(Buffer.concat(buffers)).toEqual(Buffer.concat([Uint8Array.of(7), ...frames]));
  });

  test("in a long journal", async () => {
    async function* pieces() {
      yield* [[], [inputOf(given), STEP], [], [STEP]];
    }
    const read = [];

    for await (const piece of longWithOrderHeader(stub({ pieces }), order).pieces())
      read.push(piece);

    expect(read).toEqual([[], [inputOf(sent), STEP], [], [STEP]]);
    expect(encodeWithOrderHeader([], order, [])).toEqual([]);
  });
});

test.each(["2", undefined])("with the order %s, a large input is not copied", (order) => {
  const input = inputOf([SIMILAR, ["stet-library-orders", ""]], Buffer.alloc(100_000));

  expect(encodeWithOrderHeader([input], order, []).includes(input.body)).toBe(true);
});
