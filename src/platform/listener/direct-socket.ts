/**
 * Reads and writes an accepted socket without the buffers, objects and callbacks that Node's
 * streams make for each message. This relies on Node's internals. If those are missing, or the
 * socket uses TLS, it falls back to the stream.
 */
import { writeSync } from "node:fs";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { allocatePooledBytes } from "#base/pooled-bytes";

interface Handle {
  readonly fd: number;
  useUserBuffer?(buffer: Uint8Array): void;
}

/** All sockets read into this buffer, and each read is copied out before the next. */
const reads = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * The methods of `Readable`, used instead of the socket's because they respect the stream's buffer
 * limit. With `onread`, a socket's own methods ignore that limit: each `resume` starts another
 * read, and `pause` hides that the client has disconnected.
 */
const { pause, read, resume } = Readable.prototype;

function plainHandleOf(socket: Socket): Handle | undefined {
  const inner = socket as { readonly _handle?: Handle | null; readonly encrypted?: true };
  return inner.encrypted ? undefined : (inner._handle ?? undefined);
}

/**
 * Like `socket.on("data", receive)`, but bypasses the stream where possible. It sets the same
 * internals as the option `onread`, which Node offers only for outgoing connections.
 */
export function readSocketDirectly(socket: Socket, receive: (bytes: Buffer) => void): void {
  socket.on("data", receive);
  const handle = plainHandleOf(socket);
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === "kBuffer");
  const callback = symbols.find(({ description }) => description === "kBufferCb");
  if (handle?.useUserBuffer === undefined || buffer === undefined || callback === undefined) return;
  const onRead = (count: number): boolean => {
    const memory = allocatePooledBytes(count);
    const bytes = Buffer.from(memory.buffer, memory.byteOffset, count);
    reads.copy(bytes, 0, 0, count);
    // Preserve the order: if the stream has buffered data or is paused, pass the bytes through it.
    if (socket.readableLength > 0 || socket.readableFlowing !== true) return socket.push(bytes);
    receive(bytes);
    return true;
  };
  Object.assign(socket, { [buffer]: reads, [callback]: onRead, pause, read, resume });
  handle.useUserBuffer(reads);
}

/** Like `socket.write`, but the caller may reuse the bytes as soon as it returns. */
export function writeSocketDirectly(socket: Socket, bytes: Uint8Array): boolean {
  const fd = plainHandleOf(socket)?.fd ?? -1;
  let written = 0;
  if (fd >= 0 && socket.writable && socket.writableLength === 0) {
    try {
      written = writeSync(fd, bytes, 0, bytes.length);
    } catch {
      // The send buffer is full or the connection is broken. `socket.write` below waits, or reports
      // the error.
    }
  }
  return written === bytes.length || socket.write(Buffer.from(bytes.subarray(written)));
}
