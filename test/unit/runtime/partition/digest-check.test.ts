// Method: one leader's rounds under virtual time, over replicas that are scripted.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { DigestSlice } from "#core/state-machine/index";
import type { ReplicaDigest } from "#runtime/partition/digest/digester";
import { DigestCheck, type DigestCheckOptions } from "#runtime/partition/leadership/digest-check";
import { SimWorld } from "../../../simulation/sim-world.ts";

const INTERVAL_MS = 1_000;
/** The first comparison of a leader, with the lowest random number. */
const FIRST_MS = 200;
const SLICES = 3;

/** A partition of three slices on two nodes. A position is the number of its slice. */
class Replicas {
  readonly world = new SimWorld(1);
  /** The time and position of each record: `end` has an empty slice, and `all` has none. */
  readonly records: string[] = [];
  index = 0;
  stored: DigestSlice | undefined;
  peer: ReplicaDigest | undefined = { digest: "same", restMs: 50 };

  lead(options: Partial<DigestCheckOptions> = {}): DigestCheck {
    const check = new DigestCheck({
      clock: { nowMs: () => this.world.nowMs },
      scheduler: this.world,
      random: { nextBelow: () => 0, nextBytes: (count) => new Uint8Array(count) },
      nodeId: 1,
      intervalMs: INTERVAL_MS,
      sliceBytes: () => 100,
      storedSlice: () => this.stored,
      appliedIndex: () => this.index,
      nodes: () => [1, 2],
      propose: (slice, onApplied) => {
        const name = slice?.bytesMax === 0 ? "end" : slice ? (slice.from[0] ?? 0) : "all";
        this.records.push(`${this.world.nowMs}: ${name}`);
        this.index++;
        this.stored = slice ?? this.stored;
        onApplied();
        return true;
      },
      digestOf: async (node) => (node === 1 ? this.#own() : this.peer),
      onVerdict: () => undefined,
      onError: (error) => expect.fail(`${error}`),
      ...options,
    });
    check.start();
    return check;
  }

  #own(): ReplicaDigest {
    const next = this.stored && (this.stored.from[0] ?? 0) + 1;
    const isLast = next === undefined || next === SLICES;
    return { digest: "same", restMs: 10, next: isLast ? undefined : Uint8Array.of(next) };
  }
}

test("a round rests after each slice as long as the slowest replica asks", async () => {
  const replicas = new Replicas();
  const check = replicas.lead();

  await replicas.world.runFor(FIRST_MS + 60);
  expect(check.equalAtMs).toBeUndefined();
  await replicas.world.runFor(60);

  expect(replicas.records).toEqual(["200: 0", "250: 1", "300: 2", "300: end"]);
  expect([check.equalAtMs, replicas.stored?.equalAtMs]).toEqual([300, 300]);
});

test("the verdict on a partition stands until it changes, also during the round", async () => {
  const [quiet, changed] = [new Replicas(), new Replicas()];
  const checks = [quiet.lead(), changed.lead()];
  await changed.world.runFor(FIRST_MS + 10);
  changed.index++;

  for (const { world } of [quiet, changed]) await world.runFor(1_350 - world.nowMs);

  expect([quiet.records.length, changed.records[4]]).toEqual([4, "1300: 0"]);
  expect(checks.map(({ equalAtMs }) => equalAtMs)).toEqual([1_300, 300]);
});

test("the next leader continues a round, and knows when the last one ended", async () => {
  const replicas = new Replicas();
  const first = replicas.lead();
  await replicas.world.runFor(FIRST_MS + 60);
  first.close();
  const second = replicas.lead();
  await replicas.world.runFor(FIRST_MS + 60);
  second.close();

  const third = replicas.lead();
  await replicas.world.runFor(FIRST_MS);

  expect(replicas.records.slice(2)).toEqual(["460: 1", "510: 2", "510: end", "720: 0"]);
  expect(third.equalAtMs).toBe(510);
});

test.for([
  [undefined, "no digest from N2", []],
  [{ digest: "other", restMs: 0 }, "the replicas on N1, N2 differ", ["250: end"]],
] as const)("a round stays at a slice that is not equal: %j", async ([peer, problem, stored]) => {
  const replicas = new Replicas();
  const check = replicas.lead();
  await replicas.world.runFor(FIRST_MS + 10);
  const good = replicas.peer;
  replicas.peer = peer;

  await replicas.world.runFor(INTERVAL_MS + 100);
  expect(replicas.records).toEqual(["200: 0", "250: 1", ...stored, "1250: 1"]);
  expect([check.problem, check.equalAtMs]).toEqual([problem, undefined]);

  replicas.peer = good;
  await replicas.world.runFor(INTERVAL_MS);
  expect([check.problem, check.equalAtMs]).toEqual([undefined, 2_300]);
});

test.for([
  ["same", 300],
  ["next", 460],
] as const)(
  "after a request has found a difference, the %s leader begins again",
  async ([leader, atMs]) => {
    const replicas = new Replicas();
    let check = replicas.lead();
    await replicas.world.runFor(FIRST_MS + 60);
    const good = replicas.peer;
    replicas.peer = { digest: "other", restMs: 0 };
    await check.run();
    replicas.peer = good;
    if (leader === "next") {
      check.close();
      check = replicas.lead();
    }

    await replicas.world.runFor(400);

    expect(replicas.records.slice(2, 5)).toEqual(["260: all", "260: end", `${atMs}: 0`]);
    expect(check.equalAtMs).toBe(atMs + 100);
  },
);

