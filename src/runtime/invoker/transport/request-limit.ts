/**
 * Keeps HTTP/2 connections below the number of requests that Hypercorn serves on one.
 *
 * Other servers end a used-up connection with GOAWAY, and finish its open streams. Hypercorn sends
 * the same GOAWAY after `keep_alive_max_requests`, but never answers those streams, although their
 * handlers run on. It answers the next frame with a second GOAWAY, of PROTOCOL_ERROR, and closes
 * the connection. So a client has to stop using the connection earlier.
 */

import { TransportError } from "./transport.ts";

/** This is below Hypercorn's default of 1,000. */
const HYPERCORN_REQUESTS_MAX = 900;

export function namesHypercorn(serverHeader: string | undefined): boolean {
  return serverHeader?.startsWith("hypercorn") === true;
}

/** What is known about the limit of one deployment. All its connections share this. */
export class RequestLimit {
  /** A connection that has started this many requests takes no more, and closes after the last. */
  requestsMax = Number.POSITIVE_INFINITY;
  isHypercorn = false;

  /** Takes the `server` header of a connection's first response. */
  noteServer(server: string | undefined): void {
    this.isHypercorn = namesHypercorn(server);
    if (this.isHypercorn) this.requestsMax = Math.min(this.requestsMax, HYPERCORN_REQUESTS_MAX);
  }

  /**
   * Lowers the limit after the peer has abandoned a connection. Its limit is at least the number of
   * requests that it has answered, and less than the number that it has taken. A burst can leave
   * these far apart, and then each failure halves the limit.
   */
  noteAbandoned({ answered, taken }: { readonly answered: number; readonly taken: number }): void {
    // The head of the request beyond the limit may still arrive.
    const served = Math.min(answered, taken - 1);
    this.requestsMax = Math.min(this.requestsMax, Math.max(served, Math.floor(taken / 2), 1));
  }
}

/** The failure of the streams that were open when Hypercorn gave up their connection. */
export function abandonedConnectionError(taken: number): TransportError {
  const message =
    `The deployment dropped a connection with running calls after ${taken} requests, as ` +
    "Hypercorn does at its keep_alive_max_requests. Set that to 1000 or more";
  return new TransportError("CONNECTION_LOST", message);
}
