// The state of a partition is what its log says, whatever was in memory, whenever it was flushed,
// and wherever it was interrupted. The same records are applied to a roomy partition, to one whose
// caches hold nothing, and to one that crashes on the way; all must end up the same to the byte.
import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { afterAll, describe, expect, test } from "vitest";
import { NEWEST_FORMAT } from "#core/records/formats";
import type { KeyRange, KeyValueRow, ScanOptions } from "#engine";
import { MemoryEngine } from "#engine";
import type { AppliedRecord } from "#fixtures/partition";
import { CRAMPED, ROOMY, TestPartition, UNRELEASED } from "#fixtures/partition";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import type { Action } from "#fixtures/partition-scenario";
import { actionsArbitrary, Scenario } from "#fixtures/partition-scenario";

const RUNS = Number(process.env["PARTITION_RUNS"] ?? 300);
/** Long runs keep no more than this in memory. */
const LIVES_MAX = 300;
/** A bound for hangs, not for speed. */
const TIMEOUT_MS = 600_000 + RUNS * 100;

/** Compares as `toEqual` does. That is slow, so it sees only what a stricter comparison refuses. */
function expectEqual(actual: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(actual, expected)) expect(actual).toEqual(expected);
}

/** What a roomy partition has applied, and what it has stored in the end. */
interface Life {
  readonly records: readonly AppliedRecord[];
  readonly rows: readonly string[];
}

/** With one seed, all properties draw the same actions, so each list is played only once. */
const lives = new Map<string, Life>();

afterAll(() => lives.clear());

async function live(actions: readonly Action[]): Promise<Life> {
  const key = JSON.stringify(actions);
  const known = lives.get(key);
  if (known !== undefined) return known;
  const partition = await play(actions);
  const life = { records: partition.records, rows: await partition.dump() };
  if (lives.size < LIVES_MAX) lives.set(key, life);
  return life;
}

async function play(actions: readonly Action[]): Promise<TestPartition> {
  const partition = await TestPartition.open();
  const scenario = new Scenario(partition);
  for (const action of actions) await scenario.play(action);
  return partition;
}

async function replay(
  partition: TestPartition,
  records: readonly AppliedRecord[],
  flushEvery: number,
): Promise<TestPartition> {
  for (const { record, index, epoch, effects } of records) {
    if (index <= partition.store.appliedIndex) continue;
    expectEqual(await partition.applyAt(record, index, epoch), effects);
    if (index % flushEvery === 0) await partition.flush();
  }
  return partition;
}

/** Another partition with the first records of one. */
async function replayed({ records }: TestPartition, count: number): Promise<TestPartition> {
  return replay(await TestPartition.open(), records.slice(0, count), 1);
}

/** An engine whose answers come late, each as it was when it was asked for. */
class SlowEngine extends MemoryEngine {
  readonly #delays: Iterator<number>;

  constructor(delays: Iterable<number>) {
    super();
    this.#delays = delays[Symbol.iterator]();
  }

  override async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#late(await super.get(key));
  }

  override async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#late(await super.getMany(keys));
  }

  override async scan(range: KeyRange, options?: ScanOptions): Promise<KeyValueRow[]> {
    return this.#late(await super.scan(range, options));
  }

  async #late<T>(answer: T): Promise<T> {
    const turns = this.#delays.next().value as number;
    for (let turn = 0; turn < turns * 10; turn++) await undefined;
    return answer;
  }
}

/** Reads what the console shows of the invocations that these records are about. */
async function readAll(
  partition: TestPartition,
  records: readonly AppliedRecord[],
): Promise<unknown> {
  const ids = records.flatMap(({ record: { command } }) =>
    "invocationId" in command ? [command.invocationId] : [],
  );
  const instances = ["/Object/k", "/Flow/k"];
  return Promise.all([
    ...ids.map((id) => partition.read((state) => state.journals.view(id).entries.length)),
    ...instances.map((instance) =>
      partition.read((state) => state.objects.stateValues(instance).size),
    ),
    ...instances.map((instance) =>
      partition.read((state) => state.objects.promises(instance).size),
    ),
    ...instances.map((instance) => partition.read((state) => state.objects.inbox(instance).size)),
  ]);
}

