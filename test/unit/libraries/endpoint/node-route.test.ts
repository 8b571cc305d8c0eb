import { expect, test } from "vitest";
import { routeToAdvertised } from "#libraries/endpoint/node-route";
import { grpcProxyRules } from "#platform/outbound/index";

// The endpoint treats a local way as safe for the dial-in secret, even without TLS.
test.each([
  ["http://127.0.0.1:8080", true],
  ["http://127.8.9.10:8080", true],
  ["http://localhost:8080", true],
  ["http://[::1]:8080", true],
  ["http://127.example.com:8080", false],
  ["http://127.0.0.1.example.com:8080", false],
  ["http://192.0.2.1:8080", false],
])("the way to %s is local: %s", (url, isLocal) => {
  expect(routeToAdvertised(url, grpcProxyRules({}))?.isLocal).toBe(isLocal);
});
