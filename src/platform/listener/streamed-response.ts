/** An answer that is sent while it is made. */
export interface StreamedResponse {
  readonly status: number;
  /** Names in lower case, alternating with values. */
  readonly headers: readonly string[];
  /**
   * Makes the body. The next part is asked for when the client has room for it. It has to end when
   * `signal` aborts: then the client does not listen any more.
   */
  parts(signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Waits in place of `room` for a client that reads slowly. A rejection cuts the response. */
  readonly untilRoom?: (room: Promise<void>) => Promise<void>;
  /** Headers behind the body, like `headers`; asked for when the last part has left. */
  readonly trailers?: () => readonly string[];
}

/** The way to the client of one answer. */
export interface PartSink {
  /** Aborts when the client has left. */
  readonly signal: AbortSignal;
  /** Resolves when there is room for the next part, or no reader left. */
  send(part: Uint8Array): Promise<void> | undefined;
}

/** Sends a body part by part. Resolves at its end, or when the client has left. */
export async function sendParts(response: StreamedResponse, sink: PartSink): Promise<void> {
  const { signal } = sink;
  for await (const part of response.parts(signal)) {
    if (signal.aborted) return;
    // Framings take an empty part for the end.
    const room = part.length > 0 ? sink.send(part) : undefined;
    if (room !== undefined) await (response.untilRoom?.(room) ?? room);
  }
}