describe("a partition", { timeout: TIMEOUT_MS }, () => {
  test("holds its invariants after every record", async () => {
    const property = fc.asyncProperty(actionsArbitrary, async (actions) => {
      const partition = await TestPartition.open();
      const scenario = new Scenario(partition);
      for (const action of actions) {
        await scenario.play(action);
        await assertPartitionInvariants(partition);
      }
    });
    await fc.assert(property, { numRuns: Math.ceil(RUNS / 4) });
  });

  test("is the same whether rows are in memory or have to be read", async () => {
    let misses = 0;
    const property = fc.asyncProperty(
      actionsArbitrary,
      fc.integer({ min: 1, max: 9 }),
      async (actions, flushEvery) => {
        const roomy = await live(actions);
        const cramped = await TestPartition.open(CRAMPED);
        await replay(cramped, roomy.records, flushEvery);
        misses += cramped.misses;
        expectEqual(await cramped.dump(), roomy.rows);
      },
    );
    await fc.assert(property, { numRuns: RUNS });
    expect(misses).toBeGreaterThan(RUNS);
  });

  test("has the same digest before an upgrade is finished, on the way and after it", async () => {
    const property = fc.asyncProperty(
      actionsArbitrary,
      fc.nat({ max: 200 }),
      async (actions, at) => {
        const released = await play(actions);
        const formats = { ...UNRELEASED };
        const other = await TestPartition.open(ROOMY, undefined, undefined, formats);
        await replay(other, released.records.slice(0, at), 3);
        expect(await other.digest()).toBe(await (await replayed(released, at)).digest());
        formats.format = () => NEWEST_FORMAT;
        await replay(other, released.records, 3);
        expect(await other.digest()).toBe(await released.digest());
        await assertPartitionInvariants(other);
      },
    );
    await fc.assert(property, { numRuns: Math.ceil(RUNS / 6) });
  });

  test("is the same when records are applied while a write is under way", async () => {
    const property = fc.asyncProperty(
      actionsArbitrary,
      fc.integer({ min: 1, max: 9 }),
      fc.integer({ min: 1, max: 5 }),
      async (actions, flushEvery, flushLength) => {
        const roomy = await live(actions);
        const cramped = await TestPartition.open(CRAMPED);
        let finishFlush: (() => Promise<void>) | undefined;
        for (const { record, index, epoch, effects } of roomy.records) {
          expectEqual(await cramped.applyAt(record, index, epoch), effects);
          if (index % (flushEvery + flushLength) === 0) finishFlush = cramped.beginFlush();
          if (index % (flushEvery + flushLength) !== flushLength) continue;
          await finishFlush?.();
          finishFlush = undefined;
        }
        await finishFlush?.();
        expectEqual(await cramped.dump(), roomy.rows);
      },
    );
    await fc.assert(property, { numRuns: RUNS });
  });

  test("is the same when others read it all the time", async () => {
    const property = fc.asyncProperty(
      actionsArbitrary,
      fc.integer({ min: 1, max: 9 }),
      fc.iterator(fc.nat({ max: 6 }), { minLength: Number.POSITIVE_INFINITY }),
      async (actions, flushEvery, delays) => {
        const roomy = await live(actions);
        const cramped = await TestPartition.open(CRAMPED, new SlowEngine(delays));
        const reads: Promise<unknown>[] = [];
        for (const { record, index, epoch, effects } of roomy.records) {
          reads.push(readAll(cramped, roomy.records.slice(index - 1, index + 3)));
          expectEqual(await cramped.applyAt(record, index, epoch), effects);
          if (index % flushEvery === 0) await cramped.flush();
        }
        await Promise.all(reads);
        expectEqual(await cramped.dump(), roomy.rows);
        await assertPartitionInvariants(cramped);
      },
    );
    await fc.assert(property, { numRuns: Math.ceil(RUNS / 6) });
  });

  test("is the same after a crash that loses what was not flushed", async () => {
    const property = fc.asyncProperty(
      actionsArbitrary,
      fc.nat({ max: 200 }),
      fc.integer({ min: 1, max: 30 }),
      async (actions, crashAt, flushEvery) => {
        const roomy = await live(actions);
        const first = await TestPartition.open();
        await replay(first, roomy.records.slice(0, crashAt), flushEvery);
        const second = await replay(await first.crash(CRAMPED), roomy.records, flushEvery);
        expectEqual(await second.dump(), roomy.rows);
        await assertPartitionInvariants(second);
      },
    );
    await fc.assert(property, { numRuns: RUNS });
  });
});
