// Reads are under way on node 1 when its replica of partition 0 goes. None of them may take the
// deleted rows for rows that never existed.
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { decodeJson } from "#base/json-bytes";
import { type InvocationId, type StreamAddress, streamIdOf } from "#core/model/index";
import { NEWEST_FORMAT } from "#core/records/formats";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request } from "#fixtures/partition-commands";
import { appendOf, BOUNDS, createOf, valuesIn } from "#fixtures/stream-commands";
import { TurnTime } from "#fixtures/turn-time";
import type { PartitionHost } from "#runtime/partition/index";
import { StreamService } from "#runtime/streams/stream-service";
import { SimRandom } from "../../../simulation/sim-random.ts";

const ID = idIn(0, "stored");
const GONE = { code: "PARTITION_NOT_LEADER" };

let time: TurnTime;
let cluster: FakeCluster;
let host: PartitionHost;

beforeEach(async () => {
  time = new TurnTime();
  cluster = await FakeCluster.start({ replicas: [1, 2], time });
  ({ host } = cluster.node(1));
  await storeCall(ID);
});

afterEach(() => cluster.close());

async function storeCall(id: InvocationId): Promise<void> {
  const call = { kind: "append-invocation", mode: "call", fresh: true } as const;
  await host.request(id, { ...call, request: request(id) });
  await host.flush();
}

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Holds the next scan of node 1's engine back until `resume` is called. */
function holdNextScan() {
  const { engine } = cluster.node(1);
  const [reached, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const spy = vi.spyOn(engine, "scan").mockImplementationOnce(async (range, options) => {
    spy.mockRestore();
    reached.resolve();
    await resumed.promise;
    return engine.scan(range, options);
  });
  return { reached: reached.promise, resume: resumed.resolve };
}

async function handOver(): Promise<void> {
  await cluster.group(0).elect(2);
  cluster.group(0).leave(1);
}

async function remove(): Promise<void> {
  await handOver();
  await host.removeStateMachine(0);
}

/** The store is given up when an image begins to arrive. This one never ends. */
async function breakOffImage(): Promise<void> {
  await handOver();
  const image = await cluster.node(2).host.processor(0)?.snapshot();
  if (image === undefined) throw new Error("Node 2 has a replica");
  const chunks = async function* () {
    yield* (await all(image.chunks())).slice(0, -1);
  };
  await expect(host.processor(0)?.restore(chunks(), image.index)).rejects.toThrow();
  await image.close();
}

function streamsOf(nodeId: number): StreamService {
  return new StreamService({
    host: cluster.node(nodeId).host,
    bounds: BOUNDS,
    clock: time,
    scheduler: time,
    random: new SimRandom(nodeId),
    defer: queueMicrotask,
    format: () => NEWEST_FORMAT,
    encryption: () => undefined,
  });
}

/** Creates a stream in partition 0 whose one message is only in the engine. */
async function storedStream() {
  const names = Array.from({ length: 100 }, (_, i) => ({ scope: undefined, name: `chat-${i}` }));
  const address = names.find((each) => host.partitionOf(streamIdOf(each)) === 0) as StreamAddress;
  const streams = streamsOf(2);
  await streams.write(address, createOf());
  await streams.write(address, appendOf(["first"]));
  await cluster.group(0).settled();
  const read = { address, from: "start", view: "all", bytesMax: 1_000, waitMs: 0 } as const;
  const page = await streams.read(read);
  if (page.kind !== "page") throw new Error(page.message);
  await host.flush();
  return { streams, address, read: { ...read, born: page.born }, end: page.next };
}

describe.each([
  ["is removed", remove],
  ["takes an image", breakOffImage],
])("when a replica %s", (_name, lose) => {
  test("a reader that loads messages from it gets them from the leader", async () => {
    const { read } = await storedStream();
    const scan = holdNextScan();
    const reading = streamsOf(1).read(read);
    await scan.reached;

    await lose();
    scan.resume();

    const page = await reading;
    expect(page.kind === "page" && valuesIn(page.chunks)).toEqual(["first"]);
  });

  test("a reader that waits at it gets the next message before its wait ends", async () => {
    const { streams, address, read, end } = await storedStream();
    const reading = streamsOf(1).read({ ...read, from: end, waitMs: 3_600_000 });

    await lose();
    await streams.write(address, appendOf(["second"]));

    const page = await Promise.race([reading, cluster.pass(1_000)]);
    expect(page?.kind === "page" && valuesIn(page.chunks)).toEqual(["second"]);
  });

  test("its tables refuse each further read", async () => {
    const tables = host.tables(0);

    await lose();

    await expect(tables.invocation(ID)).rejects.toMatchObject(GONE);
    await expect(all(tables.invocations())).rejects.toMatchObject(GONE);
    await expect(tables.timers(undefined, 1)).rejects.toMatchObject(GONE);
    await expect(tables.someInvocations([new Uint8Array(24)])).rejects.toMatchObject(GONE);
  });

  test("a walk that has begun has all its rows", async () => {
    const other = idIn(0, "other");
    await storeCall(other);
    const rows = host.tables(0).invocations()[Symbol.asyncIterator]();
    const first = await rows.next();

    await lose();

    const second = await rows.next();
    expect(new Set([first.value[0], second.value[0]])).toEqual(new Set([ID, other]));
  });

  test("another node's scan that it serves continues at the next leader", async () => {
    const scan = holdNextScan();
    const scanning = all(cluster.node(3).host.view(0).tables.invocations());
    await scan.reached;

    await lose();
    scan.resume();

    expect((await scanning).map(([id]) => id)).toEqual([ID]);
  });

  test("an inspection that it works on is answered by the next leader", async () => {
    const [reached, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    for (const node of cluster.nodes.values()) {
      node.host.addInspector("kind", async (partition) => {
        const tables = await partition.tables();
        reached.resolve();
        await resumed.promise;
        return (await tables.invocation(ID))?.kind ?? "unknown";
      });
    }
    const inspecting = host.inspect({ partitionId: 0, name: "kind", request: null });
    await reached.promise;

    await lose();
    resumed.resolve();

    expect(decodeJson((await inspecting) as Uint8Array)).toBe("completed");
  });

  test("it gives no image for a backup", async () => {
    const processor = host.processor(0);

    await lose();

    await expect(processor?.snapshot()).rejects.toMatchObject(GONE);
  });
});
