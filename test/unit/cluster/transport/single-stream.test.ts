// Method: the test writes the HTTP/2 frames of the other end, in hex.
import { Duplex } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { FRAME } from "#http2/protocol";
import { SingleStream } from "../../../../cluster/transport/single-stream.ts";
import { surroundings } from "../fakes.ts";

function start() {
  const [written, messages] = [[] as Buffer[], [] as string[]];
  const write = (chunk: Buffer, _: unknown, done: () => void) => {
    written.push(Buffer.from(chunk));
    done();
  };
  const socket = new Duplex({ read() {}, write });
  const stream = new SingleStream(socket, surroundings().options.clock, {
    onHeaders: () => true,
    onMessage: (bytes) => messages.push(Buffer.from(bytes).toString("hex")),
    onEnd: (reason) => messages.push(reason),
  });
  const hear = (type: number, streamId: number, hex: string, flags = 0) => {
    const payload = Buffer.from(hex, "hex");
    socket.push(Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, streamId, ...payload]));
  };
  const takeOutput = async () => {
    for (let i = 0; i < 3; i++) await nextTurn();
    return Buffer.concat(written.splice(0));
  };
  hear(FRAME.HEADERS, 1, "88", 4);
  return { stream, messages, hear, takeOutput };
}

test.each([2, 5, 7, 11])("messages arrive whole if a frame ends after %i bytes", async (count) => {
  const { messages, hear, takeOutput } = start();
  // The first message looks like a prefix and its content.
  const [first, second] = ["0000000001aa", "bb"];
  const data = `0000000006${first}0000000001${second}`;

  for (const hex of [data.slice(0, 2 * count), data.slice(2 * count)]) hear(FRAME.DATA, 1, hex);
  await takeOutput();

  expect(messages).toEqual([first, second]);
});

test("a sender with a window gets credit for 16 MiB, once", async () => {
  const { hear, takeOutput } = start();
  await takeOutput();

  hear(FRAME.SETTINGS, 0, "f5e800000001".repeat(2));

  const frames = [
    "000006040000000000000401000000",
    "00000408000000000000f00000",
    "000000040100000000",
  ];
  expect((await takeOutput()).toString("hex")).toBe(frames.join(""));
});

test("a message keeps to the stream's credit, which no other setting changes", async () => {
  const { stream, hear, takeOutput } = start();
  hear(FRAME.SETTINGS, 0, "000400000008000300000064");
  await takeOutput();

  stream.write([Buffer.from("abcdef")], () => undefined);

  expect(String(await takeOutput())).toMatch(/abc$/);
});
