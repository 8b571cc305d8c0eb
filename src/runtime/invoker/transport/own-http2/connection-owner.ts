import type { RequestLimit } from "../request-limit.ts";
import type { TransportError } from "../transport.ts";
import type { Http2Connection } from "./connection.ts";
import type { ResponseHead } from "./response-head.ts";
import type { Http2Stream } from "./stream.ts";

/** The pool's callbacks. None is called synchronously from a call that the pool makes. */
export interface ConnectionOwner {
  readonly requestLimit: RequestLimit;
  onReady(connection: Http2Connection, remoteAddress: string | undefined): void;
  /** Called with the head of each response, before its stream gets it. */
  onResponse(connection: Http2Connection, stream: Http2Stream, head: ResponseHead): void;
  onStreamClosed(stream: Http2Stream): void;
  /**
   * Called when the connection may have capacity for another stream, or its limit on streams has
   * changed.
   */
  onSlotsChanged(connection: Http2Connection): void;
  /** The connection accepts no more streams. */
  onDraining(connection: Http2Connection): void;
  /** Called once, when the connection has closed. `error` is set only if it never became ready. */
  onClosed(connection: Http2Connection, error: TransportError | undefined): void;
}
