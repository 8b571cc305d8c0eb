import { expect, test } from "vitest";
import { FlowWatch } from "../../../../cluster/transport/flow-watch.ts";
import { DEFAULT_TRANSPORT_SETTINGS } from "../../../../cluster/transport/link-environment.ts";
import { ORIGIN_MS } from "../fakes.ts";

/** Returns a watch whose last ping counts as of `ORIGIN_MS`, after 500 bytes. */
function start(): FlowWatch {
  const watch = new FlowWatch(DEFAULT_TRANSPORT_SETTINGS);
  watch.advance(500, 500);
  watch.restart(ORIGIN_MS - 70);
  watch.discountPause(70);
  return watch;
}

test.each([
  [500, 500, false],
  [501, 500, true],
  [500, 501, true],
  [0, 0, false],
])("counts that go from 500 to %i and %i show a flow: %s", (read, returned, flows) => {
  expect(start().advance(read, returned)).toBe(flows);
});

test.each([
  [600, 600, 0, false],
  [601, 601, 0, true],
  [1_200, 0, 1, false],
  [1_201, 0, 1, true],
  [1_201, 0, 0, false],
  [2_000, 0, 261_999, true],
  [2_000, 0, 262_000, false],
])("%i ms after a ping, %i ms of silence and %i bytes are a gap: %s", (ms, silentMs, bytes, is) => {
  const watch = start();

  watch.advance(500 + bytes, 500);

  expect(watch.hasGap(ORIGIN_MS + ms, ORIGIN_MS + ms - silentMs)).toBe(is);
});

test.each([
  [0, 4_800],
  [1, 9_600],
  [3, 38_400],
  [4, 38_400],
])("after %i resets, a link is clogged beyond %i ms without an echo", (resets, ms) => {
  const watch = start();

  for (let i = 0; i < resets; i++) watch.noteReset(ORIGIN_MS);
  watch.notePing(ORIGIN_MS + 100);

  expect([ms, ms + 1].map((each) => watch.isClogged(ORIGIN_MS + each))).toEqual([false, true]);
});

test("a reset is forgotten after five minutes", () => {
  const watch = start();

  watch.noteReset(ORIGIN_MS - 295_000);

  expect([5_000, 5_001].map((ms) => watch.isClogged(ORIGIN_MS + ms))).toEqual([false, true]);
});
