// Method: virtual time, and a resolver in the test's hands.
import type { LookupAddress } from "node:dns";
import { describe, expect, test } from "vitest";
import { lookUpHost } from "#async/shared-lookup";
import { loadConfiguration } from "#platform/config/index";
import { transportSettingsOf } from "../../../../cluster/node/timing.ts";
import { DialDeadline } from "../../../../cluster/transport/dial-deadline.ts";
import { HostAddresses } from "../../../../cluster/transport/host-addresses.ts";
import { DEFAULT_TRANSPORT_SETTINGS } from "../../../../cluster/transport/link-environment.ts";
import { clusterTiming } from "../../../../src/node/settings.ts";
import { SimWorld } from "../../../simulation/sim-world.ts";
import { countLeftTimers } from "../fakes.ts";
import { fakeLink } from "./fake-link.ts";

test.each([
  ["# defaults", 1_200, 1_000],
  ["raft.election-ticks = 40", 6_000, 1_000],
  ['raft.tick-interval = "200ms"', 2_400, 1_000],
  ["raft.election-ticks = 3", 1_200, 1_000],
  ['networking.connect-timeout = "3s"', 1_200, 3_000],
  ['networking.connect-timeout = "0s"', 1_200, 100],
  ["networking.connect-timeout = 3", 1_200, 1_000],
])("the file '%s' gives %i ms of silence, and %i ms for a dial", (file, silenceMs, connectMs) => {
  const source = { configFile: "stet.toml", environment: {}, hostName: "h", readFile: () => file };
  const { configuration } = loadConfiguration(source);

  expect(transportSettingsOf(clusterTiming(configuration))).toEqual({ silenceMs, connectMs });
});

test("a dial's deadline doubles up to a bound, and stays long only while that is needed", async () => {
  const world = new SimWorld(1);
  const scheduler = world.process();
  const settings = DEFAULT_TRANSPORT_SETTINGS;
  const deadline = new DialDeadline({ clock: scheduler.clock, scheduler, settings });
  const dial = async (stepMs: number): Promise<string> => {
    let outcome = "open";
    deadline.start((reason) => (outcome = reason));
    for (const step of ["connect", "tls", "greeting"] as const) {
      deadline.step(step);
      await world.runFor(stepMs);
    }
    if (outcome === "open") deadline.succeed();
    return outcome.replace("no TCP connection within ", "");
  };

  const outcomes = [];
  for (const ms of [9_000, 9_000, 9_000, 9_000, 3_000, 3_000, 10, 1_500, 1_500]) {
    outcomes.push(await dial(ms));
  }

  expect(outcomes.join()).toBe("1000 ms,2000 ms,4000 ms,4000 ms,open,open,open,1000 ms,open");
});

test("an address that was given up for the next one gets longer in the next attempt", async () => {
  const world = new SimWorld(1);
  const scheduler = world.process();
  const settings = DEFAULT_TRANSPORT_SETTINGS;
  const deadline = new DialDeadline({ clock: scheduler.clock, scheduler, settings });
  const failAfter = async (ms: number): Promise<number> => {
    deadline.start(() => undefined);
    await world.runFor(ms);
    deadline.cancel();
    return deadline.addressMs;
  };

  expect([await failAfter(1), await failAfter(600), await failAfter(1_200)]).toEqual([
    600, 1_200, 2_400,
  ]);
});

