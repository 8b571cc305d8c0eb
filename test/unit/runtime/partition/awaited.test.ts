// Lists tell timers from calls by what the end of a journal says.
import { expect, test } from "vitest";
import {
  COMMAND_TYPES,
  encodeCompletion,
  type Future,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { AWAIT_KIND_BITS, findAwaitKindBits } from "#runtime/partition/sql-index-feed/awaited";

const RESULT_COMPLETION = 11 << 3;
const NOTHING = { completions: [], signals: [], namedSignals: [], nested: [] };

const entry = (type: number, body: Uint8Array) => ({ type, body, appendedAtMs: 0 });
const command = (type: number, id: number) => entry(type, Uint8Array.of(RESULT_COMPLETION, id));
const done = (id: number) => {
  const type = NOTIFICATION_TYPES.sleep;
  return entry(type, encodeCompletion(type, id, { kind: "void" }));
};
const all = (...completions: number[]): Future => ({
  ...NOTHING,
  combinator: "all-completed",
  completions,
});

const slept = command(COMMAND_TYPES.sleep, 1);
const called = command(COMMAND_TYPES.call, 2);
const promised = command(COMMAND_TYPES.getPromise, 3);

test.each([
  ["a timer", all(1), [slept, called], AWAIT_KIND_BITS.timer],
  ["all of several", all(1, 2, 3), [slept, called, promised], 2 + 4 + 8],
  ["what has not come", all(1, 2), [slept, called, done(1)], AWAIT_KIND_BITS.call],
  ["a step whose journal is not there", all(1), [], 0],
])("%s", (_name, future, entries, kinds) => {
  expect(findAwaitKindBits(future, entries)).toBe(AWAIT_KIND_BITS.step | kinds);
});

test("signals, in whatever they are combined, but not the one that cancels", () => {
  const nested = [{ ...all(), signals: [1, 17] }];
  expect(findAwaitKindBits({ ...all(), signals: [1] }, [])).toBe(0);
  expect(findAwaitKindBits({ ...all(), nested }, [])).toBe(AWAIT_KIND_BITS.awakeable);
  expect(findAwaitKindBits({ ...all(), namedSignals: ["wake"] }, [])).toBe(
    AWAIT_KIND_BITS.namedSignal,
  );
});

test("is found once for a journal whose end is far away", () => {
  const later = Array.from({ length: 200 }, () => command(COMMAND_TYPES.run, 9));
  const future = all(2);
  expect(findAwaitKindBits(future, [called, ...later])).toBe(
    AWAIT_KIND_BITS.step | AWAIT_KIND_BITS.call,
  );
  expect(findAwaitKindBits(future, [])).toBe(AWAIT_KIND_BITS.step | AWAIT_KIND_BITS.call);
});
