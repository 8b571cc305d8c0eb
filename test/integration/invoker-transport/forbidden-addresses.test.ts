// Rules about addresses hold for each kind of transport, with servers of this test on loopback.
import { afterAll, beforeAll, expect, test } from "vitest";
import { systemScheduler } from "#async/timers";
import { AddressRules, ProxyRules } from "#platform/outbound/index";
import { createTransport } from "#runtime/invoker/transport/create-transport";
import { fetchWholeResponse } from "#runtime/invoker/transport/fetch-once";
import type { TransportOptions } from "#runtime/invoker/transport/transport-options";
import { LOCALHOST_CERTIFICATE } from "./localhost-certificate.ts";
import { type Peer, startHttp1, startHttp2 } from "./peers.ts";

const KINDS = [
  { name: "own HTTP/2", secure: false, http2Client: "own", protocol: "h2" },
  { name: "node HTTP/2", secure: false, http2Client: "node", protocol: "h2" },
  { name: "HTTP/1.1", secure: false, http2Client: "own", protocol: "http1" },
  { name: "HTTP/2 over TLS", secure: true, http2Client: "own", protocol: "h2" },
] as const;
const LOOPBACK = ["127.0.0.0/8", "::1"];

const peers = new Map<string, Peer>();
let requests = 0;

beforeAll(async () => {
  for (const { name, secure, protocol } of KINDS) {
    const answer = (response: { end(): void }): void => {
      requests++;
      response.end();
    };
    const peer =
      protocol === "http1"
        ? await startHttp1((_, response) => answer(response), { secure })
        : await startHttp2(
            (stream) => {
              stream.respond({ ":status": 200 });
              answer(stream);
            },
            { secure },
          );
    peers.set(name, peer);
  }
});

afterAll(() => Promise.all([...peers.values()].map((peer) => peer.stop())));

async function ask(
  { name, secure, protocol, http2Client }: (typeof KINDS)[number],
  { host, ...options }: Partial<TransportOptions> & { readonly host: string },
): Promise<number> {
  const uri = `${secure ? "https" : "http"}://${host}:${peers.get(name)?.port}`;
  const tls = { certificateAuthorities: [LOCALHOST_CERTIFICATE] };
  const transport = createTransport({ uri, protocol }, { http2Client, tls, ...options });
  const question = { method: "GET", path: "/", headers: [], scheduler: systemScheduler } as const;
  try {
    return (await fetchWholeResponse(transport, { ...question, timeoutMs: 5_000, bodyBytesMax: 9 }))
      .status;
  } finally {
    await transport.close();
  }
}

test.each(KINDS)("$name reaches what is allowed, and nothing else", async (kind) => {
  const allowed = new AddressRules({ allowed: LOOPBACK });
  const forbidden = new AddressRules({ forbidden: LOOPBACK });
  expect(await ask(kind, { host: "localhost", addresses: allowed })).toBe(200);
  const before = requests;

  for (const host of ["localhost", "127.0.0.1", "[::ffff:127.0.0.1]"]) {
    await expect(ask(kind, { host, addresses: forbidden })).rejects.toMatchObject({
      code: "ADDRESS_FORBIDDEN",
    });
  }
  expect(requests).toBe(before);
});

test("a proxy is asked for no name that is not allowed", async () => {
  const [kind] = KINDS;
  const proxies = new ProxyRules({ all: `127.0.0.1:${peers.get(kind.name)?.port}` });
  const addresses = new AddressRules({ allowed: ["10.0.0.0/8", "orders.example"] });

  await expect(ask(kind, { host: "other.example", addresses, proxies })).rejects.toMatchObject({
    message: expect.stringContaining("allows no deployments at other.example"),
  });
});