test("a requested comparison's difference is a problem until a whole round is equal", async () => {
  const replicas = new Replicas();
  const check = replicas.lead();
  const good = replicas.peer;
  replicas.peer = { digest: "other", restMs: 0 };
  await check.run();
  replicas.peer = good;

  await replicas.world.runFor(FIRST_MS + 60);
  expect(check.problem).toBe("the replicas on N1, N2 differ");
  await replicas.world.runFor(60);
  expect(check.problem).toBeUndefined();
});

test.each([
  ["request", "round"],
  ["round", "request"],
  ["round", "lone replica"],
])("the next leaders know a %s's difference, until a %s ends it", async (finder, ender) => {
  const replicas = new Replicas();
  let nodes = [1, 2];
  let check = replicas.lead();
  const nextLeadersProblem = () => {
    check.close();
    check = replicas.lead({ nodes: () => nodes });
    return check.problem;
  };
  const good = replicas.peer;
  replicas.peer = { digest: "other", restMs: 0 };
  await (finder === "request" ? check.run() : replicas.world.runFor(FIRST_MS + 10));
  replicas.peer = good;

  expect(nextLeadersProblem()).toBe("the replicas on N1, N2 differ");
  await replicas.world.runFor(FIRST_MS + 60);
  expect(nextLeadersProblem()).toBe("the replicas on N1, N2 differ");

  if (ender === "lone replica") nodes = [1];
  await (ender === "request" ? check.run() : replicas.world.runFor(FIRST_MS + 60));
  nodes = [1, 2];
  expect(nextLeadersProblem()).toBeUndefined();
});

test.each([
  ["same", 100],
  ["other", undefined],
])("a request with the %s digest proposes no more, with slices of %s", async (digest, bytes) => {
  const replicas = new Replicas();
  let nodes = [1, 2];
  const check = replicas.lead({ sliceBytes: () => bytes, nodes: () => nodes });
  replicas.peer = { digest, restMs: 0 };

  await check.run();
  nodes = [1];
  await replicas.world.runFor(FIRST_MS);

  expect([replicas.records, check.problem]).toEqual([["0: all"], undefined]);
});

test("a last slice that is equal ends no round, if a request has found a difference", async () => {
  const replicas = new Replicas();
  const check = replicas.lead();
  await replicas.world.runFor(FIRST_MS + 60);
  const [good, late] = [replicas.peer, Promise.withResolvers()];
  replicas.peer = late.promise as never;
  await replicas.world.runFor(50);
  replicas.peer = { digest: "other", restMs: 0 };
  await check.run();

  late.resolve(good);
  await nextTurn();

  expect(replicas.records.slice(2)).toEqual(["300: 2", "310: all", "310: end"]);
  expect(check.equalAtMs).toBeUndefined();
});

test("a log that takes no record is a problem, and a single replica is none", async () => {
  const replicas = new Replicas();
  let nodes = [1, 2];
  const check = replicas.lead({ propose: () => false, nodes: () => nodes });
  await replicas.world.runFor(FIRST_MS);
  expect(check.problem).toBe("the log takes no record");

  nodes = [1];
  await replicas.world.runFor(INTERVAL_MS);

  expect(check.problem).toBeUndefined();
});

test("before the upgrade is finished, a round has no slices, and rests for its size", async () => {
  const replicas = new Replicas();
  replicas.peer = { digest: "same", restMs: 5_000 };
  replicas.lead({ sliceBytes: () => undefined });
  await replicas.world.runFor(FIRST_MS);
  replicas.index++;

  await replicas.world.runFor(5_000);

  expect(replicas.records).toEqual(["200: all", "5200: all"]);
});

test("a request that has timed out is repeated once the leader has read its own rows", async () => {
  const own = Promise.withResolvers<ReplicaDigest>();
  let peer: ReplicaDigest | undefined;
  const digestOf = async (node: number) => (node === 1 ? own.promise : peer);
  const check = new Replicas().lead({ digestOf });
  const verdict = check.run();
  await nextTurn();

  peer = { digest: "same", restMs: 0 };
  own.resolve(peer);

  expect([await verdict, check.equalAtMs]).toEqual([{ kind: "equal", count: 2 }, 0]);
});

test.for([
  ["its record", { propose: () => true }],
  ["a replica", { digestOf: () => new Promise<never>(() => undefined) }],
] as const)("a comparison that waits for %s ends with the leadership", async ([, options]) => {
  const check = new Replicas().lead(options);
  const verdict = check.run();
  await nextTurn();

  check.close();

  expect(await Promise.race([verdict, nextTurn("still waits")])).toBeUndefined();
});

test("a leader whose replica is moving away compares its own digest too", async () => {
  const replicas = new Replicas();
  replicas.peer = { digest: "other", restMs: 0 };
  const verdicts: string[] = [];
  replicas.lead({ nodes: () => [2, 3], onVerdict: ({ kind }) => void verdicts.push(kind) });

  await replicas.world.runFor(FIRST_MS + 10);

  expect(verdicts).not.toEqual([]);
  expect(verdicts).not.toContain("equal");
});
