import { beforeEach, describe, expect, test } from "vitest";
import { compress } from "#compression";
import { silentMetrics } from "#fixtures/silent-metrics";
import type { Entry } from "#raft";
import { CapacityWaiters } from "../../../../cluster/multiraft/capacity-waiters.ts";
import { ProposalQueue } from "../../../../cluster/multiraft/proposal-queue.ts";
import type { RaftMetrics } from "../../../../cluster/multiraft/raft-metrics.ts";
import type { ReplicaHost } from "../../../../cluster/multiraft/replica-host.ts";

const KIBIBYTE = 1024;
const LARGE = 65 * KIBIBYTE;

/** A host with little room and counters that can be read. */
class FakeHost {
  readonly counts: Record<string, number> = {};
  readonly durations: number[] = [];
  readonly limits = {
    pendingBytesMax: 2 * KIBIBYTE,
    nodePendingBytesMax: 8 * KIBIBYTE,
    pendingLargeBytesMax: LARGE,
    nodePendingLargeBytesMax: 2 * LARGE,
    messageBytesMax: LARGE,
  };
  /** What runs in the next turn of the event loop. */
  readonly deferred: (() => void)[] = [];
  readonly capacityWaiters = new CapacityWaiters((run) => this.deferred.push(run));
  readonly metrics: RaftMetrics;
  isAccepting = true;
  isDiskFull = false;
  pendingBytes = 0;
  pendingLargeBytes = 0;
  proposedRecords = 0;
  proposedBytes = 0;
  time = 0;

  constructor() {
    const counter = (name: string) => ({
      add: (count = 1) => {
        this.counts[name] = (this.counts[name] ?? 0) + count;
      },
    });
    this.metrics = silentMetrics<RaftMetrics>({
      commitDuration: { observe: (seconds) => this.durations.push(seconds) },
      proposals: {
        committed: counter("committed"),
        committedBytes: counter("bytes"),
        notLeader: counter("notLeader"),
        dropped: counter("dropped"),
        overloaded: counter("overloaded"),
        storageFull: counter("storageFull"),
      },
    });
  }

  writesParts(): boolean {
    return true;
  }

  nowMs(): number {
    return this.time;
  }

  nextTurn(): void {
    for (const run of this.deferred.splice(0)) run();
  }
}

/** Entries as a log hands them out once they are committed. */
function entriesOf(...sizes: readonly number[]): Entry[] {
  return sizes.map((size, i) => {
    return { index: i + 1, term: 1, type: "normal", data: new Uint8Array(size) };
  });
}

