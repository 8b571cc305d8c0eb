/**
 * Reads and writes a connected socket without the buffers, objects and callbacks that Node's
 * streams make for each message. This relies on Node's internals. If those are missing, or the
 * socket uses TLS, it falls back to the stream.
 */
import { writeSync } from "node:fs";
import { type Duplex, Readable } from "node:stream";
import { allocatePooledBytes } from "#base/pooled-bytes";

interface Handle {
  readonly fd: number;
  useUserBuffer?(buffer: Uint8Array): void;
}

interface SocketInternals {
  readonly _handle?: Handle | null;
  readonly encrypted?: true;
  readonly connecting?: boolean;
}

/** All sockets read into this buffer, and each read is copied out before the next. */
const reads = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * The methods of `Readable`, used instead of the socket's because they respect the stream's buffer
 * limit. With `onread`, a socket's own methods ignore that limit: each `resume` starts another
 * read, and `pause` hides that the client has disconnected.
 */
const { pause, read, resume } = Readable.prototype;

function plainHandleOf(socket: Duplex): Handle | undefined {
  const inner = socket as Duplex & SocketInternals;
  // A write to a socket that still connects would consume the error that Node waits for.
  return inner.encrypted || inner.connecting ? undefined : (inner._handle ?? undefined);
}

/**
 * Like `socket.on("data", receive)`, but bypasses the stream where possible. It sets the same
 * internals as the option `onread`, which Node offers only for outgoing connections.
 * @param ownership `borrowed` saves a copy, but the bytes are valid only during the call
 */
export function readSocketDirectly(
  socket: Duplex,
  receive: (bytes: Buffer) => void,
  ownership: "owned" | "borrowed" = "owned",
): void {
  socket.on("data", receive);
  const handle = plainHandleOf(socket);
  const symbols = Object.getOwnPropertySymbols(socket);
  const buffer = symbols.find(({ description }) => description === "kBuffer");
  const callback = symbols.find(({ description }) => description === "kBufferCb");
  if (handle?.useUserBuffer === undefined || buffer === undefined || callback === undefined) return;
  const onRead = (count: number): boolean => {
    // Preserve the order: if the stream has buffered data or is paused, pass the bytes through it.
    const isHeld = socket.readableLength > 0 || socket.readableFlowing !== true;
    if (ownership === "borrowed" && !isHeld) {
      receive(reads.subarray(0, count));
      return true;
    }
    const memory = allocatePooledBytes(count);
    const bytes = Buffer.from(memory.buffer, memory.byteOffset, count);
    reads.copy(bytes, 0, 0, count);
    if (isHeld) return socket.push(bytes);
    receive(bytes);
    return true;
  };
  Object.assign(socket, { [buffer]: reads, [callback]: onRead, pause, read, resume });
  handle.useUserBuffer(reads);
}

/** Like `socket.write`, but the caller may reuse the bytes as soon as it returns. */
export function writeSocketDirectly(socket: Duplex, bytes: Uint8Array): boolean {
  const written = tryWriteSocket(socket, bytes);
  return written === bytes.length || socket.write(Buffer.from(bytes.subarray(written)));
}

/**
 * Writes as much as the kernel takes at once, and returns that number of bytes. The caller passes
 * the rest to `socket.write`, which waits for space or reports a broken connection.
 */
export function tryWriteSocket(socket: Duplex, bytes: Uint8Array): number {
  const fd = plainHandleOf(socket)?.fd ?? -1;
  if (fd < 0 || !socket.writable || socket.writableLength > 0) return 0;
  try {
    return writeSync(fd, bytes, 0, bytes.length);
  } catch {
    return 0;
  }
}
