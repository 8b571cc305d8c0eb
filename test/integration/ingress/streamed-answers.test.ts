// Answers that are made while they are sent, over every HTTP server of the ingress.
import { once } from "node:events";
import { request as http1Request, type IncomingMessage } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { createServer } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { Http1Server } from "#api/ingress/http1/http1-server";
import { NodeHttp2Server } from "#api/ingress/transport/node-http2-server";
import { ByteBudget } from "#async/byte-budget";
import { Http2Server } from "#platform/http2-server/http2-server";
import type { ConnectionServer } from "#platform/listener/connection-server";
import type { ExchangeHandler, ServerExchange } from "#platform/listener/server-exchange";
import type { StreamedResponse } from "#platform/listener/streamed-response";
import { FAKE_CLOCK, LOCAL_CLIENT } from "../../unit/api/ingress/support.ts";
import { RawClient } from "./support.ts";

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

const bodies = { requestBytesMax: 1_000_000, budget: new ByteBudget(2_000_000) };
const answers = new ByteBudget(1_000_000_000);

const SERVERS = {
  "HTTP/1": (onExchange: ExchangeHandler) =>
    new Http1Server({ onExchange, bodies, answers, clock: FAKE_CLOCK }),
  "HTTP/2": (onExchange: ExchangeHandler) =>
    new Http2Server({ onExchange, bodies, answers, concurrentStreamsMax: 100, clock: FAKE_CLOCK }),
  "HTTP/2 of Node": (onExchange: ExchangeHandler) =>
    new NodeHttp2Server({ onExchange, bodies, answers, concurrentStreamsMax: 100 }),
} satisfies Record<string, (onExchange: ExchangeHandler) => ConnectionServer>;
type ServerName = keyof typeof SERVERS;

async function listen(name: ServerName, onExchange: ExchangeHandler): Promise<number> {
  const http = SERVERS[name](onExchange);
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    socket.on("error", () => {});
    socket.once("data", (first: Buffer) => http.accept(socket, first, LOCAL_CLIENT));
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  cleanups.push(() => server.close());
  return (server.address() as { port: number }).port;
}

/** A response as any client of Node sees it. */
interface Received {
  readonly status: number;
  readonly body: AsyncIterable<Buffer>;
  trailers(): Readonly<Record<string, unknown>>;
  /** Reads nothing more, and closes the connection. */
  leave(): void;
}

async function ask(name: ServerName, port: number, method = "GET"): Promise<Received> {
  if (name.startsWith("HTTP/2")) return askHttp2(port, method);
  const outgoing = http1Request({ port, method, agent: false });
  outgoing.end();
  const [incoming] = (await once(outgoing, "response")) as [IncomingMessage];
  incoming.on("error", () => {});
  return {
    status: incoming.statusCode ?? 0,
    body: incoming,
    trailers: () => incoming.trailers,
    leave: () => incoming.destroy(),
  };
}

async function askHttp2(port: number, method: string): Promise<Received> {
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  session.on("error", () => {});
  cleanups.push(() => session.destroy());
  const stream = session.request({ ":path": "/", ":method": method });
  stream.on("error", () => {});
  let trailers = {};
  stream.on("trailers", (received: object) => {
    trailers = received;
  });
  const [headers] = (await once(stream, "response")) as [Record<string, unknown>];
  const status = Number(headers[":status"]);
  return { status, body: stream, trailers: () => trailers, leave: () => session.destroy() };
}

async function textOf(body: AsyncIterable<Buffer>): Promise<string> {
  let text = "";
  for await (const part of body) text += part.toString();
  return text;
}

/** Answers all exchanges with one response, and keeps what becomes of it. */
function answering(response: Partial<StreamedResponse> & Pick<StreamedResponse, "parts">) {
  const outcomes: Promise<unknown>[] = [];
  const onExchange = (exchange: ServerExchange): void => {
    const sent = exchange.stream({ status: 200, headers: [], ...response });
    outcomes.push(sent.catch((error: unknown) => error));
  };
  return { onExchange, outcomes };
}

