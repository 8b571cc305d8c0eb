// The records that the gates of a node remember have one bound, and stay apart by sender.
import { expect, test } from "vitest";
import { invocationIdFromBytes } from "#core/model/index";
import { RecentRecords } from "#runtime/submit/recent-records";

const id = invocationIdFromBytes(new Uint8Array(24));
const clock = { nowMs: () => 0, monotonicMs: () => 0 };

test("the senders of a node share one bound, and the oldest records go first", () => {
  const node = {};
  const elsewhere = new RecentRecords({}, clock);
  elsewhere.set("0", { id, offset: 7, chainMs: 0 });
  const senders = Array.from({ length: 6 }, () => new RecentRecords(node, clock));
  const keys = Array.from({ length: 10_000 }, (_, group) => `${group}`);
  for (const [offset, sender] of senders.entries()) {
    for (const key of keys) sender.set(key, { id, offset, chainMs: 0 });
  }
  const counts = senders.map(
    (sender, offset) => keys.filter((key) => sender.get(key)?.offset === offset).length,
  );
  expect(counts).toEqual([0, 10_000, 10_000, 10_000, 10_000, 10_000]);
  expect(elsewhere.get("0")?.offset).toBe(7);
});
