// Method: real sockets on the loopback interface; a relay before each node freezes, cuts or closes.
// Compared: which changes a node reports, and why. Times are not compared.
import { afterEach, describe, expect, test } from "vitest";

import type { Logger } from "#base/logger";
import { systemClock } from "#cluster";
import type { PeerChange } from "#transport";
import { silentLogger } from "../log-store/log-harness.ts";
import { appendOf, FINGERPRINT, TestNode } from "./transport-harness.ts";

const nodes: TestNode[] = [];
/** The clock of all nodes. While `heldAtMs` is set, only the test moves it. */
const time = { offsetMs: 0, heldAtMs: undefined as number | undefined };
const clock = {
  ...systemClock,
  monotonicMs: () => time.heldAtMs ?? systemClock.monotonicMs() + time.offsetMs,
};

afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  releaseClock();
});

function releaseClock(): void {
  time.offsetMs = clock.monotonicMs() - systemClock.monotonicMs();
  time.heldAtMs = undefined;
}

/** No time passes while nodes connect, so a slow first connection cannot look like silence. */
async function meet(node: TestNode, ...others: TestNode[]): Promise<void> {
  time.heldAtMs = clock.monotonicMs();
  await node.meet(...others);
  releaseClock();
}

async function start(...[identity, options]: Parameters<typeof TestNode.start>): Promise<TestNode> {
  const node = await TestNode.start(identity, { clock, ...options });
  nodes.push(node);
  return node;
}

/** Stops a node before the end of the test. */
async function stop(node: TestNode): Promise<void> {
  nodes.splice(nodes.indexOf(node), 1);
  await node.stop();
}

function causes(changes: readonly PeerChange[], nodeId: number): string[] {
  return changes.filter((change) => change.nodeId === nodeId).map(({ cause }) => cause);
}

