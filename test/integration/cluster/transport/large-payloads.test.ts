// Method: real transports on the loopback interface. The tests count the bytes of all buffers that
// both nodes allocate while payloads cross the link. A budget may be lowered, but never raised.
import { randomBytes } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { appendOf, TestNode } from "./transport-harness.ts";

const TARGET = { nodeId: 2, service: "cluster.report" } as const;
const NOTHING = new Uint8Array(0);
const TOTAL_BYTES = 5_000_000;
let first: TestNode;
let second: TestNode;
let serve: (request: Uint8Array) => Uint8Array;

beforeEach(async () => {
  [first, second] = [await TestNode.start({ nodeId: 1 }), await TestNode.start({ nodeId: 2 })];
  second.transport.register(TARGET.service, async (request) => serve(request));
  // The relays would delay each lone message.
  for (const { transport, port } of [first, second]) {
    transport.identify({ ...transport.identity, advertisedAddress: `127.0.0.1:${port}` });
  }
  await first.meet(second);
});

afterEach(() => Promise.all([first.stop(), second.stop()]));

/** Each resolves with the payload as it has arrived. */
const CARRIERS = {
  async entry(payload: Uint8Array) {
    const count = second.received.items.length;
    first.transport.send(2, 7, appendOf(1, payload));
    await second.received.until(({ length }) => length > count);
    return second.received.items[count]?.message.entries[0]?.data;
  },
  async request(payload: Uint8Array) {
    let arrived: Uint8Array | undefined;
    serve = (request) => {
      arrived = request;
      return NOTHING;
    };
    await first.transport.call(TARGET, payload, {});
    return arrived;
  },
  response(payload: Uint8Array) {
    serve = () => payload;
    return first.transport.call(TARGET, NOTHING, {});
  },
};

async function countAllocatedBytes(work: () => Promise<void>): Promise<number> {
  let bytes = 0;
  const original = Uint8Array;
  const spies = (["alloc", "allocUnsafe", "allocUnsafeSlow", "concat"] as const).map((name) =>
    vi.spyOn(Buffer, name),
  );
  globalThis.Uint8Array = new Proxy(original, {
    construct(target, values) {
      if (typeof values[0] === "number") bytes += values[0];
      return Reflect.construct(target, values);
    },
  });
  try {
    await work();
    for (const { mock } of spies) for (const { value } of mock.results) bytes += value.length;
    return bytes;
  } finally {
    globalThis.Uint8Array = original;
    for (const spy of spies) spy.mockRestore();
  }
}

test.for([
  ["entry", 50_000, 1.1],
  ["entry", 1_000_000, 1.1],
  ["request", 50_000, 1.1],
  // A request beyond 256 KiB arrives in pieces, which the receiver joins.
  ["request", 1_000_000, 2.1],
  ["response", 50_000, 1.1],
  ["response", 1_000_000, 1.1],
] as const)("each %s of %d bytes allocates %d times its size", async ([kind, bytes, budget]) => {
  const payloads = Array.from({ length: TOTAL_BYTES / bytes }, () => randomBytes(bytes));
  const arrived: Uint8Array[] = [];

  const allocated = await countAllocatedBytes(async () => {
    for (const payload of payloads) arrived.push((await CARRIERS[kind](payload)) ?? NOTHING);
  });

  expect(Buffer.concat(arrived).equals(Buffer.concat(payloads))).toBe(true);
  expect(allocated / TOTAL_BYTES).toBeLessThanOrEqual(budget);
});

test("large and small payloads of one turn arrive whole and in order", async () => {
  const sizes = [1, 20_000, 0, 300_000, 9_000, 262_144, 16_384, 16_383, 5];
  const payloads = sizes.map((size) => randomBytes(size));
  const singles = payloads.map((data, at) => appendOf(at + 1, data));
  const entries = singles.flatMap((each) => each.entries);
  const messages = [...singles, { ...appendOf(1), entries, commit: 9 }];
  serve = (request) => request;

  for (const message of messages) first.transport.send(2, 7, message);
  const echoes = await Promise.all(payloads.map((each) => first.transport.call(TARGET, each, {})));
  await second.received.until(({ length }) => length === messages.length);

  const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString("base64");
  const plain = (message: (typeof messages)[number]) => ({
    ...message,
    entries: message.entries.map((entry) => ({ ...entry, data: textOf(entry.data) })),
  });
  expect(echoes.map(textOf)).toEqual(payloads.map(textOf));
  expect(second.received.items.map(({ message }) => plain(message))).toEqual(messages.map(plain));
});
