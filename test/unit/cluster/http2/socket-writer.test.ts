import { once } from "node:events";
import { Duplex } from "node:stream";
import { expect, test, vi } from "vitest";
import { SocketWriter } from "#http2/socket-writer";

test.for([
  ["succeeds", undefined, 1],
  ["fails", new Error("EPIPE"), 0],
] as const)("the owner is asked for more only after a write that %s", async ([, error, calls]) => {
  const socket = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done(error) });
  socket.on("error", () => undefined);
  const owner = { onWritten: vi.fn(), onOverflow: vi.fn(), onFinished: vi.fn() };
  const writer = new SocketWriter(socket, owner);
  writer.output.writeRaw(new Uint8Array(9));

  writer.flush();
  socket.end();
  await once(socket, error === undefined ? "finish" : "error");

  expect(owner.onWritten).toHaveBeenCalledTimes(calls);
});
