import type { IncomingHttpHeaders } from "node:http";
import { expect, test } from "vitest";
import { isCrossSiteChange } from "#api/admin/foreign-pages";

const OWN = { host: "stet.lan:9070", origin: "http://stet.lan:9070" };
const FOREIGN = { host: "stet.lan:9070", origin: "http://evil.example" };

test.each<[boolean, string, string, IncomingHttpHeaders]>([
  [false, "a program", "POST", { host: "stet.lan:9070" }],
  [false, "the console", "POST", OWN],
  [false, "the console behind a proxy that drops the port", "POST", { ...OWN, host: "stet.lan" }],
  [false, "the console over HTTP/2", "POST", { origin: OWN.origin, ":authority": OWN.host }],
  [
    false,
    "the console behind proxies that say who was asked",
    "POST",
    { host: "10.0.0.7:9070", origin: "http://stet.lan", "x-forwarded-host": "stet.lan, inner:80" },
  ],
  [
    false,
    "the console behind a proxy that says nothing",
    "POST",
    { ...OWN, host: "10.0.0.7:9070", "content-type": "application/json" },
  ],
  [false, "a page of the same site", "POST", { ...FOREIGN, "sec-fetch-site": "same-site" }],
  [false, "a foreign page that reads", "GET", { ...FOREIGN, "sec-fetch-site": "cross-site" }],
  [true, "a foreign page", "DELETE", { ...OWN, "sec-fetch-site": "cross-site" }],
  [true, "a foreign page without TLS", "POST", FOREIGN],
  [true, "its form", "POST", { ...FOREIGN, "content-type": "text/plain; x=application/json" }],
  [true, "a page without an address", "POST", { ...OWN, origin: "null" }],
  [
    true,
    "a page whose name begins alike",
    "POST",
    { ...OWN, origin: "http://stet.lan.evil.example" },
  ],
])("foreign %s: %s", (isForeign, _name, method, headers) => {
  expect(isCrossSiteChange({ method, headers })).toBe(isForeign);
});
