import type { Agent } from "node:http";
import type { Socket } from "node:net";
import { expect, test } from "vitest";
import { TRANSPORT_DEFAULTS } from "#runtime/invoker/transport/transport-options";
import { AddressSpread, Route } from "#runtime/invoker/transport/workers/address-spread";
import { A, B, BY_NAME, pass, resolveWith, useFakeNetwork } from "../fake-network.ts";
import { FakeSocket } from "../fake-peers.ts";

const network = useFakeNetwork();

function start(addresses: readonly string[]) {
  network.addresses = addresses;
  const agent = {
    maxSockets: 9,
    getName: (_: object) => "host",
    keepSocketAlive: (_: object) => true,
  };
  const spread = new AddressSpread(agent as unknown as Agent, BY_NAME, TRANSPORT_DEFAULTS);
  /** Sends a request over a new connection, which reaches the first address that it tries. */
  const request = async (reached?: string) => {
    const route = new Route();
    const options = spread.begin(route);
    const [first] = await resolveWith(options);
    const socket = new FakeSocket({}, reached ?? first) as unknown as Socket;
    spread.onSocket(route, socket);
    return {
      route,
      socket,
      pool: agent.getName(options),
      isKept: () => agent.keepSocketAlive(socket),
    };
  };
  const workers = () => spread.workers().map((it) => `${it.name} ${it.state} ${it.openCalls}`);
  return { agent, spread, request, workers };
}

test.each([
  [[A], ["host ", "host ", "host "], 9, [`${A}:9 new 2`]],
  [[A, B], ["host ", `host ${B}`, `host ${A}`], 5, [`${A}:9 new 1`, `${B}:9 new 1`]],
])("requests to %j use the pools %j of %i sockets", async (addresses, pools, size, listed) => {
  const { agent, request, workers } = start(addresses);

  const all = [await request(), await request(), await request()];
  all[0]?.route.end();

  expect([all.map(({ pool }) => pool), agent.maxSockets, workers()]).toEqual([pools, size, listed]);
});

test("requests that wait for the first look-up are spread too", async () => {
  const { agent, request, workers } = start([A, B]);

  await Promise.all([request(), request()]);

  expect([agent.maxSockets, workers()]).toEqual([9, [`${A}:9 new 1`, `${B}:9 new 1`]]);
});

test("a request that is over before it has a socket counts for no worker", async () => {
  const { spread, workers } = start([A, B]);
  const route = new Route();
  const options = spread.begin(route);

  route.end();
  await resolveWith(options);
  spread.onSocket(route, new FakeSocket({}, A) as unknown as Socket);

  expect(workers()).toEqual([`${A}:9 new 0`]);
});

test.each([
  ["lowest", 20_000],
  ["highest", 39_960],
] as const)("with the %s draw, a connection is reused for %i ms", async (draws, ageMs) => {
  network.draws = draws;
  const { spread, request } = start([A]);
  const { socket, isKept } = await request();
  await pass(ageMs - 1);
  spread.onSocket(new Route(), socket);
  expect(isKept()).toBe(true);

  await pass(1);

  expect(isKept()).toBe(false);
});

test("failures drop their connections, but only one in 20 ms", async () => {
  const { spread, request } = start([A]);
  const kept = [];

  for (const [afterMs, failure] of [[0], [0, "a"], [19, "b"], [1, "c"]] as const) {
    const { route, isKept } = await request();
    await pass(afterMs);
    spread.noteOutcome(new Route(), "no connection");
    spread.noteOutcome(route, failure);
    kept.push(isKept());
  }

  expect([kept, spread.workers()]).toMatchObject([
    [true, false, true, false],
    [{ calls: 4, failures: 3 }],
  ]);
});

test("a fallback connection is not reused, and its first address is avoided", async () => {
  const { request, workers } = start([A, B]);

  const all = [await request(B), await request()];

  expect(all.map(({ isKept }) => isKept())).toEqual([false, true]);
  expect(workers()).toEqual([`${A}:9 down 0`, `${B}:9 new 2`]);
});

test("a name that took no connection is listed until one succeeds", async () => {
  const { spread, request, workers } = start([A]);
  spread.noteUnreachable(new Route(), "refused");
  expect(workers()).toEqual(["workers.test:9 down 0"]);

  await request();

  expect(workers()).toEqual([`${A}:9 new 1`]);
});

test.each([
  [A, true, 1],
  [B, false, 0],
])("once the name points to %s, the old connection is reused: %s", async (address, is, listed) => {
  const { spread, request, workers } = start([A]);
  const { socket, isKept } = await request();
  network.addresses = [address];
  await pass(5_000);

  spread.begin(new Route());
  await pass();

  expect([isKept(), workers().length]).toEqual([is, 1]);
  socket.emit("close");
  expect(workers()).toHaveLength(listed);
});
