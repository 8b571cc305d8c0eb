/**
 * Detects cross-site requests, which pages of other sites send from a browser that can reach the
 * admin port.
 */
import type { IncomingHttpHeaders } from "node:http";
import { isJsonContentType } from "./request-body.ts";

export interface BrowserRequest {
  readonly method?: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** True if a browser sent the request for a page of another site, and it may change something. */
export function isCrossSiteChange({ method, headers }: BrowserRequest): boolean {
  if (method === "GET" || method === "HEAD") return false;
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site === "cross-site";
  // Without TLS, browsers send `sec-fetch-site` only to localhost, so check the origin instead.
  // Only a POST that is not JSON needs this check: other writes need a CORS preflight, which this
  // server never approves.
  if (
    headers.origin === undefined ||
    method !== "POST" ||
    isJsonContentType(headers["content-type"])
  ) {
    return false;
  }
  return !ownNames(headers).includes(hostnameOf(headers.origin));
}

/**
 * Returns the host names to which the request was addressed. Ports are left out, since some proxies
 * drop them.
 */
function ownNames(headers: IncomingHttpHeaders): string[] {
  const { host = headers[":authority"] ?? "", "x-forwarded-host": forwarded = "" } = headers;
  return `${host},${forwarded}`.split(",").map((name) => hostnameOf(`http://${name.trim()}`));
}

/** Returns a URL's host name, or the text itself if it is not a URL, such as the origin `null`. */
function hostnameOf(url: string): string {
  return URL.parse(url)?.hostname ?? url;
}
