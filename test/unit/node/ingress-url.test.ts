import { networkInterfaces } from "node:os";
import { expect, test } from "vitest";
import { ingressUrlOf } from "#node/ports/ingress-url";
import type { ListenerConfiguration } from "#platform/config/index";
import { readEnvironmentLayer } from "#platform/config/layers";

const USUAL: ListenerConfiguration = {
  host: "::",
  port: 8080,
  listenMode: "all",
  advertisedHost: undefined,
  advertisedAddress: undefined,
};

test.each<[Partial<ListenerConfiguration>, string | undefined]>([
  [{ host: "10.0.0.7" }, "https://10.0.0.7:8080"],
  [{ advertisedHost: "stet-1", port: 443 }, "https://stet-1"],
  [{ advertisedHost: "stet-1", host: "127.0.0.1" }, "https://127.0.0.1:8080"],
  [{ host: "::1" }, "https://[::1]:8080"],
  // Another process of this machine serves the port.
  [{ advertisedHost: "stet-1", listenMode: "none" }, "https://stet-1:8080"],
  [{ advertisedAddress: "http://proxy/stet/", listenMode: "unix" }, "http://proxy/stet"],
  [{ advertisedAddress: "unix:/run/ingress.sock" }, undefined],
  [{ advertisedAddress: "http://ada:secret@proxy" }, undefined],
  [{ listenMode: "unix" }, undefined],
  [{ port: 0 }, undefined],
])("with %j, handlers get the ingress URL %s", (settings, url) => {
  expect(ingressUrlOf({ ...USUAL, ...settings }, "https")).toBe(url);
});

test("an ingress on all interfaces names an address of the machine", () => {
  const own = Object.values(networkInterfaces()).flatMap((list) => list ?? []);

  expect(own.map(({ address }) => `http://${address}:8080`)).toContain(ingressUrlOf(USUAL, "http"));
});

test("a node does not take the variable of handlers for one of its settings", () => {
  const environment = { STET_INGRESS_URL: "http://localhost:8080" };

  expect(readEnvironmentLayer(environment, () => false)).toEqual([]);
});
