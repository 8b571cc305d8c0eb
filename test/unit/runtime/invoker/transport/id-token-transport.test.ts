// Requests that wait for an ID token, over a peer that the test drives.
import { setImmediate as turn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { IdTokenTransport } from "#runtime/invoker/transport/id-token-transport";
import { FakeNode } from "../fake-node.ts";

const TOKEN = { value: "token" };

function start() {
  const peer = new FakeNode();
  const minted = Promise.withResolvers<typeof TOKEN>();
  const tokens = { get: () => minted.promise, forget: vi.fn() };
  const transport = new IdTokenTransport(peer.transport, tokens, "https://shop.test");
  const handlers = { onHead: vi.fn(), onData: vi.fn(), onEnd: vi.fn(), onError: vi.fn() };
  const stream = transport.open({ method: "POST", path: "/", headers: [] }, handlers);
  const mint = () => turn(minted.resolve(TOKEN));
  return { peer, tokens, transport, handlers, stream, mint };
}

test("a request that is reset while it waits is never sent", async () => {
  const { peer, stream, mint } = start();

  stream.reset();
  await mint();

  expect(peer.streams).toEqual([]);
});

test("a waiting request keeps a replaced transport open, and fails when that closes", async () => {
  const { peer, transport, handlers, mint } = start();
  expect(transport.stats()).toMatchObject({ streamsActive: 1, streamsQueued: 0 });

  await transport.close();
  await mint();

  expect(handlers.onError.mock.calls).toMatchObject([[{ code: "TRANSPORT_CLOSED" }]]);
  expect(peer.streams).toEqual([]);
});

test.each([
  [401, {}, { errors: 1, heads: 0, forgotten: 1 }],
  [403, {}, { errors: 1, heads: 0, forgotten: 0 }],
  [401, { "x-restate-server": "sdk" }, { errors: 0, heads: 1, forgotten: 0 }],
])("status %s with %j leads to %j", async (status, headers, expected) => {
  const { peer, tokens, handlers, mint } = start();
  await mint();

  peer.streams[0]?.head(status, headers);

  expect({
    errors: handlers.onError.mock.calls.length,
    heads: handlers.onHead.mock.calls.length,
    forgotten: tokens.forget.mock.calls.length,
  }).toEqual(expected);
});

test("outcomes and a worker's leaving pass through", async () => {
  const { peer, handlers, stream, mint } = start();
  const { onLeaving } = Object.assign(handlers, { onLeaving: vi.fn() });
  await mint();

  stream.noteOutcome?.("broken");
  peer.stream.leave();

  expect([peer.stream.outcomes, onLeaving.mock.calls.length]).toEqual([["broken"], 1]);
});
