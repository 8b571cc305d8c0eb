// `../http2-clients.test.ts` has what this client shares with that of Node.
import { describe, expect, test, vi } from "vitest";
import { FRAME, HTTP2_ERROR } from "#http2/protocol";
import { OwnHttp2Transport } from "#runtime/invoker/transport/own-http2/pool";
import type { TransportOptions } from "#runtime/invoker/transport/transport-options";
import { driveClient } from "../driven-client.ts";
import { pass, useFakeNetwork } from "../fake-network.ts";

const network = useFakeNetwork();
const UNSPREAD = { spreadConnectionsMax: 1 };

function start(options: Partial<TransportOptions> = {}) {
  return driveClient(OwnHttp2Transport, network.sockets, options);
}

describe("a call that has waited a second for a connection", () => {
  test.each([
    [64, 4],
    [3, 3],
    [1, 1],
  ])("gets more, once: of %i allowed ones, %i in all", async (spreadConnectionsMax, count) => {
    const { call } = start({ spreadConnectionsMax });
    call();
    await pass(999);
    expect(network.sockets).toHaveLength(1);

    await pass(1);
    expect(network.sockets).toHaveLength(count);
    call();
    await pass(5_000);

    expect(network.sockets).toHaveLength(count);
  });

  test("gets none if it was reset meanwhile", async () => {
    start().call().reset();

    await pass(1_000);

    expect(network.sockets).toHaveLength(1);
  });

  test("counts that second from the latest connection that became ready", async () => {
    const { calls, peer } = start({ streamsPerConnectionMax: 1 });
    calls(2);
    await pass(500);
    peer().accept();
    await pass(999);
    expect(network.sockets).toHaveLength(2);

    await pass(1);

    expect(network.sockets).toHaveLength(5);
  });

  test("fails at the first timeout, but not at the refusal of one connection", async () => {
    const { call, peer, heard } = start();
    call();
    await pass(1_000);
    peer(1).destroy();
    await pass(8_999);
    expect(heard).toEqual([]);

    await pass(1);

    expect(heard).toEqual(["0 CONNECT_TIMEOUT"]);
  });

  test("outlasts that timeout while a full connection works", async () => {
    const { calls, peer, heard } = start({ streamsPerConnectionMax: 1 });
    calls(2);
    peer().accept();

    await pass(10_000);

    expect(heard).toEqual([]);
  });
});

describe("while a worker with a name fails, a new connection", () => {
  async function beside(slots = 100) {
    const client = start({ spreadConnectionsMax: 2, connectionAgeMsMax: 0 });
    const [first] = client.calls(2);
    client.peer().accept();
    for (const request of [0, 1]) client.peer().head(request, { "stet-worker": "sick" });
    first?.noteOutcome?.("broken");
    client.peer(1).accept(slots);
    await pass();
    return client;
  }

  test("asks for its worker's name, and takes calls only after the answer", async () => {
    const { call, peer, requests, workers } = await beside();
    call();
    const timerCount = vi.getTimerCount();

    peer(1).head(0, { "stet-worker": "sound" });
    peer(1).finish(0);
    call();
    await pass();

    expect(String(peer(1).received(FRAME.HEADERS)[0])).toContain("/health");
    // The request has ended with its head.
    expect(peer(1).received(FRAME.DATA)).toEqual([]);
    expect([requests(), vi.getTimerCount()]).toEqual([[3, 2], timerCount - 1]);
    expect(workers()).toMatchObject([
      { name: "sick", openCalls: 3 },
      { name: "sound", openCalls: 1 },
    ]);
  });

  test("gives that up after five seconds", async () => {
    const { call, peer, requests } = await beside();
    await pass(4_999);
    peer(1).head(0);
    expect(peer(1).received(FRAME.RST_STREAM)).toHaveLength(0);

    await pass(1);
    call();
    await pass();

    expect([peer(1).received(FRAME.RST_STREAM).length, requests()]).toEqual([1, [2, 2]]);
  });

  test.each([0, 1])("with %i slots gets as many such requests", async (slots) => {
    expect((await beside(slots)).requests()).toEqual([2, slots]);
  });
});

