// Method: real sockets on the loopback interface, behind relays that delay or freeze, with a
// resolver of the test's own. Compared: whether nodes connect and transfers end, never when.
import type { LookupAddress } from "node:dns";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, describe, expect, test } from "vitest";
import { type DelayProxy, startDelayProxy } from "#fixtures/delay-proxy";
import { eventually } from "#fixtures/eventually";
import { createMessage } from "#raft";
import type { NodeTransportOptions } from "#transport";
import { Journal, TestNode } from "./transport-harness.ts";

const SERVICE = "cluster.report";
const NOTHING = new Uint8Array(0);
const LOOPBACK: readonly LookupAddress[] = [{ address: "127.0.0.1", family: 4 }];
const opened: (TestNode | DelayProxy)[] = [];

afterEach(() => Promise.all(opened.splice(0).map((each) => each.stop())));

async function start(nodeId: number, options: Partial<NodeTransportOptions>): Promise<TestNode> {
  const node = await TestNode.start({ nodeId }, options);
  opened.push(node);
  return node;
}

function advertise({ transport }: TestNode, advertisedAddress: string): void {
  transport.identify({ ...transport.identity, advertisedAddress });
}

async function startNamed(nodeId: number, options: Partial<NodeTransportOptions>) {
  const node = await start(nodeId, options);
  advertise(node, `n${nodeId}.test:${node.relay.port}`);
  node.transport.register(SERVICE, async () => NOTHING);
  return node;
}

async function startFar(nodeId: number, oneWayMs: number, options: Partial<NodeTransportOptions>) {
  const node = await start(nodeId, options);
  const proxy = await startDelayProxy({ targetPort: node.port, oneWayMs });
  opened.push(proxy);
  advertise(node, `127.0.0.1:${proxy.port}`);
  node.transport.register(SERVICE, async () => NOTHING);
  return node;
}

describe("a name server", () => {
  test("that is slower than any deadline only delays the first connection", async () => {
    const options = { settings: { connectMs: 110 }, lookUp: () => sleep(600, LOOPBACK) };
    const [first, second] = [await startNamed(1, options), await startNamed(2, options)];

    await first.meet(second);

    expect(first.transport.peers()).toMatchObject([{ state: "up", dialError: undefined }]);
  });

  test("that is away keeps no node from reconnecting, nor a call by address from arriving", async () => {
    let answer = Promise.resolve(LOOPBACK);
    const options = { lookUp: () => answer };
    const [first, second] = [await startNamed(1, options), await startNamed(2, options)];
    await first.meet(second);
    const seen = first.changes.items.length;

    answer = new Promise(() => undefined);
    second.relay.cut();

    await first.nextChange(2, true, seen);
    const target = { address: second.address, service: SERVICE };
    expect(await first.transport.callAddress(target, NOTHING, { timeoutMs: 9_000 })).toHaveLength(
      0,
    );
  });

  test("that has never answered is named as the reason", async () => {
    const lookUp = () => new Promise<never>(() => undefined);
    const node = await start(1, { settings: { connectMs: 20 }, lookUp });

    node.transport.setPeer(2, { address: "n2.test:5122", generation: 1 });

    const reason = "No connection to n2.test:5122: no answer from the name server within 80 ms";
    await eventually(() => expect(node.transport.peers()[0]?.dialError).toBe(reason));
  });
});

describe("a round trip", () => {
  test("that is longer than the dial's deadline and a call's timeout stops neither", async () => {
    const options = { settings: { connectMs: 200, silenceMs: 20_000 } };
    const [first, second] = [await startFar(1, 150, options), await startFar(2, 150, options)];

    await first.meet(second);
    const call = first.transport.call({ nodeId: 2, service: SERVICE }, NOTHING, { timeoutMs: 250 });

    expect(await call).toHaveLength(0);
  });

  test("that is longer than the timeout of a call by address lets a later call through", async () => {
    const [near, far] = [
      await start(1, { settings: { connectMs: 200 } }),
      await startFar(2, 150, {}),
    ];
    const target = { address: far.address, service: SERVICE };

    const call = () => near.transport.callAddress(target, NOTHING, { timeoutMs: 100 });

    await expect(call()).rejects.toMatchObject({ code: "CALL_TIMED_OUT" });
    expect(await eventually(call)).toHaveLength(0);
  });
});

describe("a peer whose pings are lost", () => {
  const settings = { pingMs: 50, silenceMs: 400 };
  const snapshot = { nodeId: 2, group: 5, message: createMessage("snapshot", 2) };

  test("is up while its large response arrives", async () => {
    const first = await start(1, { settings });
    const second = await start(2, { settings: { pingMs: 50, silenceMs: 60_000 } });
    second.transport.register(SERVICE, async () => new Uint8Array(32 * 1024 * 1024));
    await first.meet(second);
    const seen = first.changes.items.length;

    first.relay.freeze();
    let isEnded = false;
    const call = first.transport.call({ nodeId: 2, service: SERVICE }, NOTHING, {});
    const outcome = call.then(({ length }) => length, String).finally(() => (isEnded = true));
    while (!isEnded) {
      second.relay.freeze();
      await sleep(20);
      second.relay.thaw();
      await new Promise((resolve) => setImmediate(resolve));
    }

    expect(await outcome).toBe(32 * 1024 * 1024);
    expect(first.changes.items.slice(seen)).toEqual([]);
  });

  test("still gets the snapshot that is under way", async () => {
    const [first, second] = [await start(1, { settings }), await start(2, { settings })];
    const received = new Journal<number>();
    second.transport.onSnapshot(async ({ chunks }) => {
      for await (const chunk of chunks) received.add(chunk.length);
    });
    await first.meet(second);
    async function* chunks() {
      yield new Uint8Array(1);
      await received.until((items) => items.length === 1);
      const alarms = [
        first.nextChange(2, false, first.changes.items.length),
        second.nextChange(1, false, second.changes.items.length),
      ];
      first.relay.freeze();
      await Promise.all(alarms);
      yield new Uint8Array(2);
    }

    await first.transport.sendSnapshot(snapshot, chunks());

    expect(received.items).toEqual([1, 2]);
  });

  test("loses a snapshot that stands still too, on both sides", async () => {
    const own = { ...settings, snapshotIdleMs: 3_000 };
    const first = await start(1, { settings: own });
    // The receiver notices later, so it has to give up by itself after the sender has.
    const second = await start(2, { settings: { ...own, silenceMs: 800 } });
    const ends = new Journal<string>();
    second.transport.onSnapshot(async ({ chunks }) => {
      try {
        for await (const _ of chunks) for (const { relay } of [first, second]) relay.freeze();
      } catch (error) {
        ends.add((error as Error).message);
      }
    });
    await first.meet(second);
    async function* chunks() {
      yield new Uint8Array(1);
      await new Promise(() => undefined);
    }

    const sent = first.transport.sendSnapshot(snapshot, chunks());

    await expect(sent).rejects.toThrow("No progress of a snapshot for 1000 ms");
    await ends.until((items) => items.length > 0);
    expect(ends.items).toEqual(["The sender was idle for 1000 ms"]);
  });
});
