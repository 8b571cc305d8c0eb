/** Replaces the clock, the name server, chance and all outgoing connections of the transports. */
import crypto from "node:crypto";
import dns from "node:dns";
import http from "node:http";
import http2 from "node:http2";
import { syncBuiltinESMExports } from "node:module";
import net from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { beforeEach, vi } from "vitest";
import type { LookupOption } from "#runtime/invoker/transport/address-guard";
import { deploymentTargetOf } from "#runtime/invoker/transport/deployment-target";
import { FakeSession, FakeSocket } from "./fake-peers.ts";

export const [A, B, C] = ["127.0.0.1", "127.0.0.2", "127.0.0.3"] as const;
export const BY_NAME = deploymentTargetOf("http://workers.test:9");
export const BY_ADDRESS = deploymentTargetOf(`http://${A}:9`);
/** The value of `performance.now()` at the start of each test. */
export const START_MS = 1_000_000;

class FakeNetwork {
  /** The name server gives this answer for every name. */
  addresses: readonly string[] | Error = [A];
  lookUps = 0;
  draws: "lowest" | "highest" = "lowest";
  readonly sockets: FakeSocket[] = [];
  readonly sessions: FakeSession[] = [];
}

/** Call it at the top of a file. Each test finds the returned network as new. */
export function useFakeNetwork(): FakeNetwork {
  const network = new FakeNetwork();
  const lookup = (_host: string, _options: unknown, answer: (...result: unknown[]) => void) => {
    const { addresses } = network;
    network.lookUps++;
    if (addresses instanceof Error) return answer(addresses);
    answer(
      null,
      addresses.map((address) => ({ address, family: net.isIP(address) })),
    );
  };
  const randomInt = (first: number, second?: number) => {
    const [min, bound] = second === undefined ? [0, first] : [first, second];
    if (bound <= min) throw new RangeError("The range is empty");
    return network.draws === "lowest" ? min : bound - 1;
  };
  const added = <T>(list: T[], item: T) => list[list.push(item) - 1];
  const openSocket = (options: object) => added(network.sockets, new FakeSocket(options));
  const openSession = () => added(network.sessions, new FakeSession());
  beforeEach(() => {
    Object.assign(network, new FakeNetwork());
    const spies = [
      vi.spyOn(dns, "lookup").mockImplementation(lookup as never),
      vi.spyOn(crypto, "randomInt").mockImplementation(randomInt as never),
      vi.spyOn(net, "connect").mockImplementation(openSocket as never),
      vi.spyOn(http.Agent.prototype, "createConnection").mockImplementation(openSocket as never),
      vi.spyOn(http2, "connect").mockImplementation(openSession as never),
    ];
    // The exports are copied while the timers are real, so that no fake one outlasts the test.
    syncBuiltinESMExports();
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    vi.advanceTimersByTime(START_MS);
    return () => {
      for (const socket of network.sockets) socket.removeAllListeners("close").destroy();
      vi.useRealTimers();
      for (const spy of spies) spy.mockRestore();
      syncBuiltinESMExports();
    };
  });
  return network;
}

/** Moves the clock, and lets the callbacks and writes happen that this causes. */
export async function pass(durationMs = 0): Promise<void> {
  await turn();
  vi.advanceTimersByTime(durationMs);
  await turn();
  await turn();
}

/** Returns the addresses that a socket with this option would try, in order. */
export function resolveWith({ lookup }: LookupOption): Promise<string[]> {
  return new Promise((resolve, reject) => {
    lookup?.(BY_NAME.host, { all: true }, (error, found) => {
      if (error === null) resolve((found as dns.LookupAddress[]).map(({ address }) => address));
      else reject(error);
    });
  });
}
