// What bounds a client of the HTTP/2 server in time.
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import { createServer } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { type Http2Timeouts, NodeHttp2Server } from "#api/ingress/transport/node-http2-server";
import { ByteBudget } from "#async/byte-budget";
import { Http2Server } from "#platform/http2-server/http2-server";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { FAKE_CLOCK, LOCAL_CLIENT } from "../../unit/api/ingress/support.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const LARGE = Buffer.alloc(1_000_000, "a");

async function start(
  kind: "own" | "node",
  waits: Partial<Http2Timeouts>,
  onExchange: (exchange: ServerExchange) => void,
  { settings = {}, answersBytesMax = 2_000_000_000 } = {},
): Promise<ClientHttp2Session> {
  const bodies = { requestBytesMax: 1_000_000, budget: new ByteBudget(2_000_000) };
  const answers = new ByteBudget(answersBytesMax);
  const concurrentStreamsMax = 1_000;
  const options = { onExchange, bodies, answers, concurrentStreamsMax, waits };
  const http2 =
    kind === "own"
      ? new Http2Server({ ...options, clock: FAKE_CLOCK })
      : new NodeHttp2Server(options);
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => http2.accept(socket, first, LOCAL_CLIENT));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  const session = connect(`http://127.0.0.1:${port}`, { settings });
  session.on("error", () => {});
  cleanups.push(
    () => server.close(),
    () => session.destroy(),
  );
  return session;
}

function respond(exchange: ServerExchange, body: Buffer): void {
  exchange.respond({ status: 200, headers: [], body });
}

/** Waits for the answer's head, and reads nothing of its body. */
async function abandon(session: ClientHttp2Session): Promise<ClientHttp2Stream> {
  const stream = session.request({ ":method": "GET", ":path": "/large" });
  stream.on("error", () => {});
  stream.pause();
  await new Promise<void>((resolve) => stream.once("response", () => resolve()));
  return stream;
}

async function statusOf(session: ClientHttp2Session): Promise<unknown> {
  const stream = session.request({ ":method": "GET", ":path": "/small" });
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  stream.on("response", (headers) => resolve(headers[":status"]));
  stream.on("error", reject);
  stream.resume();
  return await promise;
}

function answerBySize(exchange: ServerExchange): void {
  respond(exchange, exchange.target === "/large" ? LARGE : Buffer.from("ok"));
}

describe.each(["own", "node"] as const)("%s server", (server) => {
  test("a body that stalls is answered with 408, and its reader learns of it", async () => {
    const failed = Promise.withResolvers<unknown>();
    const session = await start(server, { bodyMs: 5 }, (exchange) => {
      Promise.resolve(exchange.readBody()).catch(failed.resolve);
    });

    const stream = session.request({ ":method": "POST", ":path": "/" });
    stream.on("error", () => {});
    stream.write("a");
    const [headers] = await Promise.all([
      new Promise<Record<string, unknown>>((resolve) => stream.once("response", resolve)),
      failed.promise,
    ]);

    expect(headers[":status"]).toBe(408);
  });

  test("a response that takes long to make is no stall", async () => {
    const session = await start(server, { bodyMs: 1, drainMs: 1_000_000 }, (exchange) => {
      void Promise.resolve(exchange.readBody()).then(() =>
        setTimeout(() => respond(exchange, Buffer.from("ok")), 20),
      );
    });

    const stream = session.request({ ":method": "POST", ":path": "/" });
    stream.end("a");
    let text = "";
    for await (const chunk of stream) text += String(chunk);

    expect(text).toBe("ok");
  });

  test("a client that does not read its response loses the stream", async () => {
    const settings = { initialWindowSize: 10 };
    const session = await start(server, { drainMs: 5 }, (exchange) => respond(exchange, LARGE), {
      settings,
    });

    const stream = session.request({ ":method": "GET", ":path": "/" });
    stream.on("error", () => {});
    await new Promise<void>((resolve) => stream.once("close", resolve));

    expect(stream.rstCode).toBe(constants.NGHTTP2_CANCEL);
  });

  test("a connection without streams is told to go away after a while", async () => {
    const session = await start(server, { idleMs: 5 }, (exchange) =>
      respond(exchange, Buffer.from("ok")),
    );

    await new Promise<void>((resolve) => session.once("close", resolve));

    expect(session.closed).toBe(true);
  });

  test("answers that one caller does not read harm no other on the same connection", async () => {
    const session = await start(server, {}, answerBySize);

    await Promise.all(Array.from({ length: 40 }, () => abandon(session)));

    expect(await statusOf(session)).toBe(200);
  });

  test("callers that cancel harm no other on the same connection", async () => {
    const session = await start(server, {}, (exchange) => {
      if (exchange.target === "/small") respond(exchange, Buffer.from("ok"));
    });

    for (let round = 0; round < 30; round++) {
      const streams = Array.from({ length: 50 }, () => {
        const stream = session.request({ ":method": "GET", ":path": "/never" });
        stream.on("error", () => {});
        return stream;
      });
      // One that is answered says that the others have reached the server.
      await statusOf(session);
      for (const stream of streams) stream.close(constants.NGHTTP2_CANCEL);
    }

    expect(await statusOf(session)).toBe(200);
  });

  test("an answer that stands still is given up early when unread ones take much", async () => {
    const session = await start(server, { stallMs: 5 }, answerBySize, {
      answersBytesMax: LARGE.length,
    });

    const stream = await abandon(session);
    await new Promise<void>((resolve) => stream.once("close", resolve));

    expect(stream.rstCode).toBe(constants.NGHTTP2_CANCEL);
  });
});
