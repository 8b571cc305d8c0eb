// Method: the output writes to a list, and the receiver's decoders read that list.
import { expect, test, vi } from "vitest";
import { createMessage } from "#raft";
import { callReplyParts, readCallBatch } from "../../../../cluster/transport/calls-codec.ts";
import { sinkOfParts } from "../../../../cluster/transport/frame-queue.ts";
import type { Parts } from "../../../../cluster/transport/message-parts.ts";
import { PeerOutput } from "../../../../cluster/transport/peer-output.ts";
import { readRaftBatch } from "../../../../cluster/transport/raft-codec.ts";
import { stub } from "../../stub.ts";
import { fakeLink } from "./fake-link.ts";

const PIECE_BYTES = 256 * 1024;

function start() {
  const { world, environment } = fakeLink();
  const output = new PeerOutput(environment, 2);
  const written: Parts[] = [];
  const read = { message: vi.fn(), ping: vi.fn(), requests: vi.fn(), responses: vi.fn() };
  const raft = sinkOfParts((parts, onWritten) => {
    expect(written.push(parts)).toBeLessThan(9);
    readRaftBatch(Buffer.concat(parts), read);
    onWritten();
  });
  output.attach({ raft: stub(raft), calls: undefined });
  return { world, output, written, read };
}

test.each([
  [1, 16_383, false],
  [1, 16_384, true],
  [128, 16_384, true],
  [129, 16_384, false],
])("of %i entries, one of %i bytes leaves without a copy: %s", async (length, bytes, isShared) => {
  const { world, output, written, read } = start();
  const data = Buffer.alloc(bytes, "large");
  const entries = Array.from({ length }, (_, at) => ({
    term: 1,
    index: at + 1,
    type: "normal" as const,
    data: at === 0 ? data : Buffer.from("x"),
  }));
  const heartbeat = createMessage("heartbeat", 2);

  for (const message of [heartbeat, { ...createMessage("append", 2), entries }, heartbeat]) {
    expect(output.queueMessage(7, message)).toBe(true);
  }
  await world.runFor(0);

  const messages = read.message.mock.calls.map(([, message]) => message);
  expect(messages.map((message) => message.entries.length)).toEqual([0, length, 0]);
  expect(data.equals(messages[1].entries[0].data)).toBe(true);
  expect([written.flat().includes(data), output.raft.sentFrames]).toEqual([isShared, 3]);
});

// A large request has 15 bytes besides its payload.
test.each([
  [5, [true]],
  [PIECE_BYTES - 15, [true]],
  [PIECE_BYTES - 14, [false, true]],
  [2 * PIECE_BYTES, [false, false, true]],
])("a request of %i bytes leaves in pieces of 256 KiB, beside Raft", async (bytes, areLast) => {
  const { world, output, written, read } = start();
  const [payload, request] = [Buffer.alloc(bytes, "abc"), vi.fn()];

  void output.calls.call("s", payload, {});
  output.queueMessage(7, createMessage("heartbeat", 2));
  await world.runFor(0);

  expect(read.requests.mock.calls.map(([, isLast]) => isLast)).toEqual(areLast);
  readCallBatch(Buffer.concat(read.requests.mock.calls.map(([piece]) => piece)), stub({ request }));
  expect(payload.equals(request.mock.lastCall?.at(-1))).toBe(true);
  expect(written.flat().some(({ buffer }) => buffer === payload.buffer)).toBe(bytes > 5);
  expect([read.message.mock.calls.length, output.calls.queuedBytes]).toEqual([1, 0]);
});

test("the stream takes one batch of responses at a time, of 256 KiB at most", async () => {
  const { world, output, read } = start();
  const offer = (bytes: number) => output.takeResponses([new Uint8Array(bytes)], () => undefined);
  output.queueMessage(7, createMessage("heartbeat", 2));
  await world.runFor(0);

  expect([PIECE_BYTES + 1, PIECE_BYTES, 1].map(offer)).toEqual([false, true, false]);
  await world.runFor(0);

  expect(read.responses.mock.calls.map(([batch]) => batch.length)).toEqual([PIECE_BYTES]);
  expect(read.message).toHaveBeenCalledOnce();
});

test("a reply in parts is read like any other", () => {
  const reply = vi.fn();

  readCallBatch(Buffer.concat(callReplyParts(9, Buffer.from("ok"))), stub({ reply }));

  expect(reply.mock.calls.map(([id, bytes]) => `${id} ${Buffer.from(bytes)}`)).toEqual(["9 ok"]);
});
