// Deployments behind an HTTP proxy. They have names that only the proxy knows: whoever tries to
// reach them directly fails.
import { afterEach, describe, expect, test } from "vitest";
import { askedFor, type HttpProxy, startHttpProxy } from "#fixtures/http-proxy";
import { ProxyRules } from "#platform/outbound/index";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { fetchWholeResponse } from "#runtime/invoker/transport/fetch-once";
import { isForwardingProxy } from "#runtime/invoker/transport/proxy-tunnel";
import type { Transport } from "#runtime/invoker/transport/transport";
import { LOCALHOST_CERTIFICATE } from "./localhost-certificate.ts";
import { type Peer, startHttp1, startHttp2 } from "./peers.ts";

let peer: Peer;
let proxy: HttpProxy | undefined;
let transport: Transport;
afterEach(async () => {
  await transport.close();
  proxy?.close();
  proxy = undefined;
  await peer.stop();
});

async function startProxy(refusal?: number): Promise<HttpProxy> {
  proxy = await startHttpProxy(() => peer.port, refusal);
  return proxy;
}

function call(uri: string, url: string, protocol: "h2" | "http1", http2Client: "own" | "node") {
  const proxies = new ProxyRules({ all: url });
  const tls = { certificateAuthorities: [LOCALHOST_CERTIFICATE] };
  transport = createTransport({ uri, protocol }, { proxies, http2Client, tls });
  const bounds = { timeoutMs: 30_000, bodyBytesMax: 1000 };
  return fetchWholeResponse(transport, {
    method: "GET",
    path: "/discover",
    headers: [],
    ...bounds,
  });
}

describe.each(["own", "node"] as const)("the %s client", (http2Client) => {
  test.each([false, true])("reaches HTTP/2 through a tunnel, TLS %s", async (secure) => {
    peer = await startHttp2(
      (stream) => {
        stream.respond({ ":status": 200 });
        stream.end("answer");
      },
      { secure },
    );
    const { asked, url } = await startProxy();
    const uri = `${secure ? "https" : "http"}://service.invalid:9080`;

    const { body } = await call(uri, url, "h2", http2Client);

    expect(Buffer.from(body).toString()).toBe("answer");
    expect(new Set(asked)).toEqual(new Set([askedFor("CONNECT service.invalid:9080")]));
  });
});

test.each([
  ["by whole URLs", "http", "GET http://service.invalid:9080/discover"],
  ["through a tunnel over TLS", "https", "CONNECT service.invalid:9080"],
])("HTTP/1.1 is asked for %s", async (_, scheme, asking) => {
  peer = await startHttp1((_, response) => response.end("answer"), { secure: scheme === "https" });
  const { asked, url } = await startProxy();

  const { body } = await call(`${scheme}://service.invalid:9080`, url, "http1", "own");

  expect(Buffer.from(body).toString()).toBe("answer");
  expect(asked).toEqual([askedFor(asking)]);
});

test("HTTP/1.1 waits for a tunnel that takes longer than a connection may idle", async () => {
  peer = await startHttp1((_, response) => response.end("answer"), { secure: true });
  const slow = Object.assign(await startProxy(), { delayMs: 2_000 });

  const { body } = await call("https://service.invalid:9080", slow.url, "http1", "own");

  expect(Buffer.from(body).toString()).toBe("answer");
});

test("a request may have run if its new tunnel breaks after it", async () => {
  peer = await startHttp1((request) => request.socket.destroy(), { secure: true });
  const { url } = await startProxy();

  const failed = call("https://service.invalid:9080", url, "http1", "own");

  await expect(failed).rejects.toMatchObject({ code: "CONNECTION_LOST", retrySafe: false });
});

test.each(["refuses", "is down"])("a request is unsent if its proxy %s", async (fault) => {
  peer = await startHttp1(() => {}, { secure: true });
  const { url, close } = await startProxy(503);
  if (fault === "is down") close();

  const failed = call("https://service.invalid:9080", url, "http1", "own");

  await expect(failed).rejects.toMatchObject({ code: "CONNECT_FAILED", retrySafe: true });
});

test.each([
  ["h2", "own"],
  ["h2", "node"],
  ["http1", "own"],
] as const)("%s with the %s client checks a certificate against the IP address", async (...way) => {
  peer = await (way[0] === "h2" ? startHttp2 : startHttp1)(() => {}, { secure: true });
  const { url } = await startProxy();

  const failed = call("https://192.0.2.1:9080", url, way[0], way[1]);

  await expect(failed).rejects.toThrow(/192\.0\.2\.1 is not in the cert/);
});

test("a proxy that allows no tunnels is spoken to as if it were the deployment", async () => {
  const authorities: unknown[] = [];
  peer = await startHttp2((stream, headers) => {
    authorities.push(headers[":authority"]);
    stream.respond({ ":status": 200 });
    stream.end("passed on");
  });
  // A server of HTTP/2 only: it closes the connection when it is asked to CONNECT in HTTP/1.1.
  const url = `http://127.0.0.1:${peer.port}`;

  const { body } = await call("http://service.invalid:9080", url, "h2", "own");

  expect(Buffer.from(body).toString()).toBe("passed on");
  expect(authorities).toEqual(["service.invalid:9080"]);
});

test.each([
  [403, true, false],
  [429, false, false],
  [403, false, true],
])("after a %i, with a tunnel open: %s, a proxy counts as forwarding: %s", async (...row) => {
  const [status, isOpen, forwards] = row;
  peer = await startHttp2((stream) => stream.respond({ ":status": 204 }));
  const portOf = (target: string) => (target.startsWith("service") ? peer.port : undefined);
  proxy = await startHttpProxy(portOf, undefined, status);
  await call("http://service.invalid:9080", proxy.url, "h2", "own");
  const first = transport;
  if (!isOpen) await first.close();

  await expect(call("http://denied.invalid:9080", proxy.url, "h2", "own")).rejects.toThrow();

  expect(isForwardingProxy(new URL(proxy.url))).toBe(forwards);
  await first.close();
});

test("a refusal of the proxy says who refused what", async () => {
  peer = await startHttp2(() => {});
  const { url } = await startProxy(407);

  const failed = call("http://service.invalid:9080", url, "h2", "own");

  await expect(failed).rejects.toThrow(
    /^Proxy \S+ answered "HTTP\/1.1 407 No" when asked to CONNECT to service.invalid:9080$/,
  );
});