describe("the addresses of a host", () => {
  const at = (address: string): readonly LookupAddress[] => [{ address, family: 4 }];
  const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

  async function known() {
    const world = new SimWorld(1);
    let next = async () => at("10.0.0.1");
    const scheduler = world.process();
    const hosts = new HostAddresses(scheduler, () => next(), scheduler.clock);
    const resolve = (answer: typeof next) => {
      next = answer;
      return world.settle(hosts.resolve("n2").then(([first]) => first?.address, String));
    };
    await resolve(next);
    return { world, resolve, hosts };
  }

  test("are the new ones if the name server is prompt", async () => {
    const { resolve } = await known();

    expect(await resolve(async () => at("10.0.0.2"))).toBe("10.0.0.2");
  });

  test("are the last good ones if it is slow or fails, and its late answer counts", async () => {
    const { world, resolve } = await known();
    const late = Promise.withResolvers<readonly LookupAddress[]>();

    expect(await resolve(() => late.promise)).toBe("10.0.0.1");
    late.resolve(at("10.0.0.2"));
    await world.runFor(1);
    expect(await resolve(failing("EAI_AGAIN"))).toBe("10.0.0.2");
  });

  test("are forgotten when the name is gone", async () => {
    const { resolve } = await known();

    expect(await resolve(failing("ENOTFOUND"))).toBe("Error: ENOTFOUND");
    expect(await resolve(failing("EAI_AGAIN"))).toBe("Error: EAI_AGAIN");
  });

  test("end with the one that its node has called from, for 90 s", async () => {
    const { world, hosts } = await known();
    hosts.noteCaller({ host: "n2", address: "::ffff:10.0.0.2" });
    hosts.noteReported([{ host: "n2", address: "10.0.0.3" }]);

    await world.runFor(89_999);
    expect(await hosts.resolve("n2")).toEqual([...at("10.0.0.1"), ...at("10.0.0.2")]);
    await world.runFor(1);
    expect([await hosts.resolve("n2"), hosts.sightings()]).toEqual([at("10.0.0.1"), []]);
  });

  test("gain nothing from a known or malformed address, or under an unknown name", async () => {
    const { hosts } = await known();

    hosts.noteCaller({ host: "n2", address: "10.0.0.1" });
    hosts.noteCaller({ host: "n3", address: "10.0.0.3" });
    hosts.noteReported([{ host: "n4", address: "n5" }]);

    for (const host of ["n2", "n3", "n4"])
      expect(await hosts.resolve(host)).toEqual(at("10.0.0.1"));
  });

  test("are passed on for the last eight callers, and never from hearsay", async () => {
    const { hosts } = await known();
    const callers = [..."abcdefghi"].map((host) => ({ host, address: "10.0.0.2" }));
    for (const { host } of callers) await hosts.resolve(host);

    for (const caller of callers) hosts.noteCaller(caller);
    hosts.noteReported([{ host: "n2", address: "10.0.0.3" }]);

    expect(hosts.sightings()).toEqual(callers.slice(1));
  });

  test("are looked up once for all who ask meanwhile, and again afterwards", async () => {
    const first = lookUpHost("localhost");

    expect(lookUpHost("localhost")).toBe(first);
    await first;
    const later = lookUpHost("localhost");
    expect(later).not.toBe(first);
    expect(await later).toEqual(await first);
  });
});

test.each([
  ["succeed", 999, 600],
  ["succeed", 1_000, 1_200],
  ["cancel", 999, 1_200],
  ["cancel", 1_000, 2_400],
] as const)(
  "a dial with 2 s that must %s after %i ms leaves %i ms for an address",
  async (end, ms, addressMs) => {
    const { world, environment } = fakeLink();
    const deadline = new DialDeadline(environment, 2);
    deadline.start(() => undefined);
    await world.runFor(ms);

    if (end === "succeed") deadline.step("greeting");
    deadline[end]();
    deadline.step("tls");
    expect(await countLeftTimers(world)).toBe(0);
    deadline.cancel();

    expect([deadline.addressMs, deadline.greetingMs]).toEqual([addressMs, 0]);
  },
);

test("the first step of a dial is the look-up", async () => {
  const { world, environment } = fakeLink();

  const missed = new Promise((resolve) => new DialDeadline(environment).start(resolve));

  expect(await world.settle(missed)).toBe("no answer from the name server within 1000 ms");
});

test("the 1,024 names that were resolved last are remembered", async () => {
  const {
    environment: { hosts },
    lookUp,
  } = fakeLink();
  for (const name of [...Array(1_024).keys(), 0, 1_024]) await hosts.resolve(`n${name}`);
  lookUp.mockRejectedValue(new Error("EAI_AGAIN"));

  const found = await Promise.allSettled(["n0", "n1", "n2"].map((name) => hosts.resolve(name)));

  expect(found.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
});
