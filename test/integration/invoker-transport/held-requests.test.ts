// A guard holds a request back, and something else happens meanwhile.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { type Peer, Recorder, startHttp2, startRaw, until } from "./peers.ts";

function connect(peer: Peer, protocol: "h2" | "http1") {
  const uri = `http://127.0.0.1:${peer.port}`;
  const transport = createTransport({ uri, protocol }, { connectionsMax: 1 });
  onTestFinished(() => transport.close().then(peer.stop));
  const whenSendable = vi.fn((): Promise<void> | undefined => undefined);
  const post = (isGuarded = true) => {
    const recorder = new Recorder();
    const request = { method: "POST", path: "/", headers: [] } as const;
    const stream = transport.open(isGuarded ? { ...request, whenSendable } : request, recorder);
    return { recorder, stream };
  };
  return { post, holdOnce: () => whenSendable.mockReturnValueOnce(new Promise(() => {})) };
}

test.each([
  ["silently", ""],
  ["with 408", "HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\n\r\n"],
])("HTTP/1.1 resends a held request whose idle connection is closed %s", async (_, last) => {
  let connections = 0;
  const peer = await startRaw((socket) => {
    socket.once("data", () => socket.end("HTTP/1.1 204 No Content\r\n\r\n"));
    if (++connections === 1) void sleep(1_100).then(() => socket.end(last));
  });
  const { post, holdOnce } = connect(peer, "http1");
  holdOnce();

  const { recorder, stream } = post();
  stream.end();
  await recorder.over();

  expect([recorder.status, connections]).toEqual([204, 2]);
});

test("HTTP/2 drops the unwritten bytes of a reset stream, and keeps their window", async () => {
  const received: number[] = [];
  const peer = await startHttp2((stream) => {
    stream.on("data", ({ length }) => received.push(length));
    stream.respond({ ":status": 200 });
  });
  const { post, holdOnce } = connect(peer, "h2");
  const { recorder, stream } = post();
  await recorder.head();
  holdOnce();

  stream.write(Buffer.alloc(65_535));
  stream.reset();
  post(false).stream.write(Buffer.alloc(7));
  await until(() => received.length > 0);

  expect([received, stream.bufferedBytes]).toEqual([[7], 0]);
});
