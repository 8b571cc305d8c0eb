// Method: the exchange of node 1 in virtual time, with one made-up replica of group 2.
import { describe, expect, test, vi } from "vitest";
import { sleep } from "#async/sleep";
import type { Replica } from "../../../../cluster/multiraft/replica.ts";
import { ImageExchange } from "../../../../cluster/repair/image-exchange.ts";
import { stub } from "../../stub.ts";
import { errorWithCode, surroundings } from "../fakes.ts";
import { fakePeers, fakeReplica, TRIO } from "./damaged-node.ts";

const TIMEOUT = errorWithCode("CALL_TIMED_OUT");
const REFUSAL = errorWithCode("SNAPSHOT_REFUSED");

function start(sources = [2, 3]) {
  const { world, logged, options } = surroundings();
  const { peers, transport } = fakePeers();
  const image = { index: 7, chunks: () => ["rows"], close: vi.fn() };
  const log = {
    compacted: { index: 5 },
    configurations: [],
    term: () => 3,
    confStateAt: () => TRIO,
  };
  const snapshots = { open: async () => image };
  const own = { ...fakeReplica(2), log, appliedIndex: 7, snapshots };
  const multiRaft = {
    replica: (group: number) => (group === 2 ? own : undefined),
    staging: { stage: vi.fn(() => sleep(world, 300)) },
    continueBehind: vi.fn(),
  };
  const sourcesOf = () => sources.map((nodeId) => ({ nodeId, replicaId: 10 * nodeId }));
  const images = new ImageExchange({
    ...options,
    transport,
    multiRaft: stub(multiRaft),
    sourcesOf,
  });
  const asked = () => peers.answer.mock.calls.map(([node]) => node);
  const failWith = (error: Error) =>
    peers.answer.mockImplementation(() => sleep(world, 200).then(() => Promise.reject(error)));
  failWith(REFUSAL);
  const receive = (index?: number) =>
    images.receive(stub({ group: 2, message: { snapshot: index && { index } }, chunks: "rows" }));
  const request = (change = {}, from = 3) =>
    peers.ask("cluster.send-image", { group: 2, replicaId: 1, indexMin: 7, ...change }, from);
  return {
    world,
    logged,
    peers,
    image,
    own,
    replica: stub<Replica>(own),
    multiRaft,
    images,
    asked,
    failWith,
    receive,
    request,
  };
}

describe("a replica that waits for an image", () => {
  test.each([REFUSAL, TIMEOUT])("asks the next source a second after %s", async (error) => {
    const { world, logged, images, replica, own, asked, failWith } = start([2, 3, 4]);
    failWith(error);
    const fetched = images.fetch(replica);

    await world.runFor(2_399);
    expect([asked(), images.isWaiting(2), images.isWaiting(1)]).toEqual([[4, 2], true, false]);
    await world.runFor(1);
    own.isStopped = true;
    expect([asked(), images.isWaiting(2)]).toEqual([[4, 2, 3], false]);
    expect(await world.settle(fetched, 200)).toBe(false);
    expect(logged).toContain("Could not fetch a snapshot for store repair");
  });

  test("asks a source that becomes known later", async () => {
    const sources: number[] = [];
    const { world, images, replica, asked } = start(sources);
    void images.fetch(replica);

    sources.push(3);
    await world.runFor(1_000);

    expect(asked()).toEqual([3]);
  });

  test("renews its request while the image arrives, and takes no second one", async () => {
    const { world, images, replica, multiRaft, asked, failWith, receive } = start();
    failWith(TIMEOUT);
    await expect(receive(5)).rejects.toThrow("no image is needed");
    const fetched = images.fetch(replica);

    void receive(5);
    for (const isReceiving of [true, false]) {
      await world.runFor(150);
      expect(images.isReceiving(2)).toBe(isReceiving);
      await expect(world.settle(receive(5))).rejects.toThrow("no image is needed");
    }

    expect(await world.settle(fetched, 100)).toBe(true);
    expect([asked(), images.isWaiting(2)]).toEqual([[2, 2], false]);
    expect(multiRaft.staging.stage.mock.calls).toEqual([[{ group: 2, index: 5 }, "rows", replica]]);
    expect(multiRaft.continueBehind.mock.calls).toEqual([[replica, { index: 5 }]]);
  });

  test.each([4, undefined])("refuses an image at index %s, before its log", async (index) => {
    const { world, images, replica, receive } = start();
    void images.fetch(replica);

    await expect(world.settle(receive(index))).rejects.toThrow("the image is too old");
  });

  test("leaves its log and its successor alone if it stops meanwhile", async () => {
    const { world, images, replica, own, multiRaft, receive } = start();
    void images.fetch(replica);
    const received = receive(5);

    void images.fetch(stub({ ...own }));
    own.isStopped = true;

    await expect(world.settle(received)).rejects.toThrow("the replica does not run");
    expect([multiRaft.continueBehind.mock.calls, images.isWaiting(2)]).toEqual([[], true]);
  });
});

