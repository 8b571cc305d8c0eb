// Method: virtual time, and peers whose status the test sets.
import { expect, test } from "vitest";
import { type ConditionFinding, NOOP_CONDITIONS } from "#base/conditions";
import type { StatusReply } from "#cluster";
import type { PeerChangeCause, PeerStatus } from "#transport";
import { LinkConditions } from "../../../../cluster/transport/link-conditions.ts";
import type { RelayRoute } from "../../../../cluster/transport/relay-routes.ts";
import { findProblems } from "../../../../src/core/cluster-status/cluster-problems.ts";
import { SimWorld } from "../../../simulation/sim-world.ts";
import { countLeftTimers } from "../fakes.ts";

function watch() {
  const world = new SimWorld(1);
  const scheduler = world.process();
  const peer = { nodeId: 2, state: "up", address: "n2:5122", isHeard: false };
  const routes = new Map<number, RelayRoute>();
  const found = new Map<string, readonly ConditionFinding[]>();
  const links = new LinkConditions({
    conditions: { ...NOOP_CONDITIONS, replace: (code, findings) => found.set(code, findings) },
    clock: scheduler.clock,
    scheduler,
    ownNodeId: () => 1,
    peers: () => [peer as PeerStatus],
    routes: () => routes,
  });
  const note = (cause: PeerChangeCause) =>
    links.note({ nodeId: 2, isAlive: peer.state === "up", cause, generation: 1 });
  const said = () => [...found].flatMap(([code, all]) => all.map((it) => `${code} ${it.detail}`));
  return { world, links, peer, routes, found, note, said };
}

test("the error of a dial is reported, under the code that fits, until the peer is up", async () => {
  const { world, peer, routes, found, note, said } = watch();
  const after = async (change: Partial<PeerStatus>) => {
    Object.assign(peer, change);
    await world.runFor(1_001);
    return said();
  };
  peer.state = "down";
  note("silent");

  expect(await after({ dialError: "no route" })).toEqual(["PEER_UNREACHABLE no route"]);
  expect(await after({ isHeard: true })).toEqual(["PEER_ADDRESS_UNREACHABLE no route"]);
  routes.set(2, { relayNode: 3, generation: 1 });
  expect(await after({})).toEqual(["LINK_BROKEN N1 and N2, which use N3 between them. no route"]);
  routes.clear();
  expect(await after({ state: "up", dialError: undefined })).toEqual([]);
  found.clear();
  await world.runFor(60_000);
  expect(found.size, "no timer runs while all links are sound").toBe(0);
});

test.each([
  [4, 1_000, []],
  [9, 60_000, []],
  [5, 45_000, ["LINK_UNSTABLE 5 times to n2:5122"]],
  [5, 30_000, ["LINK_UNSTABLE 5 times to n2:5122"]],
])("%i reconnects, %i ms apart, are reported as %j", async (count, gapMs, expected) => {
  const { world, note, said } = watch();

  for (let done = 0; done < count; done++) {
    await world.runFor(gapMs);
    note("reconnected");
  }

  expect(said()).toEqual(expected);
  await world.runFor(50_000);
  expect(said()).toEqual([]);
});

test.each([
  ["notices", "PEER_UNREACHABLE", ['Node N2 ("n2") is down']],
  [
    "notices",
    "PEER_ADDRESS_UNREACHABLE",
    ['Node N2 ("n2"): running, but not reachable at the advertised address'],
  ],
  ["conditions", "ADDRESS_UNREACHABLE", ['Node N1 ("n1"): from N2 ("n2")']],
])("with the %s %s of a node, health says %j", (list, code, expected) => {
  const report = {
    conditions: [],
    [list]: [{ code, ...(list === "notices" && { node: 2 }), message: 'from N2 ("n2")' }],
  };
  const nodes = [
    { nodeId: 1, nodeName: "n1", isAlive: true, report },
    { nodeId: 2, nodeName: "n2", isAlive: false },
  ];

  const { weaknesses } = findProblems({ nodes, partitions: [] } as unknown as StatusReply);

  expect(weaknesses.map(({ message }) => message)).toEqual(expected);
});

test.each([
  ["restarted", 0],
  ["removed", 0],
  ["silent", 1],
] as const)("an unstable link to a peer that is %s leaves %i conditions", (cause, count) => {
  const { note, said } = watch();
  for (let i = 0; i < 5; i++) note("reconnected");

  note(cause);

  expect(said()).toHaveLength(count);
});

test("a peer that is down without an error of a dial is not reported", () => {
  const { peer, note, said } = watch();
  peer.state = "down";

  note("silent");

  expect(said()).toEqual([]);
});

test("no timer is left or set after closing", async () => {
  const { world, links, note } = watch();
  note("reconnected");
  note("reconnected");

  links.close();
  note("reconnected");

  expect(await countLeftTimers(world)).toBe(0);
});
