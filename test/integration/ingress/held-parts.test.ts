// A dial-in's request waits in the server while its node freezes, and may be stale afterwards.
import { once } from "node:events";
import { connect, constants } from "node:http2";
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { DialInService } from "#api/ingress/index";
import { EMPTY_MESSAGE } from "#fixtures/grpc-web-status";
import { DialIns, dialInPartCodec } from "#runtime/invoker/index";
import { stub } from "../../unit/stub.ts";
import { TestIngress } from "./support.ts";

const PREFIX_BYTES = 5;
const HANDLERS = { onHead() {}, onData() {}, onEnd() {}, onError() {} };
const bodyOf = (length: number) => Buffer.from(Array.from({ length }, (_, i) => i % 251));

async function start() {
  const dialIns = new DialIns();
  const service = { nodeId: 1, findProblem: () => undefined, carry: dialIns.carry.bind(dialIns) };
  const { ingress, port } = await new TestIngress({
    dialIns: stub<DialInService>(service),
  }).start();
  const client = connect(`http://127.0.0.1:${port}`);
  const transport = dialIns.transportTo("away");
  onTestFinished(async () => {
    client.destroy();
    await transport.close();
    await ingress.close();
  });
  /** Resolves when all that the server has written so far has arrived. */
  const settle = async () => {
    for (let i = 0; i < 2; i++) await new Promise((resolve) => client.ping(resolve));
  };
  /** Opens a stream of a worker, and gives it a request whose head arrives. */
  const dial = async () => {
    const stream = client.request({
      ":method": "POST",
      ":path": "/stet.deployment.v1.DialIn/Serve",
      "content-type": "application/grpc",
      "stet-name": "away",
    });
    const chunks: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", () => undefined);
    const whenSendable = vi.fn((): Promise<void> | undefined => undefined);
    const head = { method: "POST", path: "/", headers: [], whenSendable } as const;
    const request = transport.open(head, HANDLERS);
    await once(stream, "data");
    const parts = () => partsOf(Buffer.concat(chunks)).slice(1);
    const received = () => Buffer.concat(parts().flatMap(({ data }) => data ?? []));
    /** Returns the function that ends the doubt. */
    const freeze = () => {
      const { promise, resolve } = Promise.withResolvers<void>();
      whenSendable.mockReturnValue(promise);
      return (isDeposed: boolean) => {
        whenSendable.mockReturnValue(undefined);
        if (isDeposed) request.reset();
        resolve();
      };
    };
    return { stream, request, parts, received, freeze, whenSendable };
  };
  return { dial, settle, client };
}

function partsOf(bytes: Buffer) {
  const parts = [];
  for (let start = PREFIX_BYTES; start <= bytes.length;) {
    const end = start + bytes.readUInt32BE(start - 4);
    if (end <= bytes.length) parts.push(dialInPartCodec.decode(bytes.subarray(start, end)));
    start = end + PREFIX_BYTES;
  }
  return parts;
}

/** Resolves when the server has taken what was written, and before the turn's write. */
const whenTaken = () => Promise.resolve().then(() => new Promise(process.nextTick));

test.each([
  [10, "leads"],
  [10, "is deposed"],
  [300_000, "leads"],
  [300_000, "is deposed"],
])("a node freezes with %i bytes in its output, and then %s", async (size, fate) => {
  const { dial, settle } = await start();
  const [held, other] = [await dial(), await dial()];
  const body = bodyOf(size);

  held.request.write(body.subarray(0, -3));
  await whenTaken();
  const thaw = held.freeze();
  await turn();
  held.request.write(body.subarray(-3));
  other.request.write(bodyOf(100_000));
  await expect.poll(() => other.received().length).toBe(100_000);
  held.whenSendable.mockClear();
  await settle();
  // A held stream waits for its guard, and does not try again with each write.
  expect([held.parts(), held.whenSendable.mock.calls]).toEqual([[], []]);
  thaw(fate === "is deposed");

  if (fate === "leads") await expect.poll(() => held.received().equals(body)).toBe(true);
  else await expect.poll(() => held.stream.rstCode).toBe(constants.NGHTTP2_CANCEL);
  await settle();
  expect(held.received().length).toBe(fate === "leads" ? size : 0);
});

test.each(["leads", "is deposed"])(
  "a node freezes while a request waits for a busy worker's window, and then %s",
  async (fate) => {
    const { dial, settle } = await start();
    const { stream, request, received, freeze } = await dial();
    const body = bodyOf(1_000_000);
    stream.pause();
    request.write(body);
    await settle();
    await settle();
    const takenBytes = stream.readableLength;

    const thaw = freeze();
    stream.resume();
    await settle();
    const beforeBytes = received().length;
    thaw(fate === "is deposed");

    expect(beforeBytes).toBeLessThanOrEqual(takenBytes + 65_536);
    if (fate === "leads") await expect.poll(() => received().equals(body)).toBe(true);
    else await expect.poll(() => stream.rstCode).toBe(constants.NGHTTP2_CANCEL);
    await settle();
    expect(received().length).toBe(fate === "leads" ? body.length : beforeBytes);
  },
);

test("bytes that were held once are guarded until the last is written", async () => {
  const { dial, settle, client } = await start();
  const { stream, request, parts, freeze } = await dial();
  request.write(bodyOf(40_000));
  await whenTaken();
  const thaw = freeze();
  await new Promise((resolve) => client.settings({ initialWindowSize: 10_000 }, resolve));
  stream.pause();
  thaw(false);
  await settle();

  freeze();
  stream.resume();
  client.settings({ initialWindowSize: 65_535 });
  await settle();
  await settle();

  expect(parts()).toEqual([]);
});

test("a node that learns of its successor before the turn's write sends nothing", async () => {
  const { dial } = await start();
  const { stream, request, parts, freeze } = await dial();

  request.write(bodyOf(10));
  await whenTaken();
  const thaw = freeze();
  request.write(bodyOf(10));
  await whenTaken();
  thaw(true);
  await once(stream, "end");

  expect(parts()).toEqual([]);
});

test("heartbeats pass while the next part of a request is held", async () => {
  const { dial } = await start();
  const { stream, request, parts, freeze } = await dial();
  request.write(bodyOf(10));
  await once(stream, "data");

  freeze();
  request.write(bodyOf(10));
  stream.write(EMPTY_MESSAGE);
  await once(stream, "data");

  expect(parts().map(({ data }) => data?.length)).toEqual([10, undefined]);
});
