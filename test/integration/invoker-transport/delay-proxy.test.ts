// The path that other tests of connections rely on: all bytes in order, and forgotten connections.
import { afterEach, expect, test } from "vitest";
import { type DelayProxy, startDelayProxy } from "#fixtures/delay-proxy";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { fetchWholeResponse } from "#runtime/invoker/transport/fetch-once";
import { type Peer, patternBytes, startHttp2 } from "./peers.ts";

let peer: Peer;
let proxy: DelayProxy;
afterEach(async () => {
  await proxy.stop();
  await peer.stop();
});

const REQUEST = {
  method: "POST",
  path: "/",
  headers: [],
  timeoutMs: 30_000,
  bodyBytesMax: 10_000_000,
} as const;

test("what goes through a slow path arrives whole", async () => {
  const answer = patternBytes(3_000_000);
  peer = await startHttp2((stream) => {
    stream.respond({ ":status": 200 });
    stream.end(answer);
  });
  proxy = await startDelayProxy({ targetPort: peer.port, oneWayMs: 20 });
  const transport = createTransport({ uri: `http://127.0.0.1:${proxy.port}`, protocol: "h2" });

  const { body } = await fetchWholeResponse(transport, REQUEST);

  expect(answer.equals(body)).toBe(true);
  await transport.close();
});

test("a forgotten connection is silent, and the next one works", async () => {
  peer = await startHttp2((stream) => {
    stream.respond({ ":status": 200 });
    stream.end("answer");
  });
  proxy = await startDelayProxy({ targetPort: peer.port });
  const address = { uri: `http://127.0.0.1:${proxy.port}`, protocol: "h2" } as const;
  const first = createTransport(address);
  await fetchWholeResponse(first, REQUEST);

  proxy.forgetConnections();
  const second = createTransport(address);
  const response = await fetchWholeResponse(second, REQUEST);

  expect(Buffer.from(response.body).toString()).toBe("answer");
  expect(proxy.acceptedCount).toBe(2);
  expect(first.stats().connections).toBe(1);
  await first.close();
  await second.close();
});
