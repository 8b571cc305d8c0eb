// What the own HTTP/2 server does with frames that well-behaved clients seldom or never send.
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { afterEach, describe, expect, test, vi } from "vitest";
import { ByteBudget } from "#async/byte-budget";
import { FrameParser } from "#http2/frame-parser";
import { HeaderBlockWriter } from "#http2/header-block-writer";
import {
  CONNECTION_PREFACE,
  encodeSettings,
  FLAG,
  FRAME,
  HTTP2_ERROR,
  UINT31_MAX,
} from "#http2/protocol";
import { Http2Server } from "#platform/http2-server/http2-server";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { FAKE_CLOCK, LOCAL_CLIENT } from "../../unit/api/ingress/support.ts";
import { frameBytes, uint32 } from "../invoker-transport/raw-http2.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const GET = 2;
const POST = 3;
const ROOT = 4;
const HTTP = 6;

function headOf(method: number, ...fields: readonly string[]): Buffer {
  const writer = new HeaderBlockWriter();
  writer.start();
  for (const place of [method, HTTP, ROOT]) writer.writeIndexed(place);
  for (let i = 0; i + 1 < fields.length; i += 2) {
    writer.writeField(fields[i] as string, fields[i + 1] as string);
  }
  return Buffer.from(writer.bytes);
}

const END = FLAG.END_HEADERS | FLAG.END_STREAM;
const get = (streamId: number) => frameBytes(FRAME.HEADERS, END, streamId, headOf(GET));
const post = (streamId: number, ...fields: readonly string[]) =>
  frameBytes(FRAME.HEADERS, FLAG.END_HEADERS, streamId, headOf(POST, ...fields));
const data = (streamId: number, bytes: number, flags = 0) =>
  frameBytes(FRAME.DATA, flags, streamId, Buffer.alloc(bytes, "a"));

/** A client that sends any bytes, and keeps what comes back as `TYPE stream code`. */
class RawHttp2 {
  readonly #socket: Socket;
  readonly frames: string[] = [];
  /** The last stream that each GOAWAY has named. */
  readonly named: number[] = [];
  #waiter: (() => void) | undefined;

  constructor(port: number, { allowHalfOpen = false } = {}) {
    this.#socket = connect({ port, host: "127.0.0.1", allowHalfOpen });
    const parser = new FrameParser(
      {
        onFrame: ({ type, streamId, buffer, start, end }) => {
          const code = type === FRAME.GOAWAY ? end - 4 : start;
          const hasCode = type === FRAME.GOAWAY || type === FRAME.RST_STREAM;
          const name = Object.keys(FRAME)[type] ?? type;
          if (type === FRAME.GOAWAY) this.named.push(buffer.readUInt32BE(start));
          this.frames.push(`${name} ${streamId}${hasCode ? ` ${buffer.readUInt32BE(code)}` : ""}`);
        },
      },
      16_384,
    );
    this.#socket.on("data", (bytes: Buffer) => {
      parser.push(bytes, bytes.length);
      this.#waiter?.();
    });
    this.#socket.on("close", () => {
      this.frames.push("closed");
      this.#waiter?.();
    });
    this.#socket.on("error", () => {});
    this.send(
      Buffer.from(CONNECTION_PREFACE),
      frameBytes(FRAME.SETTINGS, 0, 0, encodeSettings([])),
    );
    cleanups.push(() => this.#socket.destroy());
  }

  send(...frames: readonly Buffer[]): void {
    this.#socket.write(Buffer.concat(frames));
  }

  /** Resolves when such a frame has come; rejects if the connection closes without it. */
  async seen(frame: string): Promise<void> {
    while (!this.frames.includes(frame)) {
      if (this.frames.at(-1) === "closed") throw new Error(`Only saw ${this.frames.join(", ")}`);
      await new Promise<void>((resolve) => {
        this.#waiter = resolve;
      });
    }
  }
}