test("calls wait for each ping of a quiet connection, which is no lost wake-up", async () => {
  const { call, calls, peer, requests, transport } = start(UNSPREAD);
  call();
  peer().accept();

  for (const before of [1, 3]) {
    await pass(1_000);
    calls(2);
    await pass();
    expect([requests(), transport.stats().queue?.hasLostWakeUp]).toEqual([[before], false]);
    peer().pong();
    await pass();
    expect(requests()).toEqual([before + 2]);
  }
});

test("a call gets another connection when that ping is overdue, and fails with it", async () => {
  const { call, peer, requests, heard } = start(UNSPREAD);
  call();
  peer().accept();
  await pass(1_000);
  call();
  await pass(9);
  expect(requests()).toEqual([1]);

  await pass(1);

  expect(requests()).toEqual([1, 0]);
  peer(1).destroy();
  await pass();
  expect(heard).toEqual(["1 CONNECT_FAILED"]);
});

test("calls that wait for a ping open further connections meanwhile", async () => {
  const { call, calls, peer, requests } = start({ spreadConnectionsMax: 3 });
  call();
  peer().accept();
  await pass(1_000);

  calls(2);
  await pass();

  expect(requests()).toEqual([1, 0, 0]);
});

test("no wake-up is lost while calls wait for a connection, a pause or a slot", async () => {
  const { calls, peer, transport } = start({ streamsPerConnectionMax: 1, connectionsMax: 2 });
  const steps = [
    () => {},
    () => calls(1),
    () => peer().accept(),
    () => calls(2),
    () => peer(1).destroy(),
    () => vi.advanceTimersByTime(1_000),
    () => peer(2).accept(),
  ];

  for (const step of steps) {
    step();
    await pass();
    expect(transport.stats().queue?.hasLostWakeUp).toBe(false);
  }
});

test("a call that misses a free slot is a lost wake-up, and starts when woken", async () => {
  const { calls, peer, transport, requests } = start({ connectionsMax: 1 });
  const [first] = calls(2);
  peer().accept(1);
  Object.assign(transport, { onSlotsChanged() {} });
  first?.reset();
  const { queue } = transport.stats();
  expect(queue?.hasLostWakeUp).toBe(true);

  queue?.wake();
  await pass();

  expect(requests()).toEqual([2]);
});

test.each([
  [256, 100, 4],
  [600, 100, 12],
  [600, 2, 2],
])(
  "of a burst of %i calls, a first connection with %i slots gets %i",
  async (count, slots, share) => {
    const { calls, peer } = start();
    calls(count);

    peer().accept(slots);
    await pass();

    expect(peer().requestCount).toBe(share);
  },
);

test("frequent short calls share one connection", async () => {
  const { call, calls, peer, requests } = start({ spreadConnectionsMax: 2 });
  const earlier = calls(60);
  for (const index of [0, 1]) peer(index).accept();
  await pass(5);
  for (const stream of earlier) stream.reset();
  await pass(995);
  for (const index of [0, 1]) peer(index).send(FRAME.SETTINGS, 0, 0);

  for (let count = 0; count < 10; count++) call();
  await pass();

  expect(requests()).toEqual([60, 10]);
});

test("calls fail if the peer closes its connection before it takes one", async () => {
  const { call, peer, heard } = start({ connectionsMax: 1 });
  call();
  peer().accept(0);

  peer().goAway();
  await pass();

  expect(heard).toEqual(["0 GOAWAY"]);
});

