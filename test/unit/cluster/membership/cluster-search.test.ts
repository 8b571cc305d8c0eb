// Method: the search runs to its end at once, since waiting moves the clock and nothing else.
import { describe, expect, test } from "vitest";

import type { Clock, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import { NOOP_CONDITIONS } from "#base/conditions";
import type { LogFields, Logger } from "#base/logger";
import { ExistingClusterDetector } from "../../../../cluster/formation/cluster-signs.ts";
import {
  ClusterSearch,
  type ClusterSearchOptions,
} from "../../../../cluster/membership/cluster-search.ts";
import {
  FounderElection,
  type ProvisioningMode,
} from "../../../../cluster/membership/founder-choice.ts";
import type { NodeRegistration } from "../../../../cluster/membership/register-node.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

const SEED = "http://node-1:5122";

/** Searches for a cluster until the time is over; every seed answers with the error. */
async function searchInVain(
  error: ClusterError,
  initializationMs: number,
  provisioning: ProvisioningMode = "never",
  options: Partial<ClusterSearchOptions> = {},
) {
  let nowMs = 0;
  const clock: Clock = { nowMs: () => nowMs, monotonicMs: () => nowMs };
  const scheduler: Scheduler = {
    after: (delayMs, run) => {
      nowMs += delayMs;
      queueMicrotask(run);
      return { cancel: () => {} };
    },
  };
  const warnings: { readonly message: string; readonly fields: LogFields | undefined }[] = [];
  const logger: Logger = {
    error: () => {},
    warn: (message, fields) => void warnings.push({ message, fields }),
    info: () => {},
    debug: () => {},
    child: () => logger,
  };
  const self = { nodeName: "a", directoryId: "a", address: "a:5122", provisioning };
  const search = new ClusterSearch({
    calls: { callAddress: () => Promise.reject(error) },
    seedAddresses: [SEED],
    registration: {} as NodeRegistration,
    choice: new FounderElection({ clock, silenceMs: 60_000, self: () => self }),
    clock,
    scheduler,
    logger,
    conditions: NOOP_CONDITIONS,
    initializationMs,
    nameTakenMs: 10_000,
    downMs: 1_500,
    strangerMs: 60_000,
    isOver: () => false,
    ...options,
  });
  const end = await search.run().catch((reason: unknown) => reason as Error);
  return { end, warnings, tookMs: nowMs };
}

describe("a node that finds no cluster", () => {
  const refused = new ClusterError("NODE_UNREACHABLE", "connect ECONNREFUSED");

  test("says after some seconds, and again, what each seed answers", async () => {
    const { warnings } = await searchInVain(refused, 12_000);

    const fields = { seeds: [`${SEED}: connect ECONNREFUSED`] };
    const message =
      "Still no cluster: start its other nodes, or correct the addresses. Only if no node has " +
      'a cluster, run "stet cluster provision"';
    expect(warnings).toEqual([
      { message, fields },
      { message, fields },
    ]);
  });

  test("is silent while others may just be starting", async () => {
    const { warnings } = await searchInVain(refused, 4_000);

    expect(warnings).toEqual([]);
  });

  test("whose name is taken says so once in a while, and not that it lacks a cluster", async () => {
    const taken = new ClusterError("NODE_NAME_TAKEN", "Node 1 has the name");

    const { warnings } = await searchInVain(taken, 60_000);

    expect(warnings.map(({ message }) => message)).toEqual([
      "Still no cluster: waiting for the other node to go",
    ]);
  });

  test("ends at once where it can never belong, and says which node said so", async () => {
    const { end } = await searchInVain(new ClusterError("CLUSTER_MISMATCH", "Other name"), 60_000);

    expect(end).toMatchObject({
      code: "CLUSTER_MISMATCH",
      message: `The node at ${SEED} refuses this one: Other name`,
    });
  });

  test("gives up with the reason of each seed", async () => {
    const { end } = await searchInVain(refused, 4_000);

    expect(end).toMatchObject({
      code: "INITIALIZATION_TIMED_OUT",
      message: expect.stringContaining(`(seeds: ${SEED}: connect ECONNREFUSED)`),
    });
  });
});

describe("a node whose seed never answers", () => {
  const refused = new ClusterError("NODE_UNREACHABLE", "connect ECONNREFUSED");

  test("creates no cluster without it, and says what it waits for and what helps", async () => {
    const { end, warnings } = await searchInVain(refused, 300_000, "when-chosen");

    expect(end).toMatchObject({ code: "INITIALIZATION_TIMED_OUT" });
    expect(warnings[0]).toEqual({
      message: expect.stringContaining('or run "stet cluster provision"'),
      fields: { seeds: [`${SEED}: connect ECONNREFUSED`] },
    });
  });

  test("creates no cluster although it is told to, where the seed is out of reach", async () => {
    const late = new ClusterError("CALL_TIMED_OUT", "No answer");
    const unresolved = new ClusterError("NODE_UNREACHABLE", "Name resolution failed");
    const ends = await Promise.all([
      searchInVain(late, 300_000, "at-once"),
      searchInVain(unresolved, 300_000, "at-once", { isUnknownName: async () => false }),
      searchInVain(unresolved, 300_000, "at-once", { isUnknownName: async () => true }),
    ]);

    const timedOut = { code: "INITIALIZATION_TIMED_OUT" };
    expect(ends.map(({ end }) => end)).toMatchObject([timedOut, timedOut, undefined]);
  });

  test("creates it soon when it is told to, and at once when an operator asks for it", async () => {
    const told = await searchInVain(refused, 300_000, "at-once");
    const asked = await searchInVain(refused, 300_000, "on-request");

    expect([told.end, asked.end]).toEqual([undefined, undefined]);
    expect(told.tookMs).toBeLessThan(3_000);
    expect(asked.tookMs).toBe(0);
  });
});

test("a name that does not resolve at first stands for all nodes behind it once it does", async () => {
  const unresolved = new ClusterError("NODE_UNREACHABLE", "getaddrinfo ENOTFOUND node-1");
  const reply = { nodeId: 2, clusterFingerprint: "1", isForcedIdBurnt: false, nodes: [] };
  const answers: Readonly<Record<string, unknown>> = {
    "http://10.0.0.1:5122": { candidate: { directoryId: "a" } },
    "http://10.0.0.2:5122": reply,
  };
  let looks = 0;

  const { end } = await searchInVain(unresolved, 300_000, "when-chosen", {
    addressesBehind: async (address) => (looks++ < 60 ? [address] : Object.keys(answers)),
    calls: {
      callAddress: async ({ address }) => {
        if (address === SEED) throw unresolved;
        return new TextEncoder().encode(JSON.stringify(answers[address]));
      },
    },
  });

  expect(end).toEqual(reply);
});

test.each([
  [
    "restores the cluster",
    { candidate: { directoryId: "b", address: SEED, provisioning: "at-once" } },
  ],
  ["opens its logs", {}],
])("the time in which a seed %s does not count", async (_, introduction) => {
  const reply = { nodeId: 2, clusterFingerprint: "1", isForcedIdBurnt: false, nodes: [] };
  const starting = new ClusterError("NOT_LEADER", "This node is still starting");
  const search = (isPreparing: boolean) => {
    // Two rounds a second: it is ready after ten times the timeout.
    let rounds = 0;
    const callAddress = async ({ service }: { readonly service: string }) => {
      const isJoin = service === "cluster.join";
      const isReady = (isJoin ? rounds : ++rounds) > 200;
      if (isJoin && !isReady) throw starting;
      const answer = isJoin ? reply : isReady ? {} : { ...introduction, isPreparing };
      return new TextEncoder().encode(JSON.stringify(answer));
    };
    return searchInVain(starting, 10_000, "never", { calls: { callAddress } });
  };

  const { end, warnings } = await search(true);

  expect(end).toEqual(reply);
  expect(warnings[0]?.message).toContain("waiting for a node that restores it, or is starting");
  expect((await search(false)).end).toMatchObject({ code: "INITIALIZATION_TIMED_OUT" });
});

test("a node whose seed takes TLS only creates no cluster, even when it is asked to", async () => {
  const mute = new ClusterError("NODE_UNREACHABLE", "Ended", { details: { isMute: true } });
  const signs = new ExistingClusterDetector(
    { nowMs: () => 0, monotonicMs: () => 0 },
    NOOP_CONDITIONS,
  );

  const { end, warnings } = await searchInVain(mute, 6_000, "on-request", { signs });

  expect(end).toMatchObject({ message: expect.stringContaining("--join-token") });
  expect(JSON.stringify([String(end), warnings])).not.toMatch(/provision/i);
});

test.each([
  [[], "knows no other node"],
  [[SEED], "ECONNREFUSED"],
])("with the seeds %j, health and the log say: %s", async (seedAddresses, reason) => {
  const { options, reported } = surroundings();
  const refused = new ClusterError("NODE_UNREACHABLE", "connect ECONNREFUSED");

  const { warnings } = await searchInVain(refused, 12_000, "never", {
    seedAddresses,
    conditions: { ...options.conditions, clear() {} },
  });

  expect(reported["START_WAITS"]?.[0]?.detail).toContain(reason);
  expect(JSON.stringify(warnings)).toContain(reason);
});

test("a machine counts once, also if its own address is among the silent seeds", () => {
  const search = new ClusterSearch(
    stub({
      seedAddresses: [SEED, "http://node-2:5122", "http://node-3:5122"],
      choice: { self: { address: SEED }, candidates: () => [{ address: "http://node-2:5122" }] },
      clock: { monotonicMs: () => 0 },
    }),
  );

  expect(search.countMachines()).toBe(3);
});
