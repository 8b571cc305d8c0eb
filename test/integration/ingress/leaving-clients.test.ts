// Clients that go away while their calls run: what was held for them is given back.
import { once } from "node:events";
import { connect as connectHttp2, constants } from "node:http2";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ServerError } from "#core/errors/index";
import { eventually } from "#fixtures/eventually";
import { expectNothingHeld } from "#fixtures/nothing-held";
import type { PartitionReply, PartitionRequest, WaitingCaller } from "#runtime/partition/index";
import { defaultReply } from "../../unit/api/ingress/support.ts";
import { UnfinishedPost } from "./broken-off.ts";
import { RawClient, TestIngress } from "./support.ts";

const CALL = "POST /Echo/echo HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\n";
const WHOLE = `${CALL}content-length: 3\r\n\r\n"a"`;

/** Calls under way, which a test answers when it likes. */
interface Waiting {
  readonly request: PartitionRequest;
  answer(): void;
}

let waiting: Waiting[] = [];
let server: TestIngress;

/** Waits as a partition does: for the result, or until the caller has left. */
function wait(request: PartitionRequest, caller?: WaitingCaller): Promise<PartitionReply> {
  return new Promise((resolve, reject) => {
    waiting.push({ request, answer: () => resolve(defaultReply(request)) });
    caller?.onAbandoned(() => reject(new ServerError("REQUEST_ABORTED", "left")));
  });
}

async function start(options: ConstructorParameters<typeof TestIngress>[0] = {}): Promise<void> {
  server = await new TestIngress(options).start();
  server.partitions.reply = wait;
}

async function untilWaiting(count: number): Promise<void> {
  while (waiting.length < count) await new Promise((resolve) => setImmediate(resolve));
}

beforeEach(() => {
  waiting = [];
  return start();
});
afterEach(() => server.ingress.close());

const LEAVE = {
  "closes its connection": (client: RawClient) => client.socket.destroy(),
  "resets its connection": (client: RawClient) => client.socket.resetAndDestroy(),
};

describe.each(Object.entries(LEAVE))("over HTTP/1, a client that %s", (_name, leave) => {
  test.each([
    ["a call", WHOLE, 1],
    ["calls that fill the pipeline", WHOLE.replace("POST", "GET").repeat(40), 32],
  ])("gives back what was held for %s", async (_calls, sent, count) => {
    const client = new RawClient(server.port);
    client.send(sent);
    await untilWaiting(count);

    leave(client);

    await expectNothingHeld(server.ingress);
  });

  test("in the middle of a body gives back what has arrived", async () => {
    const client = new RawClient(server.port);
    client.send(`${CALL}content-length: 900000\r\n\r\n${"a".repeat(500_000)}`);
    while (server.ingress.held()["bodyBytes"] === 0) await new Promise(setImmediate);

    leave(client);

    await expectNothingHeld(server.ingress);
    expect(waiting).toEqual([]);
  });

  test("and has not read its answer leaves nothing of it", async () => {
    server.partitions.reply = defaultReply;
    const client = new RawClient(server.port);
    client.socket.pause();
    const body = `"${"a".repeat(999_000)}"`;
    for (let i = 0; i < 20; i++)
      client.send(`${CALL}content-length: ${body.length}\r\n\r\n${body}`);
    while (server.ingress.held()["answerBytes"] === 0) await new Promise(setImmediate);

    leave(client);

    await expectNothingHeld(server.ingress);
  });
});

test.each(["1.0", "1.1"])(
  "a client of HTTP/%s that only stops sending gets its answer",
  async (version) => {
    const client = new RawClient(server.port);
    client.send(WHOLE.replace("1.1", version));
    client.socket.end();
    await untilWaiting(1);
    await client.until((text) => text.length > 1);
    waiting[0]?.answer();

    const text = await client.untilEnd();

    expect(text).toMatch(new RegExp(`^HTTP/${version} 200 OK\\r\\n[^]*\\r\\n\\r\\n"a"$`));
    await expectNothingHeld(server.ingress);
  },
);

describe.each(["own", "node"] as const)("over HTTP/2 (%s server), a client", (http2) => {
  beforeEach(async () => {
    await server.ingress.close();
    await start({ http2 });
  });

  function call(body: string) {
    const session = connectHttp2(`http://127.0.0.1:${server.port}`);
    session.on("error", () => {});
    const headers = { "content-type": "application/json" };
    const stream = session.request({ ":method": "POST", ":path": "/Echo/echo", ...headers });
    stream.on("error", () => {});
    stream.end(body);
    return { session, stream };
  }

  test.each(["RST_STREAM", "GOAWAY", "the end of its connection"])(
    "that leaves with %s gives back what was held",
    async (how) => {
      const { session, stream } = call('"a"');
      await untilWaiting(1);

      if (how === "RST_STREAM") stream.close(constants.NGHTTP2_CANCEL);
      else if (how === "GOAWAY") session.goaway(constants.NGHTTP2_INTERNAL_ERROR);
      else session.destroy();

      await eventually(() => expect(server.ingress.held()["requests"]).toBe(0));
      session.destroy();
      await expectNothingHeld(server.ingress);
    },
  );

  test.each(["RST_STREAM", "a reset"])(
    "that leaves a body with %s has called nothing",
    async (how) => {
      const post = new UnfinishedPost(server.port, "/Echo/echo", "1");
      await eventually(() => expect(server.ingress.held()["requests"]).toBe(1));

      if (how === "RST_STREAM") post.cancel();
      else post.socket.resetAndDestroy();

      await eventually(() => expect(server.ingress.held()["requests"]).toBe(0));
      post.socket.destroy();
      await expectNothingHeld(server.ingress);
      expect(waiting.length).toBe(0);
    },
  );
});

test("probes that connect and say nothing leave nothing behind", async () => {
  const probes = Array.from({ length: 3 }, () => new RawClient(server.port));
  while (server.ingress.held()["silentConnections"] !== 3) await new Promise(setImmediate);

  for (const probe of probes) probe.destroy();

  await expectNothingHeld(server.ingress);
});

const WATCH = "/grpc.health.v1.Health/Watch";
/** A message of gRPC without fields. */
const NOTHING_ASKED = Buffer.alloc(5);

test("a stream that nobody reads any more ends, over HTTP/2", async () => {
  const session = connectHttp2(`http://127.0.0.1:${server.port}`);
  const headers = { "content-type": "application/grpc", te: "trailers" };
  const stream = session.request({ ":method": "POST", ":path": WATCH, ...headers });
  stream.end(NOTHING_ASKED);
  await once(stream, "data");

  session.destroy();

  await expectNothingHeld(server.ingress);
});

test("it ends over HTTP/1 as well, where a page has been closed", async () => {
  const client = new RawClient(server.port);
  client.send(`POST ${WATCH} HTTP/1.1\r\nhost: a\r\ncontent-type: application/grpc-web+proto\r\n`);
  client.send(`content-length: 5\r\n\r\n${NOTHING_ASKED.toString("latin1")}`);
  await client.until((text) => /\r\n\r\n.*\r\n/s.test(text));

  client.destroy();

  await expectNothingHeld(server.ingress);
});
