/** Reads the messages of a streamed request body, and writes streamed responses. */

import type { ByteBudget } from "#async/byte-budget";
import { ByteGatherer } from "#base/byte-gatherer";
import { BodyError } from "#platform/listener/server-exchange";
import type { StreamedResponse } from "#platform/listener/streamed-response";
import { IngressError } from "#runtime/submit/ingress-error";
import { overloadedError } from "#runtime/submit/routing-failure";
import { ingressErrorOfBodyError } from "../http/ingress-request.ts";
import { type GrpcFormat, toBase64Body } from "./grpc-format.ts";
import { okTrailers, refusalTrailers } from "./grpc-status.ts";
import {
  endOfFirstFrame,
  frameGrpcMessage,
  MESSAGE_PREFIX_BYTES,
  type MessageReadOptions,
  messageTooLargeError,
  OVERSIZED_PEEK_BYTES,
  peekOversizedMessage,
  readUnaryMessage,
  trailersFrame,
} from "./message-frame.ts";

/** Maximum time that a client may stall in the middle of a message. */
const UNFINISHED_MS = 60_000;

/** Limits for reading the messages of a stream. */
export interface MessageStreamOptions extends MessageReadOptions {
  /** Counts the buffered bytes of incomplete messages, across all streams. */
  readonly budget: ByteBudget;
  readonly unfinishedMs?: number;
  /**
   * Receives the first bytes of an oversized message, which is then skipped. Without it, such a
   * message ends the stream.
   */
  readonly onTooLarge?: OversizedMessageHandler | undefined;
}

/** Handles an oversized message. Rejects if the stream cannot continue without that message. */
export type OversizedMessageHandler = (beginning: Uint8Array) => Promise<void>;

/**
 * Yields the messages of a stream as they arrive.
 *
 * @throws IngressError, BodyError
 */
export async function* readMessages(
  parts: AsyncIterable<Uint8Array>,
  options: MessageStreamOptions,
): AsyncGenerator<Uint8Array> {
  const { budget, onTooLarge, unfinishedMs = UNFINISHED_MS } = options;
  const source = parts[Symbol.asyncIterator]();
  const held = new ByteGatherer();
  const hold = (bytes: Uint8Array): void => {
    if (!budget.take(bytes.length)) throw overloadedError();
    held.add(bytes);
  };
  let wantedBytes = MESSAGE_PREFIX_BYTES;
  /** Bytes of an oversized message that have yet to arrive, and will be discarded. */
  let unwantedBytes = 0;
  try {
    for (;;) {
      const arriving = source.next();
      const isBetween = held.byteCount === 0 && unwantedBytes === 0;
      const part = await (isBetween ? arriving : inTime(arriving, unfinishedMs));
      if (part.done === true) break;
      const wanted = part.value.subarray(unwantedBytes);
      unwantedBytes -= part.value.length - wanted.length;
      if (wanted.length === 0) continue;
      hold(wanted);
      if (held.byteCount < wantedBytes) continue;
      budget.release(held.byteCount);
      let rest = held.take();
      for (;;) {
        const end = endOfFirstFrame(rest);
        const isTooLarge = end - MESSAGE_PREFIX_BYTES > options.bytesMax;
        if (isTooLarge && onTooLarge === undefined) throw messageTooLargeError(options);
        wantedBytes = isTooLarge ? Math.min(end, MESSAGE_PREFIX_BYTES + OVERSIZED_PEEK_BYTES) : end;
        if (wantedBytes > rest.length) break;
        const message = await readOrLeave(rest.subarray(0, end), isTooLarge, options);
        if (message !== undefined) yield message;
        unwantedBytes = Math.max(0, end - rest.length);
        rest = rest.subarray(end);
      }
      if (rest.length > 0) hold(rest);
    }
  } finally {
    budget.release(held.byteCount);
  }
  if (held.byteCount + unwantedBytes === 0) return;
  throw new IngressError("BODY_UNREADABLE", "cannot read body: a message of gRPC is cut off");
}

/** Reads a message. Returns undefined if it is too large, before or after decompression. */
async function readOrLeave(
  frame: Uint8Array,
  isTooLarge: boolean,
  { onTooLarge, ...options }: MessageStreamOptions,
): Promise<Uint8Array | undefined> {
  if (onTooLarge === undefined) return await readUnaryMessage(frame, options);
  try {
    if (!isTooLarge) return await readUnaryMessage(frame, options);
  } catch (error) {
    if (!(error instanceof IngressError) || error.code !== "PAYLOAD_TOO_LARGE") throw error;
  }
  await onTooLarge(peekOversizedMessage(frame));
  return undefined;
}

async function inTime<T>(arriving: Promise<T>, timeoutMs: number): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const text = `cannot read body: a message is not complete after ${timeoutMs / 1000} s`;
  const timer = setTimeout(() => reject(new IngressError("REQUEST_TIMED_OUT", text)), timeoutMs);
  try {
    return await Promise.race([arriving, late]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Streams responses as they are produced. An error that ends them becomes the stream's gRPC status.
 */
export function streamGrpcResponse(
  format: GrpcFormat,
  answers: (signal: AbortSignal) => AsyncIterable<Uint8Array>,
  headers: readonly string[] = [],
): StreamedResponse {
  const pack = (frame: Uint8Array) => (format.isText ? toBase64Body(frame) : frame);
  let trailers = okTrailers();
  return {
    status: 200,
    headers: ["content-type", format.contentType, ...headers],
    async *parts(signal) {
      try {
        for await (const answer of answers(signal)) yield pack(frameGrpcMessage(answer));
      } catch (error) {
        // A client that disconnects is not a server error.
        if (error instanceof BodyError && error.reason === "aborted") return;
        const refusal = error instanceof BodyError ? ingressErrorOfBodyError(error) : error;
        if (!(refusal instanceof IngressError)) throw error;
        const { code, message, headers } = refusal;
        trailers = [...refusalTrailers(code, message, { headers }), ...headers];
      }
      if (format.isWeb) yield pack(trailersFrame(trailers));
    },
    trailers: () => (format.isWeb ? [] : trailers),
  };
}
