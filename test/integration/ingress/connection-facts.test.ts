// Handlers of the ingress see over which connection a request came, whoever speaks HTTP on it.
import { once } from "node:events";
import { connect } from "node:http2";
import { connect as connectTcp } from "node:net";
import { afterEach, expect, test } from "vitest";
import { Http1Server } from "#api/ingress/http1/http1-server";
import { NodeHttp2Server } from "#api/ingress/transport/node-http2-server";
import { ByteBudget } from "#async/byte-budget";
import { Http2Server } from "#platform/http2-server/http2-server";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import { HttpServer } from "#platform/listener/http-server";
import { Listener } from "#platform/listener/listener";
import type { ServerExchange } from "#platform/listener/server-exchange";
import { FAKE_CLOCK } from "../../unit/api/ingress/support.ts";

const bodies = { requestBytesMax: 1_000, budget: new ByteBudget(2_000) };
const answers = new ByteBudget(1_000);
const seen: ConnectionInfo[] = [];
let listener: Listener;
afterEach(() => listener.close());

function onExchange(exchange: ServerExchange): void {
  seen.push(exchange.connection);
  exchange.respond({ status: 200, headers: [], body: new Uint8Array() });
}

async function askHttp1(port: number): Promise<void> {
  await fetch(`http://127.0.0.1:${port}/`);
}

async function askHttp2(port: number): Promise<void> {
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = session.request({ ":path": "/" });
  await once(stream.resume(), "end");
  session.close();
}

const http2Options = { onExchange, bodies, answers, concurrentStreamsMax: 10, clock: FAKE_CLOCK };
const http2 = new Http2Server(http2Options);
const nodeHttp2 = new NodeHttp2Server(http2Options);

test.each([
  ["HTTP/1", new Http1Server({ onExchange, bodies, answers, clock: FAKE_CLOCK }), askHttp1],
  ["HTTP/2", http2, askHttp2],
  ["HTTP/2 of Node", nodeHttp2, askHttp2],
])("over %s", async (_name, server, ask) => {
  listener = new Listener({ port: "ingress", servers: { http1: server, http2: server } });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  const localPort = "port" in bound ? bound.port : 0;

  await ask(localPort);

  expect(seen.splice(0)).toEqual([{ port: "ingress", localPort, remoteAddress: "127.0.0.1" }]);
});

test.each([
  ["the ingress", http2],
  ["the ingress on HTTP/2 of Node", nodeHttp2],
  ["other ports", new HttpServer((_request, response) => void response.end()).http2],
])("a stream that its client resets at once harms nobody at %s", async (_name, server) => {
  listener = new Listener({ port: "ingress", servers: { http1: server, http2: server } });
  const bound = await listener.listen({ host: "127.0.0.1", port: 0 });
  const port = "port" in bound ? bound.port : 0;
  const client = connectTcp(port, "127.0.0.1");
  const settings = "\0\0\0\x04\0\0\0\0\0";
  // A head, GET of / at "a", and a reset of its stream.
  const head = "\0\0\x06\x01\x05\0\0\0\x01\x82\x86\x84\x01\x01a";
  const reset = "\0\0\x04\x03\0\0\0\0\x01\0\0\0\x08";
  client.write(`PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n${settings}${head}${reset}`, "latin1");
  await once(client, "data");

  // An exception would end the process, and these tests.
  await askHttp2(port);

  client.destroy();
});