describe("the search for a source", () => {
  test.each([
    [0, [], 1],
    [5, [4], 5],
    [5, [2, 4, 6], 6],
  ])("of a log from %i with changes at %j needs index %i", async (index, changes, indexMin) => {
    const { images, replica, own, peers } = start();
    Object.assign(own.log, {
      compacted: { index },
      configurations: changes.map((at) => ({ index: at })),
    });
    peers.answer.mockResolvedValue({});
    peers.down = [2];

    expect(await images.findSource(replica)).toBe(3);
    expect(peers.answer.mock.calls).toEqual([
      [3, { group: 2, replicaId: 30, indexMin, isTrial: true }],
    ]);
  });

  test("asks a node that refuses once, and one that is slow 60 times", async () => {
    const { logged, images, replica, peers, asked } = start();
    peers.answer.mockRejectedValueOnce(REFUSAL).mockRejectedValue(TIMEOUT);

    expect(await images.findSource(replica)).toBeUndefined();
    expect(asked()).toEqual([2, ...Array(60).fill(3)]);
    expect(logged).toEqual(["A peer cannot send a snapshot for store repair"]);
  });
});

describe("a source", () => {
  test("addresses its image to no replica, once it has applied all of it", async () => {
    const { world, logged, images, own, image, peers, request } = start();
    image.index = 8;
    void request();
    const closed = images.whenImagesClosed().then(() => image.close.mock.calls.length);

    await world.runFor(100);
    expect(peers.sendSnapshot).not.toHaveBeenCalled();
    own.appliedIndex = 8;

    expect(await world.settle(closed, 10)).toBe(1);
    const message = { to: 0, from: 1, snapshot: { index: 8, term: 3, confState: TRIO } };
    expect(peers.sendSnapshot.mock.calls).toMatchObject([[{ nodeId: 3, message }, ["rows"]]]);
    expect(logged).toEqual(["Sending a snapshot to a peer for store repair"]);
  });

  test("sends one image for a renewed request, and none for a trial", async () => {
    const { world, image, peers, request } = start();

    await world.settle(
      Promise.all([request({ isTrial: true }), request(), request(), request({}, 2)]),
    );
    await request();

    expect(peers.sendSnapshot.mock.calls.map(([target]) => target.nodeId)).toEqual([3, 2, 3]);
    expect(image.close).toHaveBeenCalledTimes(4);
  });

  test.each([
    [{ group: 3 }, {}, "does not run"],
    [{ replicaId: 2 }, {}, "does not run"],
    [{}, { snapshots: undefined }, "does not run"],
    [{}, { status: () => ({ isRestoring: true }) }, "does not run"],
    [{ isTrial: true }, { isStopped: true }, "does not run"],
    [{ indexMin: 8 }, {}, "is behind"],
    [{ indexMin: 6 }, { appliedIndex: 6, isStopped: true }, "has moved on"],
    [{}, { log: { term: () => "compacted" } }, "has moved on"],
  ])("refuses the request %o if its replica has %o", async (change, state, reason) => {
    const { world, own, request } = start();
    Object.assign(own, state);

    await expect(world.settle(request(change))).rejects.toThrow(reason);
  });
});
