// How much the HTTP/1 server reads and keeps, and what it notices while it does not read.
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate as nextTurn } from "node:timers/promises";
import { queryObjects } from "node:v8";
import { expect, onTestFinished, test } from "vitest";
import { Http1Server } from "#api/ingress/http1/http1-server";
import { RequestParser } from "#api/ingress/http1/request-parser";
import { ByteBudget } from "#async/byte-budget";
import type { ConnectionAcceptor } from "#platform/listener/connection-server";
import { Listener } from "#platform/listener/listener";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { StartupServer } from "#platform/listener/startup-server";
import { FAKE_CLOCK } from "../../unit/api/ingress/support.ts";

const OK = { status: 200, headers: [], body: Buffer.from("ok") };
const POST = "POST / HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\nx";
const READ_BYTES_MAX = 4 * 64 * 1024;

/** Connects and sends. While the node starts, the connection waits until `serve` is called. */
async function send(requests: string, { isStarting = false } = {}) {
  const exchanges: ServerExchange[] = [];
  const http1 = new Http1Server({
    onExchange: (exchange) => void exchanges.push(exchange),
    bodies: { requestBytesMax: 1_000, budget: new ByteBudget(1_000_000) },
    answers: new ByteBudget(1_000_000),
    clock: FAKE_CLOCK,
    sweepIntervalMs: 3_600_000,
  });
  const room = new StartupServer(() => "The node starts");
  const accepted = Promise.withResolvers<Socket>();
  const taker: ConnectionAcceptor = {
    accept(socket, first, facts) {
      (isStarting ? room.http1 : http1).accept(socket, first, facts);
      accepted.resolve(socket);
    },
  };
  const listener = new Listener({ port: "ingress", servers: { http1: taker, http2: taker } });
  const client = connect(await listener.listen({ host: "127.0.0.1", port: 0 }));
  onTestFinished(async () => {
    client.destroy();
    room.close();
    await listener.close();
  });
  client.write(requests);
  const serve = (): void => room.handOver({ http1, http2: taker });
  return { client, socket: await accepted.promise, exchanges, serve };
}

test("pipelined requests are read no faster than they are answered", async () => {
  const { socket, exchanges } = await send(POST.repeat(100_000));

  for (let turn = 0; turn < 100; turn++) {
    await nextTurn();
    exchanges.shift()?.respond(OK);
  }

  expect(socket.bytesRead).toBeLessThan(READ_BYTES_MAX);
});

test("a client that leaves while reading is paused is noticed without a probe", async () => {
  const { client, socket } = await send(POST);
  client.write(POST);
  await expect.poll(() => socket.isPaused()).toBe(true);

  client.resetAndDestroy();

  await expect.poll(() => socket.destroyed).toBe(true);
});

test("reading also pauses for requests that were pipelined while the node started", async () => {
  const { socket, serve } = await send(POST.repeat(100_000), { isStarting: true });

  serve();
  for (let turn = 0; turn < 100; turn++) await nextTurn();

  expect(socket.bytesRead).toBeLessThan(READ_BYTES_MAX);
});

test("a client that closed its side while the node started gets an answer and an end", async () => {
  const { client, socket, exchanges, serve } = await send(POST, { isStarting: true });
  client.end();
  await expect.poll(() => socket.readableEnded).toBe(true);

  serve();
  await nextTurn();
  exchanges[0]?.respond(OK);

  expect(socket.writableEnded).toBe(true);
  expect(await text(client)).toMatch(/^HTTP\/1\.1 200 .*ok$/s);
});

test("an idle parser does not keep the memory of its last read", () => {
  class Pool extends ArrayBuffer {}
  const skip = (): void => undefined;
  const parser = new RequestParser({ onHead: skip, onBody: skip, onBodyEnd: skip, onError: skip });
  const read = (): void => parser.push(Buffer.from(new Pool(8_192), 0, POST.length).fill(POST));

  read();

  expect(queryObjects(Pool, { format: "count" })).toBe(0);
  expect(parser.isIdle).toBe(true);
});
