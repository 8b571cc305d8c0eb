// Lists tell timers from calls by what the end of a journal says.
import { expect, test } from "vitest";
import {
  COMMAND_TYPES,
  encodeCompletion,
  type Future,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { AWAITED, findAwaited } from "#runtime/partition/sql-index-feed/awaited";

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
  ["a timer", all(1), [slept, called], AWAITED.timer],
  ["all of several", all(1, 2, 3), [slept, called, promised], 2 + 4 + 8],
  ["what has not come", all(1, 2), [slept, called, done(1)], AWAITED.call],
  ["a step whose journal is not there", all(1), [], 0],
])("%s", (_name, future, entries, kinds) => {
  expect(findAwaited(future, entries)).toBe(AWAITED.step | kinds);
});

test("signals, in whatever they are combined, but not the one that cancels", () => {
  const nested = [{ ...all(), signals: [1, 17] }];
  expect(findAwaited({ ...all(), signals: [1] }, [])).toBe(0);
  expect(findAwaited({ ...all(), nested }, [])).toBe(AWAITED.awakeable);
  expect(findAwaited({ ...all(), namedSignals: ["wake"] }, [])).toBe(AWAITED.namedSignal);
});

test("is found once for a journal whose end is far away", () => {
  const later = Array.from({ length: 200 }, () => command(COMMAND_TYPES.run, 9));
  const future = all(2);
  expect(findAwaited(future, [called, ...later])).toBe(AWAITED.step | AWAITED.call);
  expect(findAwaited(future, [])).toBe(AWAITED.step | AWAITED.call);
});
