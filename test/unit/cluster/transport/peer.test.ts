// Method: node 1's view of node 2, in virtual time. Sockets connect to nothing, and a pair of
// streams stands in for TLS. The test sends the peer's pings, and counts its bytes.
import { Socket } from "node:net";
import { duplexPair } from "node:stream";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ByteWriter } from "#base/byte-writer";
import { ClusterError } from "#base/cluster-error";
import type { PeerChange } from "#transport";
import type { IncomingStream } from "../../../../cluster/transport/grpc.ts";
import { createHello } from "../../../../cluster/transport/hello.ts";
import { Peer } from "../../../../cluster/transport/peer.ts";
import {
  type Ping,
  REQUESTED_PING_RATES,
  writePing,
} from "../../../../cluster/transport/raft-codec.ts";
import { acceptRaftStream } from "../../../../cluster/transport/raft-stream.ts";
import { stub } from "../../stub.ts";
import { countLeftTimers } from "../fakes.ts";
import { ADDRESS, fakeLink, identityOf } from "./fake-link.ts";

const PING = {
  sentAtUs: 1,
  heldUs: 0,
  busyPermille: 0,
  need: 0,
  silentNode: 0,
  lostNode: 0,
  downNodes: [],
};

beforeEach(() => {
  vi.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket) {
    queueMicrotask(() => this.emit("connect"));
    return Object.defineProperty(this, "bytesRead", { value: 50 });
  });
});
afterEach(() => void vi.restoreAllMocks());

function create(greetingMs = 0) {
  const vitals = {
    needsPings: false,
    vitalsFor() {},
    notePing: vi.fn(),
    noteGap: vi.fn(),
    noteRest: vi.fn(),
    canSpare: vi.fn(() => true),
  };
  const changes: string[] = [];
  const link = fakeLink({ vitals, peerChanged: ({ cause }: PeerChange) => changes.push(cause) });
  const { world, environment } = link;
  const greet = vi.fn((stream: IncomingStream) => {
    stream.accept(createHello(identityOf(2), 1), { onMessage() {}, onEnd() {} });
  });
  const take = (_: string, stream: IncomingStream) => world.after(greetingMs, () => greet(stream));
  const protect = () => () => {
    const [near, far] = duplexPair();
    far.once("data", (first) =>
      acceptRaftStream(far.pause(), first, stub({ take }), environment.clock),
    );
    return near;
  };
  const peer = new Peer({ ...environment, security: stub({ protect }) }, 2, {
    address: ADDRESS,
    generation: 1,
  });
  let bytesRead = 70;
  const inbound = { close() {}, bytesRead: () => bytesRead, receiveRequests() {} };
  const trickle = () => bytesRead++;
  const connect = () => {
    peer.setInboundRaft(inbound);
    return world.runUntil(() => peer.isAlive, 9_000);
  };
  const ping = (change: Partial<Ping> = {}) => {
    const writer = new ByteWriter();
    writePing(writer, { ...PING, echoedUs: 1_000 * environment.clock.monotonicMs(), ...change });
    trickle();
    peer.receiveRaft(writer.finish(), inbound);
  };
  /** Ticks every 100 ms, and returns the time until the peer is down, if that happens. */
  const tickFor = async (durationMs: number, inEach?: () => unknown) => {
    for (let ms = 100; ms <= durationMs; ms += 100) {
      await world.runFor(100);
      inEach?.();
      peer.tick(0);
      if (peer.isDown) return ms;
    }
    return undefined;
  };
  return { ...link, vitals, changes, greet, peer, connect, ping, trickle, tickFor };
}

async function connected(greetingMs = 0) {
  const created = create(greetingMs);
  await created.connect();
  return created;
}

describe("a dial", () => {
  test.each([
    [2, 1_000],
    [1, 4_000],
  ])("starts over only for a restarted peer: generation %i gets %i ms", async (generation, ms) => {
    const { world, peer } = create(60_000);
    peer.start();
    await world.runFor(9_000);

    peer.update({ address: ADDRESS, generation });
    await world.runFor(1_000);

    expect(peer.status().dialError).toContain(`within ${ms} ms`);
  });

  test("names the step that it has missed, until a longer attempt succeeds", async () => {
    const { world, peer, connect } = create(1_500);
    peer.start();

    await world.runFor(1_000);
    expect(peer.status().dialError).toBe(`No connection to ${ADDRESS}: no greeting within 1000 ms`);
    await connect();

    expect([peer.status().dialError, peer.latencyMs]).toEqual([undefined, 1_500]);
  });

  test("names a TCP connection that does not open", async () => {
    const { world, peer } = create();
    vi.mocked(Socket.prototype.connect).mockReturnThis();

    peer.start();
    await world.runFor(1_000);

    expect(peer.status().dialError).toContain("no TCP connection");
  });

  test("names a refusal", async () => {
    const { world, peer, greet } = create();
    greet.mockImplementation((stream) => {
      stream.refuse(new ClusterError("NODE_REMOVED", "Gone"));
      world.after(1, () => stream.connection?.destroy());
    });

    peer.start();
    await world.runFor(10);

    expect(peer.status().dialError).toBe(`Refused at ${ADDRESS}: Gone`);
  });

  test("warns if another node answers", async () => {
    const { world, logged, peer, greet } = create();
    greet.mockImplementation(
      (stream) => void stream.accept(createHello(identityOf(3), 1), stub({})),
    );

    peer.start();
    await world.runFor(10);

    expect(logged).toEqual(["A different node answered at the peer's address"]);
  });

  test("that is closed during its look-up leaves nothing", async () => {
    const { world, peer } = create();

    peer.start();
    peer.close(() => new Error("closed"));

    expect(await countLeftTimers(world)).toBe(0);
    expect(Socket.prototype.connect).not.toHaveBeenCalled();
  });
});

