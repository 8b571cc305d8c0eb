// What a path does to calls: round trips that are long, and connections that vanish without a word.
import type { ServerHttp2Stream } from "node:http2";
import { afterEach, describe, expect, test } from "vitest";
import { type DelayProxy, startDelayProxy } from "#fixtures/delay-proxy";
import { FLAG, FRAME } from "#http2/protocol";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import type { Transport } from "#runtime/invoker/transport/transport";
import type { TransportOptions } from "#runtime/invoker/transport/transport-options";
import { type Peer, Recorder, startHttp2 } from "./peers.ts";
import { startRawHttp2 } from "./raw-http2.ts";

let peer: Peer;
let proxy: DelayProxy;
let transport: Transport;
afterEach(async () => {
  await transport.close();
  await proxy.stop();
  await peer.stop();
});

function connectThrough(protocol: "h2" | "http1", overrides: Partial<TransportOptions> = {}): void {
  const uri = `http://127.0.0.1:${proxy.port}`;
  transport = createTransport({ uri, protocol }, overrides);
}

async function exchange(body: Uint8Array): Promise<Recorder> {
  const recorder = new Recorder();
  const stream = transport.open({ method: "POST", path: "/", headers: [] }, recorder);
  stream.write(body);
  stream.end();
  await recorder.over();
  return recorder;
}

/** So much silence that a connection is asked before it is used. */
function quiet(): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, 500);
  });
}

/** Answers with the number of bytes that came. */
function countBytes(stream: ServerHttp2Stream): void {
  let bytes = 0;
  stream.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  stream.on("end", () => {
    stream.respond({ ":status": 200 });
    stream.end(`${bytes}`);
  });
}

describe("a deployment far away", () => {
  test("gets large requests over several connections, each within its small window", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port, oneWayMs: 20 });
    connectThrough("h2");

    const answers = await Promise.all(
      Array.from({ length: 20 }, () => exchange(Buffer.alloc(200_000))),
    );

    expect(answers.map(({ body }) => body.toString())).toEqual(Array(20).fill("200000"));
    expect(transport.stats().connectionsOpenedTotal).toBeGreaterThan(10);
  });

  test("tells a request that has waited for a connection when it is sent", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port, oneWayMs: 20 });
    connectThrough("h2");
    const [recorder, connections] = [new Recorder(), [] as number[]];
    const onDequeued = () => connections.push(transport.stats().connections);

    transport.open({ method: "POST", path: "/", headers: [], onDequeued }, recorder).end();
    await recorder.over();

    expect(connections).toEqual([1]);
  });

  /** Sends its settings at once, answers after 40 ms, and never opens a window. */
  async function startFull(): Promise<void> {
    peer = await startRawHttp2({
      onFrame: ({ type, flags, payload }, connection) => {
        if (flags !== 0 || (type !== FRAME.SETTINGS && type !== FRAME.PING)) return;
        const echo = type === FRAME.PING ? payload : undefined;
        setTimeout(() => connection.send(type, FLAG.ACK, 0, echo), 40);
      },
    });
    proxy = await startDelayProxy({ targetPort: peer.port });
    connectThrough("h2");
  }

  test("gets a further connection at once if all are full and quiet", async () => {
    await startFull();
    for (let i = 0; i < 30; i++) void exchange(Buffer.alloc(200_000));
    await expect.poll(() => transport.stats().streamsActive).toBe(30);
    await quiet();

    void exchange(Buffer.alloc(200_000));

    await expect.poll(() => transport.stats().streamsActive).toBe(31);
  });

  test("is not taken for near because its settings are there at once", async () => {
    await startFull();

    for (let i = 0; i < 20; i++) void exchange(Buffer.alloc(200_000));

    await expect.poll(() => transport.stats().streamsActive).toBe(20);
    expect(proxy.acceptedCount).toBeGreaterThan(10);
  });

  test("gets small requests that follow each other over one connection", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port, oneWayMs: 20 });
    connectThrough("h2");

    for (let i = 0; i < 5; i++) await exchange(Buffer.alloc(300));

    expect(transport.stats().connectionsOpenedTotal).toBe(1);
  });
});

describe("a connection that was forgotten on the way", () => {
  test("is no lost wake-up to a watchdog that looks right after the ping's timeout", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port });
    connectThrough("h2");
    await exchange(Buffer.alloc(10));
    proxy.forgetConnections();
    await quiet();

    const next = exchange(Buffer.alloc(20));
    const seen = new Promise((resolve) => {
      setTimeout(() => resolve(transport.stats().queue?.hasLostWakeUp), 1_000);
    });
    // A busy process runs both timers in one turn.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);

    expect(await seen).toBe(false);
    await next;
  });

  test("does not keep the next call waiting", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port });
    connectThrough("h2");
    await exchange(Buffer.alloc(10));

    proxy.forgetConnections();
    await quiet();
    const next = await exchange(Buffer.alloc(20));

    expect(next.body.toString()).toBe("20");
    expect(proxy.acceptedCount).toBe(2);
  });

  test("is asked first, and used again when it answers", async () => {
    peer = await startHttp2(countBytes);
    proxy = await startDelayProxy({ targetPort: peer.port });
    connectThrough("h2");
    const pings: unknown[] = [];

    for (let i = 0; i < 3; i++) {
      await exchange(Buffer.alloc(10));
      if (i === 0) peer.sessions[0]?.on("ping", (payload) => pings.push(payload));
      await quiet();
    }

    expect(pings).toHaveLength(2);
    const waiting = exchange(Buffer.alloc(10));
    expect(transport.stats()).toMatchObject({ streamsQueued: 1, hasFreeSlots: true });
    await waiting;
  });
});
