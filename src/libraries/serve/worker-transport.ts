/** What the two HTTP/2 servers of `serve` have in common. */
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import type { Socket } from "node:net";

/** The SDK's `createEndpointHandler` returns this. */
export type RequestHandler = (request: Http2ServerRequest, response: Http2ServerResponse) => void;

export interface WorkerTransport {
  /** These requests have an open stream. */
  readonly requests: {
    readonly size: number;
    values(): Iterable<Pick<Http2ServerRequest, "url" | "headers">>;
  };
  /**
   * Serves a connection from which `first` has been read. Those bytes hold the whole preface,
   * unless `refuseRequests` follows at once.
   */
  accept(socket: Socket, first: Buffer): void;
  /**
   * Sends GOAWAY, and closes each connection after its last stream. The GOAWAY names that stream,
   * so nodes resend the requests that are on their way.
   */
  refuseRequests(): void;
}

export const WORKER_HEADER = "stet-worker";

/** A response names its worker, unless it refuses a signature. */
export function namesWorker(status: number): boolean {
  return status !== 401;
}