async function start(
  onExchange: (exchange: ServerExchange) => void,
  concurrentStreamsMax = 10,
  socketOptions = {},
) {
  const http2 = new Http2Server({
    onExchange,
    concurrentStreamsMax,
    bodies: { requestBytesMax: 10_000_000, budget: new ByteBudget(100_000_000) },
    answers: new ByteBudget(1_000_000),
    clock: FAKE_CLOCK,
  });
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => http2.accept(socket, first, LOCAL_CLIENT));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanups.push(() => server.close());
  return {
    http2,
    client: new RawHttp2((server.address() as { port: number }).port, socketOptions),
  };
}

const OK = { status: 200, headers: [], body: Buffer.from("ok") };
const answer = (exchange: ServerExchange): void => exchange.respond(OK);

describe("streams", () => {
  test("that are cancelled at once reach no route", async () => {
    const methods: string[] = [];
    const { client } = await start((exchange) => {
      methods.push(exchange.method);
      answer(exchange);
    });

    const cancel = frameBytes(FRAME.RST_STREAM, 0, 1, uint32(HTTP2_ERROR.CANCEL));
    client.send(post(1), data(1, 5, FLAG.END_STREAM), cancel, get(3));
    await client.seen("DATA 3");

    expect(methods).toEqual(["GET"]);
  });

  test("that are cancelled may have frames behind that, as Netty sends them, and others go on", async () => {
    const { client } = await start(answer);

    const cancel = frameBytes(FRAME.RST_STREAM, 0, 1, uint32(HTTP2_ERROR.CANCEL));
    client.send(post(1), cancel, data(1, 5), data(1, 5, FLAG.END_STREAM), get(3));
    await client.seen("DATA 3");

    const resets = client.frames.filter((frame) => frame.startsWith("RST_STREAM"));
    expect(resets).toEqual([`RST_STREAM 1 ${HTTP2_ERROR.STREAM_CLOSED}`]);
  });

  test("beyond the limit are refused, and others go on", async () => {
    const held: ServerExchange[] = [];
    const { client } = await start((exchange) => held.push(exchange), 2);

    client.send(get(1), get(3), get(5));
    await client.seen(`RST_STREAM 5 ${HTTP2_ERROR.REFUSED_STREAM}`);
    for (const exchange of held) answer(exchange);

    await client.seen("DATA 1");
    await client.seen("DATA 3");
  });

  test("are served until the client knows that the server drains, and refused afterwards", async () => {
    const asked = Promise.withResolvers<ServerExchange>();
    const { http2, client } = await start((exchange) => {
      if (exchange.method === "POST") asked.resolve(exchange);
      else answer(exchange);
    });

    client.send(post(1));
    const exchange = await asked.promise;
    http2.drain();
    client.send(get(3));
    await client.seen("PING 0");
    await client.seen("DATA 3");
    client.send(frameBytes(FRAME.PING, FLAG.ACK, 0, Buffer.alloc(8)), get(5));
    await client.seen(`RST_STREAM 5 ${HTTP2_ERROR.REFUSED_STREAM}`);
    answer(exchange);

    await client.seen("DATA 1");
    await client.seen("closed");
    // A later one must not name a higher stream: clients end the connection with an error then.
    expect(client.named).toEqual([UINT31_MAX, 3, 3]);
  });

  test("whose clients have no other get the end of the connection behind their answer", async () => {
    const asked = Promise.withResolvers<ServerExchange>();
    const { http2, client } = await start(asked.resolve);
    client.send(post(1), data(1, 5, FLAG.END_STREAM));
    const exchange = await asked.promise;
    http2.drain();
    await new Promise((resolve) => setImmediate(resolve));

    answer(exchange);
    await client.seen("closed");

    // httpx for Python would lose an answer behind a GOAWAY, and fail at a PING there.
    const ends = client.frames.slice(client.frames.indexOf("DATA 1"));
    expect(ends).toEqual(["DATA 1", "PING 0", "GOAWAY 0 0", "GOAWAY 0 0", "closed"]);
    expect(client.frames.filter((frame) => frame.startsWith("GOAWAY"))).toHaveLength(2);
  });

  test("of clients that do not read without one are served until the server gives them up", async () => {
    const { http2, client } = await start(answer);
    client.send(get(1));
    await client.seen("DATA 1");

    http2.drain();
    await client.seen("PING 0");
    client.send(get(3));
    await client.seen("DATA 3");
    await client.seen("closed");

    expect(client.frames.indexOf("GOAWAY 0 0")).toBeGreaterThan(client.frames.indexOf("DATA 3"));
  });

  test("that have long been read hold up no stop, though the client does not close", async () => {
    const { http2, client } = await start(answer, 10, { allowHalfOpen: true });
    client.send(get(1));
    await client.seen("DATA 1");
    const nowMs = performance.now() + 10_000;
    const clock = vi.spyOn(performance, "now").mockReturnValue(nowMs);
    cleanups.push(() => clock.mockRestore());

    http2.drain();
    await client.seen("PING 0");
    client.send(frameBytes(FRAME.PING, FLAG.ACK, 0, Buffer.alloc(8)));
    client.send(frameBytes(FRAME.PING, FLAG.ACK, 0, Buffer.alloc(8)));

    while (http2.connectionCount > 0) await new Promise((resolve) => setImmediate(resolve));
    expect(client.named).toEqual([UINT31_MAX, 1]);
  });

  test("that are the first of a new connection are served while the server drains", async () => {
    const { http2, client } = await start(answer);

    http2.drain();
    await client.seen("SETTINGS 0");
    client.send(get(1));

    await client.seen("DATA 1");
    await client.seen("closed");
    expect(client.named).toEqual([UINT31_MAX, 1]);
  });

  test("whose body is not as long as announced are reset, and their readers learn of it", async () => {
    const asked = Promise.withResolvers<ServerExchange>();
    const { client } = await start(asked.resolve);

    client.send(post(1, "content-length", "5"));
    const body = (await asked.promise).readBody();
    client.send(data(1, 4, FLAG.END_STREAM));

    await expect(body).rejects.toMatchObject({ reason: "aborted" });
    await client.seen(`RST_STREAM 1 ${HTTP2_ERROR.PROTOCOL_ERROR}`);
  });

  test("that are answered before their body is complete are told so", async () => {
    const { client } = await start(answer);

    client.send(post(1), data(1, 5));
    await client.seen("DATA 1");
    await client.seen(`RST_STREAM 1 ${HTTP2_ERROR.NO_ERROR}`);
    // Was under way meanwhile.
    client.send(data(1, 5), get(3));

    await client.seen("DATA 3");
  });
});

