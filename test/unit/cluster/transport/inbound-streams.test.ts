// Method: node 2 has opened a stream for a snapshot, and has sent its header. Time is virtual.
import { expect, test, vi } from "vitest";
import { sleep } from "#async/sleep";
import { createMessage } from "#raft";
import type { IncomingSnapshot } from "#transport";
import type { IncomingStreamEvents } from "../../../../cluster/transport/grpc.ts";
import { createHello } from "../../../../cluster/transport/hello.ts";
import type { InboundPeerStream } from "../../../../cluster/transport/inbound-peer-stream.ts";
import { InboundStreams } from "../../../../cluster/transport/inbound-streams.ts";
import {
  decodeSnapshotFrame,
  encodeSnapshotFrame,
} from "../../../../cluster/transport/snapshot-codec.ts";
import { stub } from "../../stub.ts";
import { countLeftTimers } from "../fakes.ts";
import { fakeLink, identityOf } from "./fake-link.ts";

/** The handler waits for `busyMs` before it reads. */
async function start(busyMs = 0) {
  const { world, environment } = fakeLink();
  const seen: string[] = [];
  const note = (what: string) => seen.push(`${what} at ${world.nowMs}`);
  const write = (bytes: Uint8Array) =>
    decodeSnapshotFrame(bytes).kind === "failed" && note("failed");
  const served = { bytesRead: 0, write, destroy: () => note("destroyed") };
  const accept = vi.fn((_: unknown, _events: IncomingStreamEvents) => served);
  const peer = { addInbound: vi.fn(), removeInbound: () => note("removed") };
  const handler = async ({ chunks }: IncomingSnapshot) => {
    await sleep(world, busyMs);
    for await (const _ of chunks);
  };
  const streams = new InboundStreams(
    stub({ environment, admit: () => peer, snapshotHandler: () => handler }),
  );
  streams.take("snapshot", stub({ hello: createHello(identityOf(2), 1), accept }));
  const events = accept.mock.lastCall?.[1] as IncomingStreamEvents;
  events.onMessage(
    encodeSnapshotFrame({ kind: "header", group: 1, message: createMessage("snapshot", 1) }),
  );
  await world.runFor(0);
  const inbound: Required<InboundPeerStream> = peer.addInbound.mock.lastCall?.[0];
  return { world, seen, served, events, inbound };
}

test.each([
  { ms: 30_000 },
  { ms: 60_000, bytesRead: 1 },
  { ms: 10_000, isSuspected: true },
  { ms: 40_000, isSuspected: true, bytesRead: 1 },
  { ms: 80_000, isSuspected: true, busyMs: 50_000 },
])("a transfer fails when its sender stands still, and is closed 30 s later: %j", async (row) => {
  const { world, seen, served, inbound } = await start(row.busyMs);

  if (row.isSuspected) inbound.suspect();
  served.bytesRead = row.bytesRead ?? 0;
  await world.runFor(200_000);

  const closedMs = row.ms + 30_000;
  expect(seen).toEqual([
    `failed at ${row.ms}`,
    `destroyed at ${closedMs}`,
    `removed at ${closedMs}`,
  ]);
});

test.each([0, 30_000])("a stream that its sender ends after %i ms leaves no timer", async (ms) => {
  const { world, seen, events } = await start();
  await world.runFor(ms);

  events.onEnd();

  expect(await countLeftTimers(world)).toBe(0);
  expect(seen.sort()).toEqual([`failed at ${ms}`, `removed at ${ms}`]);
});
