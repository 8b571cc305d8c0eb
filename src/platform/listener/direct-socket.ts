/**
 * Reads and writes an accepted socket without the buffers, objects and callbacks that Node's
 * streams make for each message. Both need internals of Node. Where those are missing, and under
 * TLS, the socket is used as a stream.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { briefBytes } from "#base/brief-bytes";

interface Handle {
  readonly fd: number;
  useUserBuffer?(buffer: Uint8Array): void;
}

/** All sockets read into this buffer, and each read is copied out before the next. */
const reads = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * With `onread`, a socket's own methods start and stop reading however much its stream holds: each
 * `resume` adds a read, and `pause` hides that the client has left. These keep the stream's bound.
 */
const { pause, read, resume } = Readable.prototype;

function plainHandleOf(socket: Socket): Handle | undefined {
  const inner = socket as { readonly _handle?: Handle | null; readonly encrypted?: true };
  return inner.encrypted ? undefined : (inner._handle ?? undefined);
}

/**
 * Listens for "data". This sets what the option `onread` sets, which Node offers only for outgoing
 * connections.
 */
export function readDirectly(socket: Socket, receive: (bytes: Buffer) => void): void {
  socket.on("data", receive);
  const handle = plainHandleOf(socket);
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === "kBuffer");
  const callback = symbols.find(({ description }) => description === "kBufferCb");
  if (handle?.useUserBuffer === undefined || buffer === undefined || callback === undefined) return;
  const onRead = (count: number): boolean => {
    const room = briefBytes(count);
    const bytes = Buffer.from(room.buffer, room.byteOffset, count);
    reads.copy(bytes, 0, 0, count);
    // What the stream has read earlier comes first.
    if (socket.readableLength > 0 || socket.readableFlowing !== true) return socket.push(bytes);
    receive(bytes);
    return true;
  };
  Object.assign(socket, { [buffer]: reads, [callback]: onRead, pause, read, resume });
  handle.useUserBuffer(reads);
}

/** Like `socket.write`, but the caller may reuse the bytes at once. */
export function writeDirectly(socket: Socket, bytes: Uint8Array): boolean {
  const fd = plainHandleOf(socket)?.fd ?? -1;
  let written = 0;
  if (fd >= 0 && socket.writable && socket.writableLength === 0) {
    try {
      written = writeSync(fd, bytes, 0, bytes.length);
    } catch {
      // The connection is full or broken. The stream waits for room, or reports the error.
    }
  }
  return written === bytes.length || socket.write(Buffer.from(bytes.subarray(written)));
}
