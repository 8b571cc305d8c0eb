/**
 * The interface through which the invoker talks to deployments. Each wire protocol implements it.
 *
 * It uses callbacks, since a promise per event would cost more than the event itself. Callbacks run
 * in the event loop tick in which the bytes arrived, and must not throw: an exception from a
 * callback is a bug, and closes the whole connection.
 */

import { errorMessage } from "#base/error-message";
import type { WatchedQueue } from "#base/watched-queue";

/** The address of a deployment, as registered: `http://host:port/prefix?query`. */
export interface DeploymentAddress {
  readonly uri: string;
  /** "h2": HTTP/2 (prior knowledge or ALPN, which may answer http/1.1); "http1": HTTP/1.1 only. */
  readonly protocol: "h2" | "http1";
}

/** Header fields of a response, by lower-case name; repeated fields are joined with ", ". */
export type ResponseHeaders = ReadonlyMap<string, string>;

/**
 * The reason why a stream ended without a complete response. Match on the code, not the message.
 */
export type TransportErrorCode =
  | "ADDRESS_FORBIDDEN"
  | "ALPN_MISMATCH"
  | "BODY_TOO_LARGE"
  | "CONNECTION_LOST"
  | "CONNECT_FAILED"
  | "CONNECT_TIMEOUT"
  | "GOAWAY"
  | "ID_TOKEN_FAILED"
  | "INVALID_REQUEST"
  | "KEEP_ALIVE_TIMEOUT"
  | "LAMBDA_FAILED"
  | "LAMBDA_REFUSED"
  | "PROTOCOL_ERROR"
  | "PROXY_REFUSED"
  | "QUEUE_FULL"
  | "SEND_QUEUE_FULL"
  | "STREAM_REFUSED"
  | "STREAM_RESET"
  | "TIMEOUT"
  | "TRANSPORT_CLOSED";

/** A failure of the transport; never a statement about what the handler did. */
export class TransportError extends Error {
  override readonly name = "TransportError";
  readonly code: TransportErrorCode;
  /** True if the peer certainly did not process any part of the request. */
  readonly retrySafe: boolean;
  /** The HTTP/2 error code that the peer sent, when there was one. */
  readonly http2Code: number | undefined;

  constructor(
    code: TransportErrorCode,
    message: string,
    options: {
      readonly retrySafe?: boolean;
      readonly http2Code?: number | undefined;
      readonly cause?: unknown;
    } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.retrySafe = options.retrySafe ?? false;
    this.http2Code = options.http2Code;
  }
}

/**
 * True if the error proves that the request never reached a handler. A reused connection that
 * closes during a request is no such proof, although the request is resent.
 */
export function provesHandlerNeverRan({ code, retrySafe }: TransportError): boolean {
  return (retrySafe && code !== "CONNECTION_LOST") || UNSENT_CODES.has(code);
}

/**
 * Maps a transport error to Restate's error code for a failed attempt. A full queue on this node,
 * or a body too large for Lambda, is not reported as an unreachable deployment (RT0010).
 */
export function documentedCodeOf({ code }: TransportError): string {
  if (code === "BODY_TOO_LARGE") return "RT0019";
  if (code === "ID_TOKEN_FAILED") return code;
  return code === "QUEUE_FULL" || code === "SEND_QUEUE_FULL" ? "RT0006" : "RT0010";
}

const UNSENT_CODES: ReadonlySet<TransportErrorCode> = new Set([
  "ADDRESS_FORBIDDEN",
  "INVALID_REQUEST",
  "PROXY_REFUSED",
  "QUEUE_FULL",
]);

/**
 * The HTTP statuses that SDKs, proxies and the Lambda API return only if they have not run a
 * handler.
 */
export const HANDLER_NEVER_RAN_STATUSES: ReadonlySet<number> = new Set([
  401, 403, 404, 405, 413, 415, 429,
]);

/**
 * True if the handler may keep running after its stream has failed, because the connection broke or
 * this side gave up. A peer that closes the connection or the stream has ended the handler.
 */
export function handlerMayOutliveStream({ code, cause }: TransportError): boolean {
  if (code === "CONNECTION_LOST") return cause !== undefined;
  return (
    code === "KEEP_ALIVE_TIMEOUT" ||
    code === "PROTOCOL_ERROR" ||
    code === "SEND_QUEUE_FULL" ||
    code === "TRANSPORT_CLOSED"
  );
}

/**
 * Returns an error's message. An `AggregateError`, from trying several addresses, has its messages
 * inside.
 */
export function describeNetworkError(error: Error): string {
  if (error instanceof AggregateError && error.errors.length > 0) {
    return error.errors.map(errorMessage).join(", ");
  }
  return error.message === "" ? error.name : error.message;
}

/**
 * Receives the response. Order: `onHead` at most once, `onData` any number of times, then exactly
 * one of `onEnd` and `onError`. No callback runs inside `Transport.open`, and none at all after
 * `RequestStream.reset`.
 */
