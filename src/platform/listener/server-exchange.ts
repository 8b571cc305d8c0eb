import type { ConnectionFacts } from "./connection-facts.ts";
import type { StreamedResponse } from "./streamed-response.ts";

/** A complete response; the transport adds framing headers (`content-length`, `date`, …). */
export interface IngressResponse {
  readonly status: number;
  /** Names in lower case, alternating with values. */
  readonly headers: readonly string[];
  /** Not changed after it was handed over. */
  readonly body: Uint8Array;
  /** Headers behind the body, like `headers`; only HTTP/2 has them, HTTP/1 leaves them out. */
  readonly trailers?: readonly string[];
}

/**
 * One HTTP request whose head was read, and the one response to it: what routes see of a transport.
 *
 * A client that goes away cancels nothing: `respond` is then a call without effect. What only waits
 * for the answer hears of it through `onAbandoned`, and ends.
 */
export interface ServerExchange {
  readonly method: string;
  /** Path and query, one character per byte (Latin-1); `*`, or empty for CONNECT. */
  readonly target: string;
  /** Names in lower case, alternating with values; one character per byte (Latin-1). */
  readonly headers: readonly string[];
  /** Announced body size in bytes; undefined if the body is chunked or absent. */
  readonly contentLength: number | undefined;
  readonly httpVersion: 1 | 2;
  /** Over which the client asks. */
  readonly connection: ConnectionFacts;
  /**
   * The whole body, at once if it has arrived with the head. The caller may keep it.
   *
   * Rejects with `BodyError`. Called at most once; a body that is not read is discarded.
   *
   * @param bytesMax a lower bound than that of the port
   */
  readBody(bytesMax?: number): Uint8Array | Promise<Uint8Array>;
  /**
   * The body as it arrives, in place of `readBody`; over HTTP/1 it comes in one part. To be called
   * before the response is begun, which ends a body that is not read.
   *
   * A client sends on when what is here is taken. Throws `BodyError`.
   */
  readParts(): AsyncIterable<Uint8Array>;
  /**
   * Runs the callback once when the client has left before it was answered, at once if that was
   * before. Replaces an earlier callback.
   */
  onAbandoned(callback: () => void): void;
  /** Sends the response. Called exactly once, unless `stream` is. */
  respond(response: IngressResponse): void;
  /**
   * Sends a response while it is made. Resolves when it is out, or its client has left.
   *
   * Rejects if the body cannot be finished. The connection is cut then, so that no client takes the
   * beginning for the whole.
   */
  stream(response: StreamedResponse): Promise<void>;
}

/** Takes over exchanges as their heads arrive. */
export type ExchangeHandler = (exchange: ServerExchange) => void;

/** Why a body could not be read. */
export type BodyErrorReason = "too-large" | "overloaded" | "aborted" | "malformed";

/** A request body that cannot be read. */
export class BodyError extends Error {
  override readonly name = "BodyError";
  readonly reason: BodyErrorReason;

  constructor(reason: BodyErrorReason) {
    super(BODY_ERROR_MESSAGES[reason]);
    this.reason = reason;
  }
}

const BODY_ERROR_MESSAGES: Readonly<Record<BodyErrorReason, string>> = {
  "too-large": "LengthLimitError",
  overloaded: "too many bytes of request bodies are arriving",
  aborted: "connection closed before the body was complete",
  malformed: "malformed body framing",
};

/** The body of requests and responses without one. */
export const EMPTY_BODY: Uint8Array = new Uint8Array(0);

/** Reads a body in one part, for servers that have it no other way. */
export async function* inOnePart(
  exchange: Pick<ServerExchange, "readBody">,
): AsyncGenerator<Uint8Array> {
  const body = await exchange.readBody();
  if (body.length > 0) yield body;
}
