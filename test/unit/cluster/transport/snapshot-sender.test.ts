import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { createMessage } from "#raft";
import { SnapshotStreamSender } from "../../../../cluster/transport/snapshot-sender.ts";
import { countLeftTimers } from "../fakes.ts";
import { ADDRESS, fakeLink } from "./fake-link.ts";

function start() {
  const link = fakeLink();
  const target = { address: ADDRESS, nodeId: 2, group: 1, message: createMessage("snapshot", 2) };
  const sender = new SnapshotStreamSender(link.environment, target);
  return { ...link, sender, outcome: sender.run(Readable.from([])).catch(String) };
}

test("the dial of a snapshot gets the longest deadline", async () => {
  const { world, outcome } = start();

  expect(await world.settle(outcome)).toContain("no TCP connection within 4000 ms");
});

test("a snapshot to a silent node ends when it stands still for 10 s", async () => {
  const { world, sender, outcome, dialAfter } = start();
  (await dialAfter(0)).greet();

  sender.suspect();

  expect(await world.settle(outcome)).toContain("No progress of a snapshot for 10000 ms");
});

test("a snapshot that is aborted during its dial leaves no timer", async () => {
  const { world, sender, outcome } = start();

  sender.abort(new Error("down"));

  expect([await outcome, await countLeftTimers(world)]).toEqual(["Error: down", 0]);
});
