// Method: real sockets on the loopback interface; nodes of several machines, which differ by name.
// Compared: which nodes are connected, and which changes they report. Times are not compared.
import { afterEach, expect, test } from "vitest";
import type { NodeTransportSettings, PeerState } from "#transport";
import { TestNode } from "./transport-harness.ts";

/** Nodes that need nothing of each other hardly ever ping. */
const SETTINGS = { pingMs: 40, silenceMs: 400, restPingMs: 3_600_000 };

const nodes: TestNode[] = [];

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
});

/**
 * Starts the nodes 1, 2 and so on, and lets all know each other.
 *
 * @param machines a letter for each node
 * @param groups nodes that share one
 */
async function start(
  machines: string,
  groups: readonly (readonly number[])[] = [],
  timings: Partial<NodeTransportSettings> = {},
) {
  for (const [i, machine] of [...machines].entries()) {
    const closeNodes = () => new Set(groups.filter((group) => group.includes(i + 1)).flat());
    // The last one is frozen in some tests, and then notices nothing itself.
    const silenceMs = i === machines.length - 1 ? 3_600_000 : SETTINGS.silenceMs;
    const settings = { ...SETTINGS, idleMs: 3_600_000, silenceMs, ...timings };
    nodes.push(await TestNode.start({ nodeId: i + 1 }, { settings, machine, closeNodes }));
  }
  const peers = nodes.map(({ nodeId, address }, i) => ({ nodeId, address, machine: machines[i] }));
  for (const [i, { transport }] of nodes.entries()) {
    const isFar = ({ machine }: { machine?: string | undefined }) => machine !== machines[i];
    const neighboursFirst = peers.toSorted((a, b) => Number(isFar(a)) - Number(isFar(b)));
    for (const { nodeId, address, machine } of neighboursFirst) {
      if (nodeId !== i + 1) transport.setPeer(nodeId, { address, generation: 1, machine });
    }
  }
  return nodes as [TestNode, TestNode, TestNode, TestNode];
}

function statesOf({ transport }: TestNode): PeerState[] {
  return transport.peers().map(({ state }) => state);
}

test("nodes of a machine connect with its first one, and with others when they call", async () => {
  const [first, second, third] = await start("aaa");
  await Promise.all([first.nextChange(2, true), first.nextChange(3, true)]);
  await third.nextChange(1, true);
  expect(statesOf(third)).toEqual(["up", "unused"]);
  expect(third.transport.isAlive(2)).toBe(true);

  second.transport.register("contracts.list", async () => new Uint8Array([7]));
  const target = { nodeId: 2, service: "contracts.list" };
  const answer = await third.transport.call(target, new Uint8Array(0), { timeoutMs: 30_000 });

  expect([...answer]).toEqual([7]);
  await third.nextChange(2, true);
  await second.nextChange(3, true);
});

test("connections that are used no more close, and open again", async () => {
  const [, second, third] = await start("aaa", [], { idleMs: 500 });
  await Promise.all([second.nextChange(1, true), third.nextChange(1, true)]);
  for (const node of [second, third]) {
    node.transport.register("contracts.list", async () => new Uint8Array([node.nodeId]));
  }
  const ask = async (from: TestNode, nodeId: number) => {
    const target = { nodeId, service: "contracts.list" };
    return [...(await from.transport.call(target, new Uint8Array(0), { timeoutMs: 30_000 }))];
  };

  const answers: number[][] = [];
  for (const [from, to] of [
    [second, third],
    [third, second],
    [second, third],
  ] as const) {
    answers.push(await ask(from, to.nodeId));
    await expect
      .poll(() => [statesOf(second), statesOf(third)])
      .toEqual([
        ["up", "unused"],
        ["up", "unused"],
      ]);
  }

  expect(answers).toEqual([[3], [2], [3]]);
  expect([second, third].flatMap((node) => node.changes.items).every((c) => c.isAlive)).toBe(true);
});

test("an idle machine has few connections, and comes to rest", async () => {
  const all = await start("aaaaaa");
  await Promise.all(all.slice(1).map((node) => node.nextChange(1, true)));
  const count = () => {
    const peers = all.flatMap(({ transport }) => transport.peers());
    return peers.reduce((sum, { raftBatchesSent }) => sum + raftBatchesSent, 0);
  };

  for (let before = -1; before !== count();) {
    before = count();
    await new Promise((resolve) => setTimeout(resolve, 5 * SETTINGS.pingMs));
  }

  expect(all.flatMap(statesOf).filter((state) => state === "up").length).toBe(5 * 2);
  // Some ten pings in each direction, until both sides know that they need nothing.
  expect(count()).toBeLessThan(5 * 2 * 20);
});

