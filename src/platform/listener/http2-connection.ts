/** Options and workarounds that every server based on `node:http2` needs. */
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
 * The defaults assume one browser per connection, but a gateway multiplexes many callers. With the
 * defaults, seven unread responses of 1.5 MB, or 33 cancelled calls per second, would end the calls
 * of all other callers. Other limits apply instead: a setting bounds the streams, and a budget over
 * all connections bounds the unread responses.
 */
export const HTTP2_SESSION_LIMITS: ServerOptions = {
  /** The megabytes that a session may hold before it refuses streams. */
  maxSessionMemory: 1_000_000,
  /** The sustained rate per second, and the burst, of cancelled calls. */
  streamResetRate: 10_000,
  streamResetBurst: 100_000,
  /**
   * Tolerates streams above the concurrency limit, which a client opens before it has received that
   * limit.
   */
  maxSessionRejectedStreams: 100_000,
};

/**
 * Pushes the bytes already read back into a socket, for HTTP/2 servers that read the socket
 * themselves.
 */
export function pushBackReadBytes(socket: Socket, first: Buffer): Socket {
  // Pause the socket so that it buffers the pushed-back bytes instead of emitting them. The HTTP/2
  // server takes over that buffer with the socket.
  socket.pause();
  // Close the socket when the client half-closes, since an HTTP/2 session does not notice that.
  socket.allowHalfOpen = false;
  socket.unshift(first);
  // Some proxies use HTTP/2 over TLS without ALPN, which `node:http2` would refuse.
  if ("alpnProtocol" in socket && socket.alpnProtocol === false) socket.alpnProtocol = "h2";
  return socket;
}

/**
 * Calls `callback` once a connection has had no traffic for between one and two times
 * `idleMs`.
 *
 * `session.setTimeout` would also work, but keeps a closed session in memory for the whole timeout.
 */
export function onSessionIdle(
  session: ServerHttp2Session,
  idleMs: number,
  callback: () => void,
): void {
  const { socket } = session;
  let movedBytes = 0;
  const timer = setInterval(() => {
    // A destroyed session has no socket, even before it emits `close`.
    if (session.destroyed) return;
    const bytes = socket.bytesRead + socket.bytesWritten;
    if (bytes === movedBytes) callback();
    movedBytes = bytes;
  }, idleMs).unref();
  session.on("close", () => clearInterval(timer));
}

/** The time that a client gets to read a response before its upload is reset. */
const READING_MS = 500;

/**
 * Discards the rest of an unread request body, and resets the stream shortly after the response has
 * been sent.
 *
 * curl 7 and nginx drop a response that is immediately followed by a reset, and `node:http2` sends
 * such a reset unless the body is read.
 */
export function discardUnreadUpload(stream: ServerHttp2Stream): void {
  if (stream.readableEnded || stream.endAfterHeaders) return;
  stream.resume();
  const reset = () => stream.close(constants.NGHTTP2_NO_ERROR);
  const resetSoon = () => void setTimeout(reset, READING_MS).unref();
  if (stream.writableFinished) resetSoon();
  else stream.once("finish", resetSoon);
}
