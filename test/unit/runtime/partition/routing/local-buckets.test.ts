import { describe, expect, test } from "vitest";
import { partitionKeyHigh32, partitionKeyLow32, SERVICE_BUCKET_COUNT } from "#core/model/index";
import { target } from "#fixtures/partition-commands";
import { type CallIdDependencies, identifyCall } from "#runtime/calls/call-identity";
import { LocalBuckets, localCallFraction } from "#runtime/partition/routing/local-buckets";
import {
  PartitionTable,
  uniformPartitionKeyRange,
} from "../../../../../cluster/partitioning/index.ts";
import { SimRandom } from "../../../../simulation/sim-random.ts";

const COUNT = 12;
const TABLE = new PartitionTable(
  1,
  Array.from({ length: COUNT }, (_, partitionId) => ({
    partitionId,
    keys: uniformPartitionKeyRange(partitionId, COUNT),
    replicas: [],
  })),
);
const TARGET = target({ service: "Greeter", handler: "greet" });

/** A node that leads four of twelve partitions. */
class Node {
  nowMs = 0;
  led = new Set([1, 4, 7, 10]);
  attempts = 0;
  load = { own: 0.9, others: [0.9, 0.9] };
  readonly localBuckets = new LocalBuckets({
    clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
    table: TABLE,
    isLedHere: (partitionId) => this.led.has(partitionId),
    peers: { load: () => this.load },
    invoker: {
      statistics: () => ({
        invocations: this.attempts,
        waiting: 0,
        concurrentAttemptsMax: 1_000,
        heldBytes: 0,
        memoryBytesMax: 1,
      }),
    },
  });
  readonly #sources: CallIdDependencies = {
    clock: { nowMs: () => this.nowMs, monotonicMs: () => this.nowMs },
    random: new SimRandom(7),
    partitions: { localBuckets: (service) => this.localBuckets.next(service) },
  };

  /** Share of many calls that go to partitions led here. */
  stayingShare({ mayMissOutcome = true, idempotencyKey = "" } = {}): number {
    let staying = 0;
    for (let call = 0; call < 1_000; call++) {
      const key = idempotencyKey === "" ? undefined : `${idempotencyKey}${call}`;
      const details = { target: TARGET, idempotencyKey: key, mayMissOutcome };
      const { id } = identifyCall(details, undefined, this.#sources);
      const partition = TABLE.partitionIdOfHalves(partitionKeyHigh32(id), partitionKeyLow32(id));
      if (this.led.has(partition)) staying++;
    }
    return staying / 1_000;
  }
}

describe("calls of plain services", () => {
  test("stay with the node that took them, and follow its leaders", () => {
    const node = new Node();
    expect(node.stayingShare()).toBe(1);
    expect(node.stayingShare({ mayMissOutcome: false })).toBe(1);

    node.led = new Set([0, 2, 3]);
    node.localBuckets.forget();
    expect(node.stayingShare()).toBe(1);
  });

  test("go where their idempotency key belongs", () => {
    expect(new Node().stayingShare({ idempotencyKey: "order-" })).toBeCloseTo(4 / 12, 1);
  });

  test("leave a node that is busier than the others, and come back", () => {
    const node = new Node();
    node.load = { own: 1, others: [0.2, 0.2] };
    const busy = node.stayingShare();
    expect(busy).toBeGreaterThan(0.5);
    expect(busy).toBeLessThan(0.75);

    node.load = { own: 0.6, others: [0.5, 0.5] };
    expect(node.stayingShare()).toBeCloseTo(busy, 1);
    node.nowMs += 1_000;
    expect(node.stayingShare()).toBe(1);
  });

  test("are spread while many attempts of this node wait for something", () => {
    const node = new Node();
    node.attempts = 600;
    expect(node.stayingShare()).toBeCloseTo(4 / 12, 1);
  });

  test("go anywhere from a node that leads nothing", () => {
    const node = new Node();
    node.led = new Set();
    expect(node.stayingShare()).toBe(0);
  });
});

test("calls beside their caller leave a node that is busier than the others", () => {
  const node = new Node();
  const countSpread = () =>
    Array.from({ length: 100 }, () => node.localBuckets.nextBeside("Greeter", 4)).filter(
      (buckets) => buckets?.length === SERVICE_BUCKET_COUNT,
    ).length;
  expect(countSpread()).toBe(0);

  node.load = { own: 1, others: [0.25, 0.25] };
  node.nowMs += 1_000;

  expect(countSpread()).toBe(50);
});

test("a node with little to do keeps its calls, however idle the others are", () => {
  expect(localCallFraction({ own: 0.4, others: [0, 0] })).toBe(1);
  expect(localCallFraction({ own: 0.9, others: [] })).toBe(1);
  expect(localCallFraction({ own: 1, others: [0, 0] })).toBeCloseTo(1 / 3);
});

test("a busy leader of all partitions prefers none, but keeps calls beside their callers", () => {
  const node = new Node();
  node.led = new Set(Array(COUNT).keys());
  node.attempts = 600;

  expect(node.localBuckets.next("Greeter")).toBeUndefined();
  expect(node.localBuckets.nextBeside("Greeter", 4)?.length).toBeLessThan(SERVICE_BUCKET_COUNT);
});

test("a node that leads nothing prefers no bucket, nor a partition that has none", () => {
  const node = new Node();
  node.led = new Set();

  expect([
    node.localBuckets.next("Greeter"),
    node.localBuckets.nextBeside("Greeter", COUNT),
  ]).toEqual([undefined, undefined]);
});

test("the buckets beside a caller are computed once for each service", () => {
  const { localBuckets } = new Node();

  const [first, , again] = ["A", "B", "A"].map((name) => localBuckets.nextBeside(name, 4));

  expect(again).toBe(first);
});
