import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { readSocketDirectly, writeSocketDirectly } from "#async/direct-socket";

let client: Socket;
let accepted: Socket;

beforeEach(async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  client = connect((server.address() as AddressInfo).port, "127.0.0.1");
  [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
  server.close();
});

afterEach(() => {
  client.destroy();
  accepted.destroy();
});

test("the pinned Node lets both directions bypass its streams", async () => {
  const [push, write] = [vi.spyOn(accepted, "push"), vi.spyOn(accepted, "write")];
  readSocketDirectly(accepted, (bytes) => writeSocketDirectly(accepted, bytes));

  client.write("ping");

  expect(String(await once(client, "data"))).toBe("ping");
  expect([push.mock.calls, write.mock.calls]).toEqual([[], []]);
});

test("reads keep their order and contents through pauses, after what was buffered", async () => {
  const sent = randomBytes(1_000_000);
  client.write(sent.subarray(0, 100));
  await expect.poll(() => accepted.readableLength).toBe(100);
  const parts: Buffer[] = [];

  readSocketDirectly(accepted, (bytes) => {
    parts.push(bytes);
    accepted.pause();
    setImmediate(() => accepted.resume());
  });
  client.end(sent.subarray(100));

  await once(accepted, "end");
  expect(Buffer.concat(parts).equals(sent)).toBe(true);
});

test("writes keep their order and contents when the client reads slowly", async () => {
  const sent = randomBytes(20_000_000);
  const reused = Buffer.alloc(10_000);
  const received = buffer(client);
  let fullCount = 0;

  for (let at = 0; at < sent.length; at += reused.length) {
    sent.copy(reused, 0, at);
    if (writeSocketDirectly(accepted, reused)) continue;
    fullCount++;
    await new Promise(setImmediate);
  }
  accepted.end();

  expect((await received).equals(sent)).toBe(true);
  expect(fullCount).toBeGreaterThan(0);
});

test("a write to a connection that was reset is an error of its socket", async () => {
  const failed = once(accepted, "error");
  readSocketDirectly(accepted, () => undefined);
  accepted.pause();
  await once(client.resetAndDestroy(), "close");

  writeSocketDirectly(accepted, Buffer.from("late"));

  expect(await failed).toMatchObject([{ code: expect.stringMatching(/EPIPE|ECONNRESET/) }]);
});

test.each([
  ["owned", false, "ab"],
  ["borrowed", false, "bb"],
  ["borrowed", true, "ab"],
] as const)("two %s reads, with a pause (%s), later hold %s", async (ownership, pauses, held) => {
  const parts: Buffer[] = [];
  const receive = (bytes: Buffer) => {
    if (parts.push(bytes) === 1) client.end("b");
  };
  readSocketDirectly(accepted, receive, ownership);

  client.write("a");
  if (pauses) {
    accepted.pause();
    await expect.poll(() => accepted.readableLength).toBe(1);
    accepted.resume();
  }
  await once(accepted, "end");

  expect(parts.join("")).toBe(held);
});