describe.each(Object.keys(SERVERS) as ServerName[])("%s", (name) => {
  test("sends each part when it is made, then trailers", async () => {
    const readOn = Promise.withResolvers<void>();
    const { onExchange, outcomes } = answering({
      async *parts() {
        yield Buffer.from("first,");
        await readOn.promise;
        yield Buffer.alloc(0);
        yield Buffer.from("second");
      },
      trailers: () => ["grpc-status", "0"],
    });
    const answer = await ask(name, await listen(name, onExchange));

    const read = answer.body[Symbol.asyncIterator]();
    const first = await read.next();
    readOn.resolve();
    const second = await read.next();

    expect([answer.status, String(first.value), String(second.value)]).toEqual([
      200,
      "first,",
      "second",
    ]);
    expect(await read.next()).toMatchObject({ done: true });
    expect(answer.trailers()).toMatchObject({ "grpc-status": "0" });
    expect(await outcomes[0]).toBeUndefined();
  });

  test("makes no more than its client reads, and stops when that leaves", async () => {
    let partCount = 0;
    const left = Promise.withResolvers<void>();
    const { onExchange, outcomes } = answering({
      async *parts(signal) {
        signal.addEventListener("abort", () => left.resolve());
        while (!signal.aborted) {
          partCount++;
          yield Buffer.alloc(65_536);
        }
      },
    });
    const answer = await ask(name, await listen(name, onExchange));

    let countBefore = -1;
    while (countBefore !== partCount) {
      countBefore = partCount;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    answer.leave();

    await left.promise;
    expect(await outcomes[0]).toBeUndefined();
    expect(partCount).toBeLessThan(1_000);
  });

  test("cuts an answer that cannot be finished", async () => {
    const { onExchange, outcomes } = answering({
      async *parts() {
        yield Buffer.from("the beginning");
        throw new Error("no more");
      },
    });
    const port = await listen(name, onExchange);

    await expect(ask(name, port).then(({ body }) => textOf(body))).rejects.toThrow();
    expect(await outcomes[0]).toEqual(new Error("no more"));
  });

  test("makes no body for HEAD", async () => {
    let isMade = false;
    const { onExchange, outcomes } = answering({
      async *parts() {
        isMade = true;
        yield Buffer.from("body");
      },
    });
    const answer = await ask(name, await listen(name, onExchange), "HEAD");

    expect(await textOf(answer.body)).toBe("");
    expect(await outcomes[0]).toBeUndefined();
    expect(isMade).toBe(false);
  });
});

describe("HTTP/1", () => {
  const name = "HTTP/1";
  test("answers what is behind a stream when that has ended", async () => {
    const { onExchange } = answering({
      async *parts() {
        yield Buffer.from("a");
        yield Buffer.from("bc");
      },
      trailers: () => ["x-end", "1"],
    });
    const client = new RawClient(await listen(name, onExchange));
    cleanups.push(() => client.destroy());

    client.send("GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(2));
    client.send("GET / HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n");
    const text = await client.untilEnd();

    expect(text.match(/\r\n1\r\na\r\n2\r\nbc\r\n0\r\nx-end: 1\r\n\r\n/gi)).toHaveLength(3);
  });

  test("ends the connection behind a stream of HTTP/1.0", async () => {
    const { onExchange } = answering({
      async *parts() {
        yield Buffer.from("a");
        yield Buffer.from("bc");
      },
    });
    const client = new RawClient(await listen(name, onExchange));
    cleanups.push(() => client.destroy());

    client.send("GET / HTTP/1.0\r\nconnection: keep-alive\r\n\r\n");
    const text = await client.untilEnd();

    expect(text).toMatch(/\r\n\r\nabc$/);
    expect(text).not.toContain("chunked");
  });
});
