// Method: raw connections to a port that HTTP/1 and HTTP/2 share; what is sent comes in pieces.
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { ConnectionAcceptor } from "#platform/listener/connection-server";
import { Listener } from "#platform/listener/listener";
import { Journal } from "../cluster/transport/transport-harness.ts";

const HTTP2_PREFACE = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

let listener: Listener;
let port: number;
let taken: Journal<string>;
let facts: ConnectionInfo[];
let clients: Socket[];

/** Notes what arrives until a line ends. */
function takerOf(name: string): ConnectionAcceptor {
  return {
    accept(socket, first, connection) {
      facts.push(connection);
      let text = "";
      const read = (bytes: Buffer): void => {
        text += bytes.toString();
        if (text.endsWith("\n")) taken.add(`${name}: ${text.trim()}`);
      };
      socket.on("data", read);
      read(first);
    },
  };
}

beforeEach(async () => {
  clients = [];
  facts = [];
  taken = new Journal<string>();
  listener = new Listener({
    port: "node",
    servers: { http1: takerOf("1"), http2: takerOf("2") },
    connectionsMax: 2,
    onConnectionClosed: () => taken.add("closed"),
  });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  port = "port" in bound ? bound.port : 0;
});

afterEach(async () => {
  for (const client of clients) client.destroy();
  await listener.close();
});

async function open(options: { port: number } | { path: string } = { port }): Promise<Socket> {
  const client = connect({ host: "127.0.0.1", ...options });
  client.setNoDelay();
  client.on("error", () => undefined);
  clients.push(client);
  await once(client, "connect");
  return client;
}

async function sendInPieces(text: string): Promise<void> {
  const client = await open();
  for (const letter of text) {
    client.write(letter);
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

function untilClosed(client: Socket): Promise<void> {
  return new Promise((resolve) => client.once("close", () => resolve()));
}

describe("a connection", () => {
  test.each([
    [HTTP2_PREFACE, "2: PRI * HTTP/2.0\r\n\r\nSM"],
    ["POST /x\n", "1: POST /x"],
    ["PRIX\n", "1: PRIX"],
    ["GET /health\n", "1: GET /health"],
  ])("that brings %j letter by letter goes where it belongs, whole", async (text, expected) => {
    await sendInPieces(text);
    await taken.until((items) => items.length > 0);

    expect(taken.items).toEqual([expected]);
  });

  test("that ends before it has said what it is, is closed", async () => {
    const client = await open();
    client.end("PRI");

    await taken.until((items) => items.length > 0);

    expect(taken.items).toEqual(["closed"]);
  });

  test("beyond the limit is closed, the others stay", async () => {
    const [first] = [await open(), await open()];
    await untilClosed(await open());
    first.write("GET /\n");

    await taken.until((items) => items.length > 0);

    expect(taken.items).toEqual(["1: GET /"]);
  });

  test("is closed with the port, whether it has spoken or not", async () => {
    const [silent, old] = [await open(), await open()];
    old.write("GET /\n");
    await taken.until((items) => items.length === 1);

    await Promise.all([listener.close(), ...[silent, old].map(untilClosed)]);

    expect(taken.items).toEqual(["1: GET /", "closed", "closed"]);
  });

  test("brings what is known of it: the port, and where it is from", async () => {
    const path = join(tmpdir(), `listener-test-${process.pid}.sock`);
    await listener.listen({ path });
    for (const options of [{ port }, { path }]) (await open(options)).write("GET /\n");

    await taken.until((items) => items.length === 2);

    expect(facts).toHaveLength(2);
    expect(facts).toContainEqual({
      port: "node",
      localPort: port,
      remoteAddress: "127.0.0.1",
    });
    expect(facts).toContainEqual({
      port: "node",
      localPort: undefined,
      remoteAddress: undefined,
    });
  });
});

test("a client of TLS hears at once that there is none", async () => {
  const client = connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false });
  const [error] = await once(client, "error");

  expect(error).toMatchObject({ code: "ERR_SSL_WRONG_VERSION_NUMBER" });
});