describe("a connection ends with a reason", () => {
  test.each([
    ["a stream that is opened out of order", "PROTOCOL_ERROR", [get(5), get(3)]],
    ["a stream with an even number", "PROTOCOL_ERROR", [get(2)]],
    ["a frame that is too long", "FRAME_SIZE_ERROR", [post(1), data(1, 16_385)]],
  ] as const)("after %s", async (_what, code, frames) => {
    const { client } = await start(answer);

    client.send(...frames);

    await client.seen(`GOAWAY 0 ${HTTP2_ERROR[code]}`);
    await client.seen("closed");
  });

  test.each([
    ["a PRIORITY frame of odd size", "FRAME_SIZE_ERROR", FRAME.PRIORITY],
    ["a WINDOW_UPDATE of zero", "PROTOCOL_ERROR", FRAME.WINDOW_UPDATE],
  ] as const)("after %s for a closed stream, but not for an open one", async (_, code, type) => {
    const { client } = await start((exchange) => exchange.method === "GET" && answer(exchange));

    client.send(post(1), frameBytes(type, 0, 1, uint32(0)), get(3));
    await client.seen(`RST_STREAM 1 ${HTTP2_ERROR[code]}`);
    await client.seen("DATA 3");
    client.send(frameBytes(type, 0, 3, uint32(0)));

    await client.seen(`GOAWAY 0 ${HTTP2_ERROR[code]}`);
  });

  test("after a frame behind the end of its stream", async () => {
    const { client } = await start(answer);

    client.send(get(1));
    await client.seen("DATA 1");
    client.send(data(1, 1));

    await client.seen(`GOAWAY 0 ${HTTP2_ERROR.STREAM_CLOSED}`);
  });
});
