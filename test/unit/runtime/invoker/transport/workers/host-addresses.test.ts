import { expect, test } from "vitest";
import { ProxyRules } from "#platform/outbound/index";
import { TRANSPORT_DEFAULTS } from "#runtime/invoker/transport/transport-options";
import { HostAddresses } from "#runtime/invoker/transport/workers/host-addresses";
import {
  A,
  B,
  BY_ADDRESS,
  BY_NAME,
  C,
  pass,
  resolveWith,
  START_MS,
  useFakeNetwork,
} from "../fake-network.ts";

const network = useFakeNetwork();
const PROXIED = { ...TRANSPORT_DEFAULTS, proxies: new ProxyRules({ http: `http://${C}:9` }) };

async function start(first: readonly string[]) {
  const host = new HostAddresses(BY_NAME, TRANSPORT_DEFAULTS);
  const resolve = (addresses: readonly string[], preferred?: string) => {
    network.addresses = addresses;
    return resolveWith(host.lookupOption(() => preferred));
  };
  await resolve(first);
  return { host, resolve, usable: () => host.usable(performance.now()) };
}

test.each([
  ["a name", [0, 1, 1, 2], BY_NAME, TRANSPORT_DEFAULTS],
  ["an address", [0, 0, 0, 0], BY_ADDRESS, TRANSPORT_DEFAULTS],
  ["a name behind a proxy", [0, 0, 0, 0], BY_NAME, PROXIED],
])(
  "around the fifth and tenth second, %s has had %j look-ups",
  async (_, counts, target, options) => {
    const host = new HostAddresses(target, options);
    network.addresses = new Error("no answer");
    const seen = [];

    for (const durationMs of [4_999, 1, 4_999, 1]) {
      await pass(durationMs);
      host.refresh(performance.now());
      seen.push(network.lookUps);
    }

    expect(seen).toEqual(counts);
  },
);

test("an answer holds for five seconds, in which newer addresses are only a fallback", async () => {
  const { host, resolve, usable } = await start([A, B]);
  await pass(4_999);
  expect([await resolve([C, B]), usable()]).toEqual([
    [A, B, C],
    [A, B],
  ]);

  await pass(1);

  expect(await resolve([C, B])).toEqual([C, B]);
  expect([A, B, undefined].map((address) => host.isGone(address))).toEqual([true, false, false]);
  host.refresh(START_MS + 9_999);
  expect(network.lookUps).toBe(3);
});

test("an empty answer fails the connection, and keeps the known addresses", async () => {
  const { resolve, usable } = await start([A]);
  await pass(5_000);

  await expect(resolve([])).rejects.toThrow();

  expect(usable()).toEqual([A]);
});

test("a connection tries its preferred address first, and those that are down last", async () => {
  const { host, resolve } = await start([A, B, C]);

  host.noteDown(A, START_MS);

  expect(await resolve([A, B, C], C)).toEqual([C, B, A]);
});

test("an address that keeps failing is avoided twice as long each time, up to 20 s", async () => {
  const { host } = await start([A]);
  let nowMs = START_MS;

  for (const downMs of [1_000, 2_000, 4_000, 8_000, 16_000, 20_000]) {
    host.noteDown(A, nowMs);
    host.noteDown(A, nowMs + 1);
    nowMs += downMs;
    expect([host.usable(nowMs - 1), host.usable(nowMs)]).toEqual([[], [A]]);
  }
});

test("a failure admits a new answer, and ends with a connection or its address", async () => {
  const { host, resolve, usable } = await start([A, B]);
  host.noteDown(A, START_MS);
  await resolve([B]);
  host.noteDown(B, START_MS);
  await resolve([A, B]);
  expect(usable()).toEqual([A]);

  for (const address of [B, C]) host.noteConnected(address);

  expect(usable()).toEqual([A, B, C]);
});

test("workers are expected in the first family, until a connection takes another", async () => {
  const { host } = await start(["::1", A, B]);
  expect(host.printExpected()).toEqual(["[::1]:9"]);

  host.noteConnected(A);
  host.noteConnected(undefined);

  expect(host.printExpected()).toEqual([`${A}:9`, `${B}:9`]);
});

test("behind a proxy, the worker has the deployment's name", () => {
  const host = new HostAddresses(BY_NAME, PROXIED);

  expect([host.print(host.noteConnected(C)), host.isGone(C)]).toEqual(["workers.test:9", false]);
});