test("an abandoned connection fails its calls, and retires those at the same limit", async () => {
  const { calls, peer, heard, messages } = start({ ...UNSPREAD, streamsPerConnectionMax: 3 });
  const last = calls(4).at(-1);
  for (const index of [0, 1]) peer(index).accept();
  last?.reset();

  peer().goAway(HTTP2_ERROR.NO_ERROR, 3);
  expect(heard.splice(0)).toEqual(["0 leaving", "1 leaving", "2 GOAWAY"]);
  peer().goAway(HTTP2_ERROR.PROTOCOL_ERROR, 3);
  await pass();

  expect(heard.slice(-2)).toEqual(["0 CONNECTION_LOST", "1 CONNECTION_LOST"]);
  expect(messages.at(-1)).toContain("after 2 requests");
  expect([peer(1).destroyed, vi.getTimerCount()]).toEqual([true, 0]);
});

test.each([
  ["is silent", 0, 1],
  ["goes on", 0, 0],
  ["is silent", 300_000, 0],
])(
  "half a second after its GOAWAY, a peer that %s, with a pause of %i ms, gets %i pings",
  async (does, pingPauseMs, count) => {
    const { call, peer } = start({ pingPauseMs });
    call();
    peer().accept();
    peer().goAway();
    await pass(499);
    expect(peer().pingCount).toBe(0);

    if (does === "goes on") peer().head(0);
    await pass(1);

    expect(peer().received(FRAME.PING)).toEqual(Array(count).fill(Buffer.alloc(8)));
  },
);

test.each([
  { streamWindowBytes: 50_000, announced: [40_000], credited: [20_000], requests: [4, 0] },
  { streamWindowBytes: 40_000, announced: [], credited: [20_000], requests: [5] },
])("unread responses beyond the connection's window shrink larger ones: %j", async (row) => {
  const { streamWindowBytes } = row;
  const { call, calls, peer, requests } = start({
    ...UNSPREAD,
    streamWindowBytes,
    connectionWindowBytes: 80_000,
  });
  for (const stream of calls(4).slice(1)) stream.pauseReading();
  peer().accept();
  for (const request of [0, 1, 2, 3]) peer().head(request);

  for (const id of [1, 1, 3, 3, 3, 5, 5, 5, 7, 7, 7, 7])
    peer().send(FRAME.DATA, 0, id, new Uint8Array(10_000));
  call();
  await pass();

  expect({
    streamWindowBytes,
    announced: peer()
      .received(FRAME.SETTINGS)
      .slice(2)
      .map((it) => it.readUInt32BE(2)),
    credited: peer()
      .received(FRAME.WINDOW_UPDATE, 1)
      .map((it) => it.readUInt32BE()),
    requests: requests(),
  }).toEqual(row);
});

test("a call that misses the end of the last connection is a lost wake-up", () => {
  const { call, peer, transport } = start();
  call();
  Object.assign(transport, { onReady() {}, onClosed() {} });

  peer().accept();
  peer().goAway();

  expect(transport.stats().queue?.hasLostWakeUp).toBe(true);
});

test("a queued call gets a new connection when a used one is lost", async () => {
  const { calls, peer, heard, requests } = start({ connectionsMax: 1 });
  calls(2);
  peer().accept(1);
  await pass();

  peer().destroy();
  await pass();

  expect([heard, requests()]).toEqual([["0 CONNECTION_LOST"], [1, 0]]);
});

test.each([
  [1, [2]],
  [4, [1, 0]],
])("with %i connections allowed, a call beside a busy one leads to %j", async (max, expected) => {
  const { call, peer, requests } = start({ spreadConnectionsMax: max });
  call();
  peer().accept();
  peer().resetStream(0, HTTP2_ERROR.REFUSED_STREAM);

  call();
  await pass(1_000);

  expect(requests()).toEqual(expected);
});

test("a long queue chooses anew for each call once a window is full", async () => {
  const { calls, peer } = start();
  calls(600)[0]?.write(new Uint8Array(70_000));

  peer().accept();
  await pass();

  // The connection gets just its 64th. Calls that share a choice in threes would make it twelve.
  expect(peer().requestCount).toBe(10);
});

test("a GOAWAY on an idle connection leaves no timer", async () => {
  const { call, peer } = start();
  call().reset();
  peer().accept();

  peer().goAway();
  await pass();

  expect([peer().destroyed, vi.getTimerCount()]).toEqual([true, 0]);
});
