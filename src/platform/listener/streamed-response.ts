/**
 * Returns undefined if bytes may be written now. Otherwise they wait for its promise, which
 * resolves with false if they have become stale.
 * @param hasRest true if the server holds further bytes, which this write leaves out
 */
export type ResponseGuard = (hasRest: boolean) => Promise<boolean> | undefined;

/** A response whose body is sent while it is being produced. */
export interface StreamedResponse {
  readonly status: number;
  /** Names in lower case, alternating with values. */
  readonly headers: readonly string[];
  /**
   * Produces the body. The next part is pulled when the client can take it. The iterator must end
   * when `signal` aborts, which means that the client has disconnected.
   */
  parts(signal: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Our own HTTP/2 server asks this just before it writes parts, and resets the stream if
   * they are stale. Such a response must have trailers, since its last DATA may be dropped.
   */
  readonly whenSendable?: ResponseGuard | undefined;
  /**
   * An optional hook around each wait for a slow client, for example to add a timeout. `drained`
   * resolves when the client can take more. If the hook rejects, the response is aborted.
   */
  readonly untilDrained?: (drained: Promise<void>) => Promise<void>;
  /**
   * Returns the trailers, in the same form as `headers`. Called after the last part has been sent.
   */
  readonly trailers?: () => readonly string[];
}

/** The transport side of one streamed response. */
export interface ResponsePartSink {
  /** Aborts when the client has disconnected. */
  readonly signal: AbortSignal;
  /**
   * Sends a part. Under backpressure it returns a promise, which resolves when the next part may be
   * sent or the client has disconnected.
   */
  send(part: Uint8Array): Promise<void> | undefined;
}

/** Sends a body part by part. Resolves at its end, or when the client has disconnected. */
export async function sendResponseParts(
  response: StreamedResponse,
  sink: ResponsePartSink,
): Promise<void> {
  const { signal } = sink;
  for await (const part of response.parts(signal)) {
    if (signal.aborted) return;
    // Skip empty parts, which the framing would interpret as the end of the body.
    const drained = part.length > 0 ? sink.send(part) : undefined;
    if (drained !== undefined) await (response.untilDrained?.(drained) ?? drained);
  }
}
