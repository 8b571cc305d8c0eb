/** Pages of other sites that are open in a browser which reaches the admin port. */
import type { IncomingHttpHeaders } from "node:http";
import { isJson } from "./request-body.ts";

export interface SentByPage {
  readonly method?: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** True if a browser sent the request for a page of another site, and it may change something. */
export function isOfForeignPage({ method, headers }: SentByPage): boolean {
  if (method === "GET" || method === "HEAD") return false;
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site === "cross-site";
  // Without TLS, browsers say so only to localhost. What is no POST, or has JSON, they send for
  // such a page only if the server agrees first, which this one never does.
  if (headers.origin === undefined || method !== "POST" || isJson(headers["content-type"])) {
    return false;
  }
  return !ownNames(headers).includes(hostnameOf(headers.origin));
}

/** Under which names the server was asked; ports are left out, since some proxies drop them. */
function ownNames(headers: IncomingHttpHeaders): string[] {
  const { host = headers[":authority"] ?? "", "x-forwarded-host": forwarded = "" } = headers;
  return `${host},${forwarded}`.split(",").map((name) => hostnameOf(`http://${name.trim()}`));
}

/** Pages without an address of their own have the origin `null`. */
function hostnameOf(url: string): string {
  return URL.parse(url)?.hostname ?? url;
}
