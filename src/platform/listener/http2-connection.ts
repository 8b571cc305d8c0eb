/** What every user of `node:http2` has to tell it. */
import {
  constants,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type ServerOptions,
} from "node:http2";
import type { Socket } from "node:net";

/**
 * Options of `node:http2` that let many callers share a connection.
 *
 * Its defaults are made for one browser behind a connection. Behind that of a gateway are many
 * callers, and seven answers of 1.5 MB that one of them does not read, or 33 cancelled calls per
 * second, would end the calls of all others. What bytes and streams may take is bounded elsewhere:
 * streams by the setting, unread answers by a budget over all connections.
 */
export const HTTP2_SESSION_LIMITS: ServerOptions = {
  /** In megabytes: what a session may hold before it refuses streams. */
  maxSessionMemory: 1_000_000,
  /** Cancelled calls per second that go on for long, and at once. */
  streamResetRate: 10_000,
  streamResetBurst: 100_000,
  /** Streams beyond the setting, which a client opens before it has read the setting. */
  maxSessionRejectedStreams: 100_000,
};

/** Gives back what was read of a connection, for servers of HTTP/2 that read it themselves. */
export function unread(socket: Socket, first: Buffer): Socket {
  // Such a server takes over the handle and what the socket has buffered; a socket that flows
  // would emit the bytes instead of buffering them.
  socket.pause();
  // A session does not notice that its client has shut down: only this closes the socket then.
  socket.allowHalfOpen = false;
  socket.unshift(first);
  // Some proxies speak HTTP/2 over TLS without having said so, which such a server refuses.
  if ("alpnProtocol" in socket && socket.alpnProtocol === false) socket.alpnProtocol = "h2";
  return socket;
}

/**
 * Calls back when nothing has moved on a connection for that long, and up to twice as long.
 *
 * `session.setTimeout` would do it, but keeps a session that has ended in memory for all that time.
 */
export function onStandstill(
  session: ServerHttp2Session,
  standstillMs: number,
  callback: () => void,
): void {
  const { socket } = session;
  let movedBytes = 0;
  const timer = setInterval(() => {
    // Between its end and `close` it has no socket.
    if (session.destroyed) return;
    const bytes = socket.bytesRead + socket.bytesWritten;
    if (bytes === movedBytes) callback();
    movedBytes = bytes;
  }, standstillMs).unref();
  session.on("close", () => clearInterval(timer));
}

/** How long a client may read a response before its upload is reset, in milliseconds. */
const READING_MS = 500;

/**
 * Refuses what is left of an upload that is not read, behind the response.
 *
 * curl 7 and nginx drop a response that a reset follows at once, and `node:http2` sends one unless
 * the upload is read.
 */
export function stopUpload(stream: ServerHttp2Stream): void {
  if (stream.readableEnded || stream.endAfterHeaders) return;
  stream.resume();
  const reset = () => stream.close(constants.NGHTTP2_NO_ERROR);
  const resetSoon = () => void setTimeout(reset, READING_MS).unref();
  if (stream.writableFinished) resetSoon();
  else stream.once("finish", resetSoon);
}