export interface StreamHandlers {
  /** Delivers the status and headers. The `headers` object may be shared between responses. */
  onHead(status: number, headers: ResponseHeaders): void;
  /**
   * Delivers a part of the body. `chunk` is a slice of the receive buffer and is valid only during
   * the call, so copy it to keep it.
   */
  onData(chunk: Uint8Array): void;
  /** Delivers the trailers, if there are any, before `onEnd`. */
  onTrailers?(headers: ResponseHeaders): void;
  /**
   * Clean end of the response. The request side is closed as well after this returns; later calls
   * on the stream do nothing.
   */
  onEnd(): void;
  onError(error: TransportError): void;
  /** Called when `bufferedBytes` has fallen back to zero after a `write` returned false. */
  onDrain?(): void;
  /**
   * Called when the worker announces that it is leaving, as with a GOAWAY. The stream stays open,
   * and the worker waits for its end.
   */
  onLeaving?(): void;
}

/** The request side of a stream. All methods are safe to call, and ignored, once it has ended. */
export interface RequestStream {
  /**
   * Sends body bytes. The bytes are referenced until sent, so they must not change afterwards.
   *
   * @returns false when the caller should wait for `onDrain`; the data is accepted all the same.
   * Past the hard limit of `TransportLimits.sendQueueBytesMax` the stream fails (SEND_QUEUE_FULL).
   */
  write(data: Uint8Array | readonly Uint8Array[]): boolean;
  /** Half-closes the request; what was written before is still sent. */
  end(): void;
  /** Abandons the stream: RST_STREAM CANCEL, or the connection dropped on HTTP/1.1. */
  reset(): void;
  /** Body bytes accepted and not yet handed to the connection. */
  readonly bufferedBytes: number;
  /**
   * True while the deployment has the request but sends nothing until its handler is done, so the
   * invoker cannot see whether a step is running. The transport must bound this time, since the
   * abort timeout does not run meanwhile.
   */
  readonly hidesSteps?: boolean;
  /** Stops `onData` and `onEnd`; the peer is held back by the flow-control window. */
  pauseReading(): void;
  /** Restarts delivery, from a later tick and never inside this call. */
  resumeReading(): void;
  /**
   * Tells the transport how the call has gone, for its choice of workers. Unlike the other methods,
   * it also works after the end. `failure` is undefined for a success.
   */
  noteOutcome?(failure: string | undefined): void;
}

export interface TransportRequest {
  readonly method: "POST" | "GET";
  /** The complete request target; see `deploymentPath`. */
  readonly path: string;
  /**
   * Fields that are the same for many requests. Pass the same array object every time: its
   * encoding is cached by identity, so the array must not change.
   */
  readonly staticHeaders?: readonly (readonly [name: string, value: string])[];
  /** Fields of this request; lower-case names, values without line breaks. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  /**
   * HTTP/1.1 only: if true, `onHead` is called before `onError` even for a response head that is
   * too large or malformed.
   */
  readonly takesBrokenHead?: boolean;
  /**
   * HTTP/2 only: the stream outlasts a missed ping, since a step may block its process. Its
   * connection then takes no more streams, and the caller must bound the wait.
   */
  readonly isPatient?: boolean | undefined;
  /** HTTP/2 only: called when a request that waited for a connection, or for its ping, is sent. */
  readonly onDequeued?: () => void;
  /**
   * If set, the peer is asked to confirm that it has the request, and this is called when it does.
   * Many servers hold back the head of a response until its first body bytes. Only HTTP/1.1 and
   * dial-in transports support this.
   */
  readonly onReceived?: (() => void) | undefined;
  /**
   * A transport calls this just before it sends body bytes that have waited in it. If that returns
   * a promise, the bytes wait for it too. The caller resets the stream first if they are stale.
   */
  readonly whenSendable?: SendGuard | undefined;
}

export type SendGuard = () => Promise<void> | undefined;

/** Calls `send` as soon as the guard allows it, which is usually before this function returns. */
export function sendGuarded(guard: SendGuard | undefined, send: () => void): void {
  const allowed = guard?.();
  if (allowed === undefined) send();
  else void allowed.then(() => sendGuarded(guard, send));
}

/** Statistics of one transport: current gauges, and totals since its creation. */
export interface TransportStats {
  readonly connections: number;
  readonly connecting: number;
  readonly streamsActive: number;
  readonly streamsQueued: number;
  /**
   * True if some connection has a free stream slot. Queued streams then wait only for a ping's
   * acknowledgement or for a less busy connection.
   */
  readonly hasFreeSlots?: boolean;
  readonly connectionsOpenedTotal: number;
  /** The streams that wait for a connection, if the transport queues them itself. */
  readonly queue?: WatchedQueue;
  /** Lists the workers that the transport can tell apart. */
  readonly workers?: () => readonly WorkerStatus[];
}

/** What one transport knows of a worker: a process, or an address with all that are behind it. */
export interface WorkerStatus {
  /** The name that the worker gives itself, or else its address. Treat it as a user's text. */
  readonly name: string;
  /** The address at which it is reached. Workers that dial in have none. */
  readonly address: string | undefined;
  readonly state: "new" | "ready" | "sick" | "leaving" | "down";
  readonly openCalls: number;
  /** The calls and failures since the transport has known the worker. */
  readonly calls: number;
  readonly failures: number;
  readonly lastFailure: string | undefined;
}

/** A pool of connections to one deployment. */
export interface Transport {
  /** Starts a request. Failures, even immediate ones, are reported through `onError`. */
  open(request: TransportRequest, handlers: StreamHandlers): RequestStream;
  /** Fails all open streams with TRANSPORT_CLOSED, and resolves when every socket is closed. */
  close(): Promise<void>;
  stats(): TransportStats;
}
