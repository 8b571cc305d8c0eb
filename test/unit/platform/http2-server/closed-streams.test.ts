import { expect, test } from "vitest";
import { ClosedStreams } from "#platform/http2-server/closed-streams";

test("how the latest streams ended is known, and which were skipped", () => {
  const closed = new ClosedStreams();
  closed.add(1, "ended");
  closed.add(5, "reset");
  closed.add(2 ** 31 - 1, "cancelled");

  const found = [1, 3, 5, 2 ** 31 - 1].map((id) => closed.find(id));
  expect(found).toEqual(["ended", "unused", "reset", "cancelled"]);
});

test("one that was open for long hides none that came later", () => {
  const closed = new ClosedStreams();
  closed.add(513, "reset");
  closed.add(1, "ended");

  expect([513, 1].map((id) => closed.find(id))).toEqual(["reset", "forgotten"]);
});

test("old ones are forgotten, and not taken for skipped", () => {
  const closed = new ClosedStreams();
  for (let id = 1; id < 2_001; id += 2) closed.add(id, "reset");

  expect(closed.find(1)).toBe("forgotten");
  expect(closed.find(1_999)).toBe("reset");
});
