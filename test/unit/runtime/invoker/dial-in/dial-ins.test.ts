import { setImmediate as turn } from "node:timers/promises";
import { beforeAll, expect, test, vi } from "vitest";
import { loadProtobufCodecs } from "#core/messages/message";
import { type DialInPart, DialIns, dialInPartCodec } from "#runtime/invoker/index";

beforeAll(loadProtobufCodecs);

function start() {
  const dialIns = new DialIns();
  const transport = dialIns.transportTo("away");
  const handlers = { onHead() {}, onData() {}, onEnd() {}, onError() {}, onLeaving: vi.fn() };
  const connection = new AbortController();
  let next = Promise.withResolvers<IteratorResult<Uint8Array>>();
  const answers = { next: () => next.promise };
  const carry = () =>
    dialIns.carry({ name: "away", process: "" }, answers, connection.signal, () => {});
  /** Resolves with the number of parts that the handlers have got. */
  const dial = async () => {
    let count = 0;
    for await (const _ of carry()) count++;
    return count;
  };
  const send = (part: DialInPart) => {
    next.resolve({ value: dialInPartCodec.encode(part) });
    next = Promise.withResolvers();
    return turn();
  };
  const call = () => turn(transport.open({ method: "POST", path: "/", headers: [] }, handlers));
  return { dialIns, transport, handlers, connection, carry, dial, send, call };
}

test.each([
  [{}, ["(unnamed) new"], 0],
  [{ isLeaving: true }, ["(unnamed) leaving"], 1],
  [{ isEnd: true }, [], 0],
  ["a disconnect", ["(unnamed) down"], 0],
  ["a close", [], 0],
] as const)("after %j in a response, the workers are %j", async (event, listed, leavings) => {
  const { transport, handlers, connection, dial, send, call } = start();
  void dial();
  await call();
  await send({ head: { status: 200 } });

  if (event === "a disconnect") await turn(connection.abort());
  else if (event === "a close") await turn(await transport.close());
  else await send(event);

  expect(
    transport
      .stats()
      .workers?.()
      .map(({ name, state }) => `${name} ${state}`),
  ).toEqual(listed);
  expect(handlers.onLeaving).toHaveBeenCalledTimes(leavings);
});

test("a request counts as queued until a stream takes it, or it is reset", async () => {
  const { transport, dial, call } = start();
  const requests = [await call(), await call(), await call(), await call()];

  requests[0]?.reset();
  void dial();

  expect(transport.stats()).toMatchObject({ streamsActive: 1, streamsQueued: 2 });
  expect(transport.stats().workers?.()).toMatchObject([{ openCalls: 1 }]);
  await transport.close();
});

test.each(["retires", "disconnects before", "disconnects after"])(
  "no stream waits if a side %s",
  async (does) => {
    const { dialIns, transport, connection, dial } = start();
    if (does === "retires") dialIns.retire();
    if (does === "disconnects before") connection.abort();

    const parts = dial();
    if (does === "disconnects after") connection.abort();

    expect([dialIns.isConnected("away"), transport.stats().workers?.()]).toEqual([false, []]);
    expect(await parts).toBe(0);
  },
);

test.each([
  ["continues", [0, 65_536, 0, 65_536, 1]],
  ["is reset", [0, 65_536, 0]],
])(
  "a guard lets only heartbeats pass a large request, which then %s",
  async (outcome, expected) => {
    const { transport, handlers, carry, send } = start();
    const hold = Promise.withResolvers<void>();
    const sizes: number[] = [];
    const whenSendable = vi.fn(() => (sizes.length >= 2 ? hold.promise : undefined));
    const request = transport.open(
      { method: "POST", path: "/", headers: [], whenSendable },
      handlers,
    );
    request.write(new Uint8Array(2 * 65_536 + 1));
    const parts = carry();
    void Array.fromAsync(parts, (part) =>
      sizes.push(dialInPartCodec.decode(part).data?.length ?? 0),
    );
    await turn();
    await send({});
    expect(sizes).toEqual([0, 65_536, 0]);

    if (outcome === "is reset") request.reset();
    whenSendable.mockReturnValue(undefined);
    await turn(hold.resolve());

    expect(sizes).toEqual(expected);
    await transport.close();
  },
);
