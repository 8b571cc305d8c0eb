/** CORS headers. The ingress allows every origin. */

import { EMPTY_BODY, type IngressResponse } from "#platform/listener/server-exchange";
import { findHeader } from "#runtime/submit/header-fields";

const VARY = "origin, access-control-request-method, access-control-request-headers";
const ALWAYS = ["vary", VARY, "access-control-allow-credentials", "true"];

/** Adds the CORS headers to a response. `headers` are the request's headers. */
export function withCorsHeaders(
  response: IngressResponse,
  headers: readonly string[],
): IngressResponse {
  const { status, body, trailers } = response;
  const extended = appendCorsHeaders(response.headers, headers);
  return trailers === undefined
    ? { status, headers: extended, body }
    : { status, headers: extended, body, trailers };
}

/**
 * Returns the response headers `own` plus the CORS headers. `headers` are the request's headers.
 */
export function appendCorsHeaders(own: readonly string[], headers: readonly string[]): string[] {
  const origin = findHeader(headers, "origin");
  const extended = own.slice();
  // `concat` would take several times as long.
  extended.push(...ALWAYS);
  if (origin === undefined) return extended;
  extended.push("access-control-allow-origin", origin);
  // A page can read only the exposed headers, such as `x-restate-id`. List them, since `*` does not
  // work with credentials.
  const names = own.filter((name, i) => i % 2 === 0 && !name.startsWith("access-control-"));
  if (names.length > 0) extended.push("access-control-expose-headers", names.join(", "));
  return extended;
}

/**
 * Builds the response to `OPTIONS` on any path. It allows whatever method and headers were
 * requested.
 */
export function preflightResponse(headers: readonly string[]): IngressResponse {
  const mirrored: string[] = [];
  const method = findHeader(headers, "access-control-request-method");
  if (method !== undefined) mirrored.push("access-control-allow-methods", method);
  const names = findHeader(headers, "access-control-request-headers");
  if (names !== undefined) mirrored.push("access-control-allow-headers", names);
  return withCorsHeaders({ status: 200, headers: mirrored, body: EMPTY_BODY }, headers);
}
