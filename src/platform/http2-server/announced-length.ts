import type { IngressResponse } from "#platform/listener/server-exchange";

/**
 * Returns the `content-length` for an HTTP/2 response, or undefined if the header must be omitted.
 *
 * Responses with trailers omit it: nginx drops the trailers of a response whose length is 0, and
 * with them the status of a gRPC call.
 */
export function http2ContentLengthOf({
  status,
  body,
  trailers,
}: IngressResponse): number | undefined {
  return status === 204 || status === 304 || trailers !== undefined ? undefined : body.length;
}
