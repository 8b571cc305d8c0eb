// These facts hold for both `own-http2/pool.ts` and `node-http2-transport.ts`.
import { describe, expect, test, vi } from "vitest";
import { HTTP2_ERROR } from "#http2/protocol";
import { NodeHttp2Transport } from "#runtime/invoker/transport/node-http2-transport";
import { OwnHttp2Transport } from "#runtime/invoker/transport/own-http2/pool";
import type { TransportOptions } from "#runtime/invoker/transport/transport-options";
import { driveClient } from "./driven-client.ts";
import { pass, useFakeNetwork } from "./fake-network.ts";
import type { FakePeer } from "./fake-peers.ts";

const network = useFakeNetwork();
const REFUSED = new Error("refused");
const UNSPREAD = { spreadConnectionsMax: 1, connectionAgeMsMax: 0 };

describe.each([
  ["our own client", OwnHttp2Transport, "sockets"],
  ["the client of Node", NodeHttp2Transport, "sessions"],
] as const)("%s", (_, Client, peers) => {
  const start = (options: Partial<TransportOptions> = UNSPREAD) =>
    driveClient<FakePeer>(Client, network[peers], options);

  test.each([
    [2, 1],
    [3, 2],
    [4, 2],
    [7, 3],
  ])("opens for %i calls %i of three connections with two slots", (count, connecting) => {
    const { calls, transport } = start({ streamsPerConnectionMax: 2, connectionsMax: 3 });

    calls(count);

    expect(transport.stats()).toMatchObject({ connecting, connections: 0, streamsQueued: count });
  });

  test("queues a call until a slot is free, and measures its wait and its duration", async () => {
    const { calls, peer, requests, measured } = start({ connectionsMax: 1 });
    calls(3);
    await pass(250);
    peer().accept(2);
    await pass(500);
    expect(requests()).toEqual([2]);

    peer().head(0);
    peer().finish(0);
    await pass();

    expect(measured).toEqual({
      connectionsOpened: [1],
      streamsOpened: [1, 1, 1],
      streamsClosed: [1],
      acquireDuration: [0.25, 0.25, 0.75],
      streamDuration: [0.5],
      utilization: [0.5, 1, 1],
    });
  });

  test("counts calls and outcomes for the worker that names itself in the response", () => {
    const { calls, peer, workers } = start();
    const [first] = calls(2);
    peer().accept();
    expect(workers()).toMatchObject([{ name: "127.0.0.1:9", openCalls: 2 }]);

    for (const request of [0, 1]) peer().head(request, { "stet-worker": "pod" });
    peer().finish(0);
    first?.noteOutcome?.("broken");

    expect(workers()).toMatchObject([{ name: "pod", openCalls: 1, lastFailure: "broken" }]);
  });

  test.each([
    [0, [1, 2]],
    [2_999, [1, 2]],
    [3_000, [2, 1]],
  ])("%i ms after a long call, two plain Hypercorns have had %j calls", async (idleMs, counts) => {
    const { call, peer, requests, heard } = start({ spreadConnectionsMax: 2 });
    call();
    peer(0).accept(1);
    call();
    await pass();
    peer(1).accept();
    peer(0).accept();
    for (const index of [0, 1]) peer(index).head(0, { server: "hypercorn-h2" });
    await pass(4_000);
    peer(1).finish(0);
    await pass(idleMs);

    call();
    await pass();
    for (const index of [0, 1]) if (peer(index).pingCount > 0) peer(index).pong();
    await pass();

    expect([requests().slice(0, 2), heard]).toEqual([counts, ["1 end"]]);
  });

  test("adds a connection for each further open call, which does not wait for it", async () => {
    const { call, calls, peer, requests } = start({});
    call();
    peer().accept();

    calls(2);
    await pass();

    expect(requests()).toEqual([3, 0, 0]);
  });

  test("lets a burst wait for the connections that are opening, for a second", async () => {
    const { calls, peer, requests } = start({});
    calls(6);
    peer().accept();
    await pass(990);
    peer(1).accept();
    await pass(9);
    expect(requests()).toEqual([1, 1, 0, 0, 0, 0]);

    peer().head(0);
    await pass(1);

    expect(requests()).toEqual([3, 3, 0, 0, 0, 0]);
  });

  test.each([
    [1, [2]],
    [2, [2, 0]],
  ])(
    "with a maximum of %i, an old connection and its replacement get %j",
    async (max, expected) => {
      const { call, peer, requests } = start({ spreadConnectionsMax: 1, connectionsMax: max });
      call();
      peer().accept();
      await pass(20_000);
      peer().head(0);

      call();
      await pass();

      expect(requests()).toEqual(expected);
    },
  );

  test("fails its calls if no connection opens, and lists the address as down", async () => {
    const { call, peer, heard, workers, measured } = start();
    call();

    peer().destroy(REFUSED);
    await pass();

    expect([heard, measured["connectionsFailed"]]).toEqual([["0 CONNECT_FAILED"], [1]]);
    expect(workers()).toMatchObject([
      { state: "down", lastFailure: expect.stringMatching(/refused/) },
    ]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("fails its calls if the connection stays silent", async () => {
    const { call, heard } = start();
    call();

    await pass(10_000);

    expect(heard).toEqual(["0 CONNECT_TIMEOUT"]);
  });

  test("lists a worker as down whose connection is lost with a call", async () => {
    const { call, peer, workers, measured } = start();
    call();
    peer().accept();
    await pass(40_000);

    peer().destroy(REFUSED);
    await pass();

    expect(workers()).toMatchObject([{ state: "down", openCalls: 0 }]);
    expect([measured["connectionsClosed"], vi.getTimerCount()]).toEqual([[1], 0]);
  });

  /** One call runs, and the connection for another one has failed. */
  async function afterRefusal() {
    const client = start({ ...UNSPREAD, streamsPerConnectionMax: 1 });
    client.calls(2);
    client.peer().accept();
    client.peer(1).destroy(REFUSED);
    await pass();
    return client;
  }

  test("pauses for a second after a further connection has failed", async () => {
    const { requests, heard } = await afterRefusal();
    await pass(999);
    expect(requests()).toEqual([1, 0]);

    await pass(1);

    expect([requests(), heard]).toEqual([[1, 0, 0], []]);
  });

  test("ends that pause when its last connection is gone", async () => {
    const { peer, requests } = await afterRefusal();

    peer().goAway();
    peer().destroy();
    await pass();

    expect(requests()).toEqual([1, 0, 0]);
  });

  test("leaves no timer behind when it closes during a burst and a pause", async () => {
    const { calls, peer, transport } = start({});
    calls(8);
    peer().accept();
    peer(1).destroy(REFUSED);
    await pass();

    await transport.close();
    await pass();

    expect(vi.getTimerCount()).toBe(0);
  });

  test("reports a GOAWAY to the calls of its connection, and closes after them", async () => {
    const { call, calls, peer, heard, requests } = start({
      ...UNSPREAD,
      streamsPerConnectionMax: 2,
    });
    const [, second] = calls(3);
    for (const index of [0, 1]) peer(index).accept();
    second?.reset();

    peer().goAway();
    await pass();
    call();
    expect(peer().destroyed).toBe(false);
    peer().head(0);
    peer().finish(0);
    await pass();

    expect([heard, requests(), peer().destroyed]).toEqual([["0 leaving", "0 end"], [2, 2], true]);
  });

  test("lists a worker as leaving after its GOAWAY", () => {
    const { call, peer, workers } = start();
    call();
    peer().accept();

    peer().goAway();

    expect(workers()).toMatchObject([{ state: "leaving" }]);
  });

  test.each([
    ["ENHANCE_YOUR_CALM", true],
    ["CANCEL", false],
  ] as const)("after a reset with %s, closes the connection: %s", async (code, isClosed) => {
    const { call, peer, workers } = start();
    call();
    peer().accept();

    peer().resetStream(0, HTTP2_ERROR[code]);
    await pass();

    expect([peer().destroyed, workers()]).toMatchObject([isClosed, [{ state: "new" }]]);
  });

  test.each([
    ["hypercorn-h2", [900, 0]],
    ["uvicorn", [901]],
  ])("spreads 901 calls to %s as %j", async (server, expected) => {
    const { call, calls, peer, requests } = start({ ...UNSPREAD, streamsPerConnectionMax: 1_000 });
    call();
    peer().accept();
    peer().head(0, { server });

    calls(900);
    await pass();

    expect(requests()).toEqual(expected);
  });

  test.each([
    { patient: [false, false], isBlocked: false, lost: [0, 1], isClosed: true },
    { patient: [true, false], isBlocked: false, lost: [1], isClosed: false },
    { patient: [false, false], isBlocked: true, lost: [], isClosed: false },
  ])("after a missed ping, a connection takes no more calls: %j", async (row) => {
    const { call, peer, heard } = start();
    for (const isPatient of row.patient) call({ isPatient });
    peer().accept();
    await pass(45_000);
    if (row.isBlocked) network.sockets.at(-1)?.accept();

    await pass(15_000);
    expect(peer().destroyed).toBe(row.isClosed);
    peer().pong();
    call();
    await pass();

    expect(heard).toEqual(row.lost.map((number) => `${number} KEEP_ALIVE_TIMEOUT`));
    expect(peer().requestCount).toBe(2);
  });

  test.each([
    ["answers", 2],
    ["is silent", 1],
    ["has no calls", 0],
  ])("in 80 s, a peer that %s gets %i pings", async (does, count) => {
    const { call, peer, heard } = start({
      ...UNSPREAD,
      keepAliveTimeoutMs: does === "answers" ? 20_000 : 0,
    });
    const stream = call();
    peer().accept();
    if (does === "has no calls") stream.reset();

    await pass(40_000);
    if (does === "answers") peer().pong();
    await pass(40_000);

    expect([peer().pingCount, heard]).toEqual([count, []]);
  });
});

test.each([
  ["hypercorn", ["NO_ERROR", "PROTOCOL_ERROR"], "CANCEL", true],
  ["hypercorn", ["NO_ERROR"], "REFUSED_STREAM", false],
  ["hypercorn", ["PROTOCOL_ERROR"], "CANCEL", false],
  ["uvicorn", ["NO_ERROR"], "CANCEL", false],
] as const)(
  "Node's client blames the limit of %s after %j and %s: %s",
  async (server, codes, reset, blames) => {
    const { calls, peer, messages } = driveClient(NodeHttp2Transport, network.sessions, UNSPREAD);
    calls(2);
    peer().accept();
    peer().head(0, { server });

    for (const code of codes) peer().goAway(HTTP2_ERROR[code]);
    peer().resetStream(1, HTTP2_ERROR[reset]);
    await pass();

    expect(messages.map((text) => text.includes("after 2 requests"))).toEqual([blames]);
  },
);

test("Node's client fails a call at the error of its stream", () => {
  const { call, peer, heard } = driveClient(NodeHttp2Transport, network.sessions, UNSPREAD);
  call();
  peer().accept();

  peer().requests[0]?.emit("error", REFUSED);

  expect(heard).toEqual(["0 CONNECTION_LOST"]);
});
