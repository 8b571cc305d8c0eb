import { type Header, hideSignedTokens, traceContextOf } from "#core/model/index";
import { type CredentialsToRemove, withoutCredentials } from "#security/auth/without-credentials";
import { badHeader } from "./ingress-error.ts";

const NOT_VISIBLE_ASCII = /[^\t\x20-\x7e]/;

/** First value of a header in a flat list of names and values; `name` in lower case. */
export function findHeader(headers: readonly string[], name: string): string | undefined {
  for (let i = 0; i < headers.length; i += 2) {
    if (headers[i] === name) return headers[i + 1];
  }
  return undefined;
}

/**
 * First value of a header, which must be visible ASCII.
 *
 * @throws IngressError naming the header
 */
export function findAsciiHeader(headers: readonly string[], name: string): string | undefined {
  const value = findHeader(headers, name);
  if (value !== undefined && NOT_VISIBLE_ASCII.test(value)) throw badHeader(name);
  return value;
}

/**
 * Handlers trust headers with this prefix to come from the server, so callers must not be able to
 * set them.
 */
const RESERVED_PREFIX = "x-restate-";

/**
 * Single-valued headers that the server itself reads. Only the first value is kept, so that
 * handlers see the same value as the server.
 */
const SINGLE = new Set(["content-length", "content-type", "traceparent"]);

/**
 * Returns the headers that a handler receives: first a synthetic header with the path and query,
 * then the request headers in order. Headers that are reserved for the server or contain its
 * credentials are removed. Lines with the same name are joined, which a proxy relies on when it
 * adds a line after the client's (RFC 9110, section 5.2).
 *
 * @throws IngressError naming the first header outside visible ASCII
 */
export function buildHandlerHeaders(
  sent: readonly string[],
  ingressPath: string,
  credentials: CredentialsToRemove,
): Header[] {
  const headers = withoutCredentials(sent, credentials);
  const recorded: Header[] = [["x-restate-ingress-path", hideSignedTokens(ingressPath)]];
  for (let i = 0; i + 1 < headers.length; i += 2) {
    const name = headers[i] as string;
    // Mask signed tokens in every header: a page that was opened with a token sends it in
    // `referer`, and proxies copy paths into headers.
    const value = hideSignedTokens(headers[i + 1] as string);
    switch (name) {
      case "connection":
      case "host":
      case "idempotency-key":
      case "idempotency-expires":
      case "stet-leaders":
      case "stet-retry-age":
      case "stet-retried-offset":
      // Callers may not set these two headers, which Stet adds to the calls that schedules make.
      case "stet-schedule":
      case "stet-due":
        continue;
    }
    if (name.startsWith(RESERVED_PREFIX)) continue;
    if (NOT_VISIBLE_ASCII.test(value)) throw badHeader(name);
    const index = indexOf(recorded, name);
    if (index < 0) recorded.push([name, value]);
    else if (!SINGLE.has(name)) recorded[index] = [name, join(recorded[index] as Header, value)];
  }
  return recorded;
}

// Requests have about ten headers, so a linear scan is faster than building a map. The transports
// limit the number of headers, which bounds the quadratic cost.
function indexOf(recorded: readonly Header[], name: string): number {
  for (let i = 0; i < recorded.length; i++) {
    if ((recorded[i] as Header)[0] === name) return i;
  }
  return -1;
}

/**
 * Joins two values of one header with a comma, or for cookies with a semicolon (RFC 9113, section
 * 8.2.3).
 */
function join([name, first]: Header, next: string): string {
  return `${first}${name === "cookie" ? "; " : ", "}${next}`;
}

/** The W3C trace context of a request; undefined if its `traceparent` is absent or malformed. */
export function findTraceParent(headers: readonly string[]): string | undefined {
  const parent = findHeader(headers, "traceparent");
  if (parent === undefined) return undefined;
  const states = headers.filter((_, i) => i % 2 === 1 && headers[i - 1] === "tracestate");
  return traceContextOf(parent, hideSignedTokens(states.join(",")));
}
