// What clients and proxies expect of the ports that Node itself serves: admin API and node port.
import { once } from "node:events";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import { queryObjects } from "node:v8";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import { RawClient } from "../ingress/support.ts";

const LEAVING_CLIENTS = 20;

let listener: Listener;
let port: number;

beforeEach(async () => {
  const servers = new HttpServer((request, response) => {
    if (request.url !== "/waits") response.end(String(request.url));
  });
  listener = new Listener({ port: "admin", servers });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  port = "port" in bound ? bound.port : 0;
});

afterEach(async () => {
  vi.useRealTimers();
  await listener.close();
});

async function openSession(): Promise<ClientHttp2Session> {
  const session = connect(`http://127.0.0.1:${port}`);
  await once(session, "remoteSettings");
  return session;
}

/** Resolves when the other side has answered two pings, and with them all that came before. */
async function exchangePings(session: ClientHttp2Session): Promise<void> {
  for (let count = 0; count < 2; count++) {
    await new Promise<void>((resolve) => session.ping(() => resolve()));
  }
}

test("a target may name the server, as clients of a proxy send it", async () => {
  const client = new RawClient(port);
  client.send(
    "GET http://stet.example:9070/health?a=1 HTTP/1.1\r\nhost: stet.example:9070\r\n\r\n",
  );

  const [response] = await client.responses(1);

  client.destroy();
  expect(response?.body).toBe("/health?a=1");
});

test("a connection that ends with its response is not reset while an upload arrives", async () => {
  const client = new RawClient(port);
  client.send(
    "POST /refused HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 1000\r\n\r\n1",
  );
  const text = await client.untilEnd();
  client.send("2");
  await new Promise((resolve) => setImmediate(resolve));
  const wasOpen = listener.counts.open === 1;
  client.socket.end();
  await listener.drained;

  expect(wasOpen).toBe(true);
  expect(text).toContain("/refused");
});

test("an upload that nobody reads is reset only after its client had time to read the response", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const session = await openSession();
  const stream = session.request({ ":path": "/refused", ":method": "POST" }, { endStream: false });
  stream.write("the beginning of much more");
  await Promise.race([once(stream.resume(), "end"), once(stream, "close")]);

  await exchangePings(session);
  const wasReset = stream.closed;
  vi.runAllTimers();
  await once(stream, "close");

  expect(wasReset).toBe(false);
  expect(stream.rstCode).toBe(constants.NGHTTP2_NO_ERROR);
  session.close();
});

test("nothing stays in memory of clients that leave during a request", async () => {
  const session = await openSession();
  // What sessions of clients and of servers have in common.
  const Session = Object.getPrototypeOf(session.constructor) as () => void;
  const leave = async (): Promise<void> => {
    const leaving = await openSession();
    const options = { ":path": "/waits", ":method": "POST" };
    leaving
      .request(options, { endStream: false })
      .on("error", () => {})
      .write("the beginning");
    await exchangePings(leaving);
    leaving.destroy();
  };
  for (let count = 0; count < LEAVING_CLIENTS; count++) await leave();
  while (listener.counts.open > 1) await new Promise((resolve) => setImmediate(resolve));

  // The last ones may still be on a stack.
  expect(queryObjects(Session, { format: "count" })).toBeLessThan(LEAVING_CLIENTS);
  session.close();
});