/** Waits until a node has left out some ten pings. */
async function untilRest({ transport }: TestNode): Promise<void> {
  const countBatches = () => transport.peers().map(({ raftBatchesSent }) => raftBatchesSent);
  for (let before: number[] = []; before.join() !== countBatches().join();) {
    before = countBatches();
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
}

const QUICK = { pingMs: 10, silenceMs: 250 };
const LONG_PATIENCE_MS = 2.5 * QUICK.silenceMs;

/** Cuts two nodes off, pauses them, and returns after how much held time the second is down. */
async function patienceOf(first: TestNode, second: TestNode, pauseMs = 0): Promise<number> {
  const nextTick = () => new Promise((resolve) => setTimeout(resolve, 2 * QUICK.pingMs));
  time.heldAtMs = clock.monotonicMs();
  first.relay.freeze();
  second.relay.freeze();
  await nextTick();
  const sinceMs = time.heldAtMs + pauseMs;
  for (time.heldAtMs = sinceMs; first.transport.isAlive(2); time.heldAtMs += 50) await nextTick();
  return time.heldAtMs - sinceMs;
}

describe("peers", () => {
  test("are up when both directions work, and everybody hears of it", async () => {
    const [first, second, third] = [
      await start({ nodeId: 1 }),
      await start({ nodeId: 2 }),
      await start({ nodeId: 3 }),
    ];

    await meet(first, second, third);

    expect(first.transport.peers()).toMatchObject([
      { nodeId: 2, state: "up", generation: 1, address: second.address },
      { nodeId: 3, state: "up", generation: 1, address: third.address },
    ]);
    expect(first.transport.isAlive(1)).toBe(true);
    expect(first.transport.isAlive(9)).toBe(false);
    expect(causes(first.changes.items, 2)).toEqual(["connected"]);
  });

  test("that nobody named yet are met by their greeting", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2 })];

    second.transport.setPeer(1, { address: first.address, generation: 0 });
    await first.untilUp([second]);
    await second.untilUp([first]);

    expect(first.transport.peers()).toMatchObject([{ nodeId: 2, address: second.address }]);
  });

  test("whose port refuses are down at once", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2 })];
    await meet(first, second);

    await stop(second);
    const change = await first.nextChange(2, false);

    expect(change).toEqual({ nodeId: 2, isAlive: false, cause: "refused", generation: 1 });
  });

  test("that freeze are down after silence, and up again when they go on", async () => {
    const settings = { pingMs: 40, silenceMs: 250 };
    const first = await start({ nodeId: 1 }, { settings });
    const second = await start({ nodeId: 2 }, { settings });
    await meet(first, second);

    second.relay.freeze();
    first.relay.freeze();
    const down = await first.nextChange(2, false);
    const seen = first.changes.items.length;
    second.relay.thaw();
    first.relay.thaw();
    await first.nextChange(2, true, seen);

    expect(down.cause).toBe("silent");
  });

  test("that freeze while they rest are down once a call to them waits", async () => {
    const settings = { pingMs: 20, silenceMs: 250, restPingMs: 3_600_000 };
    const closeNodes = () => new Set<number>();
    const first = await start({ nodeId: 1 }, { settings, closeNodes });
    const second = await start({ nodeId: 2 }, { settings, closeNodes });
    await meet(first, second);
    await untilRest(first);

    second.relay.freeze();
    first.relay.freeze();
    const target = { nodeId: 2, service: "node.relay" };
    const call = first.transport.call(target, new Uint8Array(0), { timeoutMs: 50_000 });

    await expect(call).rejects.toMatchObject({ code: "NODE_UNREACHABLE" });
    expect(causes(first.changes.items, 2)).toEqual(["connected", "silent"]);
  });

  test("that freeze are down for all, also for those that rest with them", async () => {
    const settings = { pingMs: 20, silenceMs: 250, restPingMs: 3_600_000 };
    const restsWithAll = { settings, closeNodes: () => new Set<number>() };
    const first = await start({ nodeId: 1 }, restsWithAll);
    const second = await start({ nodeId: 2 }, { settings, closeNodes: () => new Set([3]) });
    const third = await start({ nodeId: 3 }, restsWithAll);
    await meet(first, second, third);
    await untilRest(first);

    third.relay.freeze();
    const changes = await Promise.all([first.nextChange(3, false), second.nextChange(3, false)]);

    expect(changes.map(({ cause }) => cause)).toEqual(["silent", "silent"]);
    expect(first.transport.isAlive(2)).toBe(true);
  });

  test("that are silent are down when their time is over, not with the next ping", async () => {
    const settings = { pingMs: 3_600_000, silenceMs: 250 };
    const first = await start({ nodeId: 1 }, { settings });
    const second = await start({ nodeId: 2 }, { settings });
    await meet(first, second);

    second.relay.freeze();
    first.relay.freeze();
    const down = await first.nextChange(2, false);

    expect(down.cause).toBe("silent");
  });

  test("are up while a message takes longer than their silence may", async () => {
    const settings = { pingMs: 50, silenceMs: 400 };
    const first = await start({ nodeId: 1 }, { settings });
    const second = await start({ nodeId: 2 }, { settings: { pingMs: 50, silenceMs: 60_000 } });
    await meet(first, second);

    second.transport.send(1, 1, appendOf(1, Buffer.alloc(32 * 1024 * 1024)));
    // A slow connection: a little passes, again and again.
    while (first.received.items.length === 0) {
      first.relay.freeze();
      await new Promise((resolve) => setTimeout(resolve, 20));
      first.relay.thaw();
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect(first.changes.items.map(({ cause }) => cause)).toEqual(["connected"]);
  });

  test("are up while pings to them wait behind a message for long", async () => {
    const settings = { pingMs: 50, silenceMs: 400 };
    const first = await start({ nodeId: 1 }, { settings });
    const second = await start({ nodeId: 2 }, { settings: { pingMs: 50, silenceMs: 60_000 } });
    await meet(first, second);

    first.transport.send(2, 1, appendOf(1, Buffer.alloc(32 * 1024 * 1024)));
    // As above, in the other direction; what the second node says passes at once.
    while (second.received.items.length === 0 && first.changes.items.length === 1) {
      second.relay.freeze();
      await new Promise((resolve) => setTimeout(resolve, 20));
      second.relay.thaw();
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect(first.changes.items.map(({ cause }) => cause)).toEqual(["connected"]);
  });

  test("are told by a node that did not run, and not by one that stops", async () => {
    const lines: string[] = [];
    const note = (message: string) => void lines.push(message);
    const logger: Logger = { ...silentLogger, info: note, warn: note, child: () => logger };
    const settings = { pingMs: 40, silenceMs: 5_000 };
    const first = await start({ nodeId: 1 }, { logger, settings });
    const second = await start({ nodeId: 2 });
    await meet(first, second);

    time.offsetMs += 60_000;
    while (lines.length < 2) await new Promise((resolve) => setTimeout(resolve, 10));
    await stop(first);

    expect(lines).toEqual(["Connected with a node", "This node did not run"]);
  });

  test("get time to connect again from a node that did not run", async () => {
    const first = await start({ nodeId: 1 }, { settings: QUICK });
    const second = await start({ nodeId: 2 }, { settings: QUICK });
    await meet(first, second);

    expect(await patienceOf(first, second, 60_000)).toBeGreaterThan(LONG_PATIENCE_MS);
  });

  test("get the usual time from a node that did not run, once pings are prompt again", async () => {
    const settings = { ...QUICK, pingMs: 2 };
    // The second node sends the first one's load back, which shows that a ping has been echoed.
    let share = 0;
    const heardBy = (node: TestNode | undefined) => node?.transport.peers()[0]?.busyShare ?? 0;
    const first = await start({ nodeId: 1 }, { settings, busyShare: () => share });
    const second = await start({ nodeId: 2 }, { settings, busyShare: () => heardBy(nodes[1]) });
    await meet(first, second);

    const thawedAtMs = clock.monotonicMs() + 60_000;
    for (time.heldAtMs = thawedAtMs; time.heldAtMs < thawedAtMs + 3_500; time.heldAtMs += 25) {
      share = 0.25 - share;
      while (heardBy(first) !== share) await new Promise((go) => setTimeout(go, 2));
    }

    expect(await patienceOf(first, second)).toBeLessThan(LONG_PATIENCE_MS);
  });

  test.each([
    { generation: 2, busyShare: 1, isLong: true },
    { generation: 2, busyShare: 0.5, isLong: false },
    { generation: 1, busyShare: 1, isLong: false },
  ])("get more time only while they are busy after a restart: %j", async (each) => {
    const { generation, busyShare } = each;
    time.heldAtMs = clock.monotonicMs();
    const first = await start({ nodeId: 1 }, { settings: QUICK });
    const options = { settings: QUICK, busyShare: () => busyShare };
    const second = await start({ nodeId: 2, generation }, options);
    first.transport.setPeer(2, { address: second.address, generation: 1 });
    await first.untilUp([second]);
    await expect.poll(() => first.transport.peers()[0]?.busyShare).toBe(busyShare);

    expect((await patienceOf(first, second)) > LONG_PATIENCE_MS).toBe(each.isLong);
  });

  test.each([1, 0.5])("get more time only while busy after a long silence: %d", async (share) => {
    time.heldAtMs = clock.monotonicMs();
    const first = await start({ nodeId: 1 }, { settings: QUICK });
    const load = { share: 0 };
    const second = await start({ nodeId: 2 }, { settings: QUICK, busyShare: () => load.share });
    await meet(first, second);
    await patienceOf(first, second);
    // The node now ticks on whole seconds. A later tick would count as a pause of its own.
    for (let step = 0; step < 4; step++) {
      time.heldAtMs = (Math.floor(time.heldAtMs / 1_000) + 1) * 1_000;
      await new Promise((resolve) => setTimeout(resolve, 1_100));
    }

    first.relay.thaw();
    second.relay.thaw();
    await first.untilUp([second]);
    load.share = share;
    await expect.poll(() => first.transport.peers()[0]?.busyShare).toBe(share);

    expect((await patienceOf(first, second)) > LONG_PATIENCE_MS).toBe(share === 1);
  });

  test("that do not hear are down too, though they are heard", async () => {
    const settings = { pingMs: 40, silenceMs: 250 };
    const first = await start({ nodeId: 1 }, { settings });
    const second = await start({ nodeId: 2 }, { settings: { pingMs: 40, silenceMs: 60_000 } });
    await meet(first, second);

    // Only what goes to the second node stops; what comes from it passes, over its own connection.
    second.relay.freeze();
    const down = await first.nextChange(2, false);

    expect(down.cause).toBe("silent");
  });

  test("that are cut off and back at once have not been down", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2 })];
    await meet(first, second);

    second.relay.cut();
    first.relay.cut();
    await first.changes.until((items) => items.length === 2);
    await second.changes.until((items) => items.length === 2);
    first.transport.send(2, 1, appendOf(5));
    await second.received.until((items) => items.length > 0);

    expect(first.changes.items.map(({ isAlive, cause }) => ({ isAlive, cause }))).toEqual([
      { isAlive: true, cause: "connected" },
      { isAlive: true, cause: "reconnected" },
    ]);
    expect(second.received.items[0]?.message.index).toBe(4);
  });

  test("that were started again are reported as such", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2 })];
    await meet(first, second);
    const seen = first.changes.items.length;

    // The new process is there before the end of the old one is noticed.
    const restarted = await start({ nodeId: 2, generation: 2 });
    restarted.transport.setPeer(1, { address: first.address, generation: 1 });
    await first.nextChange(2, true, seen);

    const changes = first.changes.items.slice(seen);
    expect(changes).toEqual([
      { nodeId: 2, isAlive: false, cause: "restarted", generation: 2 },
      { nodeId: 2, isAlive: true, cause: "connected", generation: 2 },
    ]);
    expect(first.transport.peers()[0]?.address).toBe(restarted.address);
  });

  test("of an older incarnation are turned away, and hear why", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2, generation: 7 })];
    await meet(first, second);
    const zombie = await start({ nodeId: 2, generation: 6 });

    zombie.transport.setPeer(1, { address: first.address, generation: 0 });
    await zombie.refusals.until((items) => items.length > 0);

    expect(zombie.refusals.items[0]).toBe("STALE_GENERATION");
    expect(zombie.transport.isAlive(1)).toBe(false);
    expect(first.transport.peers()[0]).toMatchObject({ state: "up", address: second.address });
  });

  test.each([
    ["of another cluster's name", { clusterName: "other" }, "CLUSTER_MISMATCH"],
    ["of a cluster of the same name", { clusterFingerprint: 5n }, "CLUSTER_MISMATCH"],
    ["with this node's id", { nodeId: 1, generation: 0 }, "STALE_GENERATION"],
  ])("%s are turned away", async (_name, identity, code) => {
    const first = await start({ nodeId: 1 });
    const stranger = await start({ nodeId: 2, ...identity });

    stranger.transport.setPeer(3, { address: first.address, generation: 0 });
    await stranger.refusals.until((items) => items.length > 0);

    expect(["NODE_MISMATCH", code]).toContain(stranger.refusals.items[0]);
    expect(first.transport.peers()).toEqual([]);
  });

  test("that were removed are turned away until they are named again", async () => {
    const [first, second] = [await start({ nodeId: 1 }), await start({ nodeId: 2 })];
    await meet(first, second);

    first.transport.removePeer(2);
    await second.refusals.until((items) => items.includes("NODE_REMOVED"));
    expect(first.transport.peers()).toEqual([]);
    expect(causes(first.changes.items, 2)).toEqual(["connected", "removed"]);

    const seen = first.changes.items.length;
    first.transport.setPeer(2, { address: second.address, generation: 1 });
    await first.nextChange(2, true, seen);
  });

  test("that the owner does not admit are turned away", async () => {
    const { ClusterError } = await import("#base/cluster-error");
    const first = await start(
      { nodeId: 1 },
      { admit: ({ nodeId }) => new ClusterError("NODE_REMOVED", `Not node ${nodeId}`) },
    );
    const second = await start({ nodeId: 2 });

    second.transport.setPeer(1, { address: first.address, generation: 0 });
    await second.refusals.until((items) => items.length > 0);

    expect(second.refusals.items[0]).toBe("NODE_REMOVED");
  });

  test("are connected once this node has joined", async () => {
    const first = await start({ nodeId: 1 });
    const joining = await start({ nodeId: 0, clusterFingerprint: 0n });
    joining.transport.setPeer(1, { address: first.address, generation: 0 });

    joining.transport.identify({
      ...joining.transport.identity,
      nodeId: 2,
      clusterFingerprint: FINGERPRINT,
    });
    await joining.untilUp([first]);
    await first.untilUp([joining]);

    expect(first.transport.peers()).toMatchObject([{ nodeId: 2, state: "up" }]);
  });
});