test("a node that freezes is down for one that shares a group with it and rests", async () => {
  const [first, second, third, fourth] = await start("aabb", [[2, 4]]);
  await Promise.all([second.nextChange(1, true), second.nextChange(4, true)]);
  await Promise.all([third.nextChange(4, true), third.nextChange(1, true)]);
  await first.nextChange(2, true);

  fourth.relay.freeze();

  expect((await second.nextChange(4, false)).cause).toBe("silent");
});

test("the next node speaks for a machine when the first one freezes", async () => {
  const [first, , third, fourth] = await start("aabb");
  await Promise.all([first.nextChange(3, true), fourth.nextChange(3, true)]);
  expect(statesOf(first)).toEqual(["up", "up", "unused"]);

  third.relay.freeze();

  await first.nextChange(3, false);
  await first.nextChange(4, true);
});

test("a node that ends is down also for those that were never connected with it", async () => {
  const [first, second, third, fourth] = await start("aabb");
  await Promise.all([second.nextChange(1, true), third.nextChange(4, true)]);
  await first.nextChange(3, true);
  expect(second.transport.isAlive(4)).toBe(true);

  nodes.pop();
  await fourth.stop();

  await second.nextChange(4, false);
  expect(second.transport.isAlive(3)).toBe(true);
});

test("links that rest pass on that a node is down", async () => {
  const [first, second, , fourth] = await start("aaaa", [], { restPingMs: 5_000 });
  await Promise.all([first.nextChange(4, true), second.nextChange(1, true)]);
  // New links rest after some ten pings.
  await new Promise((resolve) => setTimeout(resolve, 15 * SETTINGS.pingMs));

  nodes.pop();
  await fourth.stop();

  await second.nextChange(4, false);
  expect(second.transport.isAlive(3)).toBe(true);
});

/** Adds a node to the first machine of "aabb", and tells it the addresses of other nodes. */
async function join(nodeId: number, addresses: Record<number, string>, close: number[] = []) {
  const options = { settings: SETTINGS, machine: "a", closeNodes: () => new Set(close) };
  const node = await TestNode.start({ nodeId }, options);
  nodes.push(node);
  for (const [id, address] of Object.entries(addresses)) {
    node.transport.setPeer(+id, { address, generation: 1, machine: "aabb"[+id - 1] ?? "a" });
  }
  return node;
}

async function findClosedAddress(): Promise<string> {
  const node = await TestNode.start();
  await node.stop();
  return node.address;
}

function wasEverDown(nodeId: number, { changes }: TestNode): boolean {
  return changes.items.some((change) => change.nodeId === nodeId && !change.isAlive);
}

test("a node that comes later learns which nodes have gone down before", async () => {
  const all = [...(await start("aabb"))] as const;
  await nodes.pop()?.stop();
  await all[0].nextChange(4, false);

  const late = await join(5, Object.fromEntries(all.map((node) => [node.nodeId, node.address])));

  await late.nextChange(4, false);
  expect(statesOf(late)).toEqual(["up", "unused", "unused", "down"]);
});

test("a node that is down for one peer alone stays alive for the others", async () => {
  const [first, second] = await start("aabb");
  await Promise.all([second.nextChange(1, true), first.nextChange(3, true)]);
  const misled = await join(5, { 4: await findClosedAddress() }, [4]);
  await misled.nextChange(4, false);

  misled.transport.setPeer(1, { address: first.address, generation: 1, machine: "a" });

  await first.nextChange(4, true);
  expect([wasEverDown(4, first), wasEverDown(4, second)]).toEqual([false, false]);
});

test("a node that confirms a peer's list does not report that as news", async () => {
  const [first, , third] = await start("aabb");
  await first.nextChange(3, true);
  const closed = await findClosedAddress();
  const misled = await join(5, { 4: closed }, [4]);
  const late = await join(6, { 1: first.address, 3: third.address, 4: closed }, [5]);
  await Promise.all([misled.nextChange(4, false), late.nextChange(1, true)]);

  late.transport.setPeer(5, { address: misled.address, generation: 1, machine: "a" });

  await Promise.all([late.nextChange(4, false), first.nextChange(4, true)]);
  expect(wasEverDown(4, first)).toBe(false);
});
