import type { IngressResponse } from "#platform/listener/server-exchange";

/**
 * The `content-length` of a response over HTTP/2; undefined if it has none.
 *
 * One with trailers has none: nginx drops the trailers of a response that has a length of 0, and
 * with them the status of a gRPC call.
 */
export function announcedLength({ status, body, trailers }: IngressResponse): number | undefined {
  return status === 204 || status === 304 || trailers !== undefined ? undefined : body.length;
}