test.each([
  [{ echoedUs: 1_000_070_000, heldUs: 10_000 }, 20, 1_000_070],
  [{ echoedUs: 1_000_070_000, heldUs: 40_000 }, 0, 1_000_070],
  [{ echoedUs: 0 }, undefined, undefined],
])("the ping %j shows a round trip of %s ms", async (fields, rttMs, echoedAtMs) => {
  const { peer, vitals, ping } = await connected(100);

  ping(fields);

  expect(vitals.notePing.mock.calls).toEqual([[2, { rttMs, echoedAtMs, bytesRead: 71 }]]);
  expect([peer.status().rttMs, peer.latencyMs]).toEqual([rttMs ?? 0, rttMs ?? 100]);
});

test("a peer is heard for 1.2 s after a message on its own stream", async () => {
  const { world, peer, connect } = create();
  const heard = [peer.status().isHeard];

  await connect();
  for (const ms of [1_199, 1]) heard.push(await world.runFor(ms).then(() => peer.status().isHeard));

  expect(heard).toEqual([false, true, false]);
});

describe("a silent peer", () => {
  test.each([0, 200])(
    "has gaps after 0.6 s and is down after 1.2 s, plus a first round trip of %i",
    async (ms) => {
      const { vitals, changes, tickFor } = await connected(ms);

      expect(await tickFor(9_000)).toBe(1_300 + ms);
      expect([vitals.noteGap.mock.calls.length, changes]).toEqual([7, ["connected", "silent"]]);
    },
  );

  test("has no gaps before it was up", async () => {
    const { vitals, tickFor } = create();

    expect([await tickFor(9_000), vitals.noteGap.mock.calls]).toEqual([1_300, []]);
  });

  test.each([
    [2_799, 2_600],
    [2_800, 1_400],
  ])("that is 100 ms away and returns after %i ms is next down after %i", async (awayMs, ms) => {
    const { world, connect, tickFor } = await connected(100);
    await tickFor(9_000);

    await world.runFor(awayMs);
    await connect();

    expect(await tickFor(9_000)).toBe(ms);
  });

  test("keeps its snapshots, until it is removed", async () => {
    const { peer, changes, tickFor } = await connected();
    peer.addInbound({ close: () => changes.push("close calls") });
    peer.addInbound({
      close: () => changes.push("close snapshot"),
      suspect: () => changes.push("suspect"),
    });

    await tickFor(9_000);
    peer.close(() => new Error("closed"));

    expect(changes).toEqual(["connected", "close calls", "suspect", "silent", "close snapshot"]);
  });
});

describe("a link with bytes but no pings", () => {
  test("is reset 4.8 s after the last echo, and after twice that the next time", async () => {
    const { vitals, connect, ping, trickle, tickFor } = await connected();
    expect([await tickFor(3_000, ping), vitals.noteGap.mock.calls]).toEqual([undefined, []]);

    expect(await tickFor(9_000, trickle)).toBe(4_900);
    await connect();
    expect(await tickFor(19_000, trickle)).toBe(9_700);
  });

  test("is not blamed for a pause of this node", async () => {
    const { world, peer, trickle, tickFor } = await connected();

    await world.runFor(1_000);
    peer.tick(1_000);

    expect(await tickFor(9_000, trickle)).toBe(4_900);
  });

  test("stays while the majority needs it, and is only silent when the bytes end", async () => {
    const { vitals, trickle, tickFor } = await connected();
    vitals.canSpare.mockReturnValue(false);

    expect(await tickFor(5_000, trickle)).toBeUndefined();
    vitals.canSpare.mockReturnValue(true);
    expect(await tickFor(9_000)).toBe(1_300);
  });
});

test.each([
  { rests: true },
  { rests: false, isWatched: true },
  { rests: false, needsPings: true },
  { rests: true, needsPings: true, isLinked: false },
  { rests: false, hasCall: true },
  { rests: false, silentMs: 12_501 },
])("a link rests while nothing needs its pings: %j", async (row) => {
  const { rests, isWatched = false, isLinked = true, needsPings = false, silentMs = 5_000 } = row;
  const { world, peer, vitals, connect, ping, trickle, tickFor } = create();
  peer.assign({ isLinked: true, isWatched: false });
  await connect();
  ping({ need: REQUESTED_PING_RATES.rest });

  peer.assign({ isLinked, isWatched });
  vitals.needsPings = needsPings;
  await world.runFor(silentMs);
  if (row.hasCall) void peer.call("s", new Uint8Array(0), {});
  await world.runFor(200);
  peer.tick(0);

  expect(vitals.noteRest.mock.calls).toEqual(rests ? [[2]] : []);
  expect(await tickFor(100, trickle), "a rest is no clog").toBeUndefined();
});