describe("a queue of proposals", () => {
  let host: FakeHost;
  let queue: ProposalQueue;
  let calls: string[];
  const record = new Uint8Array(KIBIBYTE);
  const queueOf = (name: string) =>
    new ProposalQueue(host as unknown as ReplicaHost, () => calls.push(name));
  beforeEach(() => {
    host = new FakeHost();
    calls = [];
    queue = queueOf("only");
  });

  test("refuses what does not fit, and says whether that is for want of disk space", () => {
    expect([queue.push(record), queue.push(record)]).toEqual(["accepted", "accepted"]);
    expect(queue.push(record)).toBe("overloaded");

    host.isAccepting = false;
    host.isDiskFull = true;

    expect(queue.push(record)).toBe("storage-full");
    expect(host.counts).toEqual({ overloaded: 1, storageFull: 1 });
  });

  test("counts a compressed proposal with its original size, also when it is split", () => {
    const data = compress(new Uint8Array(3 * LARGE)) as Uint8Array;

    expect([queue.push(data), queue.push(data)]).toEqual(["accepted", "overloaded"]);
    expect(host.pendingLargeBytes).toBe(3 * LARGE);
    queue.applied([
      { index: 1, term: 1, type: "part", data: data.subarray(0, 10) },
      { index: 2, term: 1, type: "last-part", data: data.subarray(10) },
    ]);
    expect(host.pendingBytes).toBe(0);
  });

  test("takes no header from a user's bytes at the start of a later part", () => {
    const data = compress(new Uint8Array(9 * LARGE)) as Uint8Array;
    queue.push(new Uint8Array(3 * LARGE));

    queue.applied([{ index: 1, term: 1, type: "part", data: new Uint8Array(LARGE) }]);
    queue.applied([{ index: 2, term: 1, type: "part", data }]);

    expect(host.pendingBytes).toBe(2 * LARGE - data.length);
  });

  test("measures from the first proposal of a batch to its commit", () => {
    host.time = 100;
    queue.push(record);
    host.time = 105;
    queue.push(record);
    queue.accept(queue.next(), 7);

    queue.committed(6);
    expect(host.durations).toEqual([]);
    host.time = 120;
    queue.committed(7);
    queue.committed(8);

    expect(host.durations).toEqual([0.02]);
    expect(host.counts).toEqual({ committed: 2, bytes: 2 * KIBIBYTE });
  });

  test("counts what is lost with the leadership, in the log or on the way to it", () => {
    queue.push(record);
    queue.accept(queue.next(), 7);
    queue.push(record);

    queue.drop();
    queue.committed(9);

    expect(host.counts).toEqual({ dropped: 2 });
    expect(host.pendingBytes).toBe(0);
    expect(queue.isEmpty).toBe(true);
  });

  test("takes small proposals while large ones fill their own room, and a huge one alone", () => {
    expect(queue.push(new Uint8Array(10 * LARGE))).toBe("accepted");
    expect(queue.push(new Uint8Array(LARGE))).toBe("overloaded");
    expect(queueOf("other").push(new Uint8Array(LARGE))).toBe("overloaded");

    expect([queue.push(record), queue.push(record)]).toEqual(["accepted", "accepted"]);

    queue.applied(entriesOf(10 * LARGE));
    expect(host.pendingBytes).toBe(2 * KIBIBYTE);
    expect(queue.push(new Uint8Array(LARGE))).toBe("accepted");
  });

  test("says once that there is room for what was refused, and to one group after the other", () => {
    const [first, second, third] = [queueOf("first"), queueOf("second"), queueOf("third")];
    for (const each of [first, second]) each.push(new Uint8Array(LARGE));
    for (const each of [first, third]) expect(each.hasCapacity(LARGE)).toBe(false);

    second.applied(entriesOf(KIBIBYTE));
    host.nextTurn();
    expect(calls).toEqual([]);
    // The node has room for one more, and the first group has its share.
    second.applied(entriesOf(LARGE));
    host.nextTurn();
    expect(calls).toEqual(["third"]);
    first.applied(entriesOf(LARGE));
    host.nextTurn();
    host.nextTurn();

    expect(calls).toEqual(["third", "first"]);
  });

  test("tells those who wait when proposals are refused for another reason", () => {
    queue.push(new Uint8Array(LARGE));
    queue.hasCapacity(LARGE);

    host.isAccepting = false;
    host.capacityWaiters.offer();
    host.nextTurn();

    expect(calls).toEqual(["only"]);
  });

  test("writes huge proposals in parts, and has their room back once all are applied", () => {
    const huge = Uint8Array.from({ length: 2 * LARGE + 10 }, (_, i) => i);
    const entries: Entry[] = [];
    const node = {
      lastIndex: 0,
      proposeBatch: () => "accepted" as const,
      proposePart: (data: Uint8Array, isLast: boolean) => {
        node.lastIndex++;
        entries.push({ index: node.lastIndex, term: 1, type: isLast ? "last-part" : "part", data });
        return "accepted" as const;
      },
    };
    queue.push(huge);

    while (!queue.isEmpty) expect(queue.proposeTo(node)).toBe(true);

    expect(entries.map(({ data }) => data.length)).toEqual([LARGE, LARGE, 10]);
    expect(Buffer.concat(entries.map(({ data }) => data)).equals(huge)).toBe(true);
    expect(queue.takeWhole(3)).toBe(huge);
    expect(host.pendingLargeBytes).toBe(huge.length);
    queue.applied(entries);
    expect([host.pendingBytes, host.pendingLargeBytes]).toEqual([0, 0]);
  });
});

test.each([
  [64 * KIBIBYTE, LARGE, false],
  [64 * KIBIBYTE + 1, LARGE, true],
  [100, 100, false],
  [101, 100, true],
])(
  "a proposal of %i bytes, with messages of %i, is large: %s",
  (bytes, messageBytesMax, isLarge) => {
    const host = new FakeHost();
    host.limits.messageBytesMax = messageBytesMax;
    const queue = new ProposalQueue(host as unknown as ReplicaHost, () => undefined);

    queue.push(new Uint8Array(bytes));
    expect([host.proposedBytes, host.pendingLargeBytes]).toEqual([bytes, isLarge ? bytes : 0]);
    queue.applied(entriesOf(bytes));
    expect(host.pendingBytes).toBe(0);
  },
);

test("the small parts of a large proposal free its space", () => {
  const host = new FakeHost();
  const queue = new ProposalQueue(host as unknown as ReplicaHost, () => undefined);
  queue.push(new Uint8Array(LARGE));

  queue.applied(entriesOf(KIBIBYTE).map((entry) => ({ ...entry, type: "part" })));

  expect(host.pendingLargeBytes).toBe(LARGE - KIBIBYTE);
});

test("a queue awaits capacity from a refusal until it is told, unless that wake-up is lost", () => {
  const host = new FakeHost();
  const queue = new ProposalQueue(host as unknown as ReplicaHost, () => undefined);
  const push = () => queue.push(new Uint8Array(2 * KIBIBYTE));
  const accept = (isAccepting: boolean) => () => Object.assign(host, { isAccepting });
  const awaitsAfter = (step: () => unknown) => {
    step();
    return queue.awaitsCapacity;
  };
  const apply = () => queue.applied(entriesOf(2 * KIBIBYTE));

  expect([push, push, apply, () => host.nextTurn()].map(awaitsAfter)).toEqual([
    false,
    true,
    true,
    false,
  ]);
  expect([accept(false), push, accept(true)].map(awaitsAfter)).toEqual([false, true, false]);
});
