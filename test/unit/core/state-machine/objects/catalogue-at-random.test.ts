// Method: random writes, settings, steps of walks and turns on the real store, with caches that
// hold nothing, so that records are rolled back and applied again. Replicas then replay the log.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeRecord, encodeRecord } from "#core/records/command-codec";
import { assertCatalogue } from "#fixtures/catalogue-invariants";
import { WAIT_RULE } from "#fixtures/limit-partitions";
import { noteRule, ObjectPartition } from "#fixtures/object-partition";
import { CRAMPED, PARTITION_ID, ROOMY, TestPartition } from "#fixtures/partition";
import { END, output, PIN } from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const INSTANCES = ["/Note/a", "/Note/b", "acme/Note/a", "acme/Note/\0"];
const instance = fc.constantFrom(...INSTANCES);
const values = fc.dictionary(
  fc.constantFrom("a", "b", "c"),
  fc.constantFrom<unknown>(undefined, undefined, 1, "1", null, { x: -1 }),
  { minKeys: 1 },
);
const changes = fc.array(fc.oneof(values, values, fc.constant("clear-all" as const)), {
  maxLength: 2,
});
const settings = fc.record({
  afterMs: fc.constantFrom(undefined, 1_000, 1_000, 3_000),
  handler: fc.constantFrom(undefined, undefined, "expiring"),
  index: fc.constantFrom("", "a", "a, b", "b.x, c"),
  isFormat6: fc.constantFrom(true, true, false),
});
const action = fc.oneof(
  { arbitrary: fc.record({ kind: fc.constant("end"), instance, changes }), weight: 4 },
  { arbitrary: fc.record({ kind: fc.constant("pass"), ms: fc.nat(2_000) }), weight: 3 },
  {
    arbitrary: fc.record({ kind: fc.constant("step"), count: fc.integer({ min: 1, max: 5 }) }),
    weight: 3,
  },
  fc.record({ kind: fc.constant("call"), instance }),
  fc.record({ kind: fc.constant("patch"), instance, values }),
  fc.record({ kind: fc.constant("follow"), settings }),
  fc.record({ kind: fc.constant("reopen") }),
);
type Action = typeof action extends fc.Arbitrary<infer T> ? T : never;

/** Plays actions, and knows by itself since when each object has been idle. */
class Player {
  readonly notes: ObjectPartition;
  expiredCount = 0;
  readonly #writtenAtMs = new Map<string, number>();
  #afterMs = Number.POSITIVE_INFINITY;
  #sinceMs = 0;

  constructor(partition: TestPartition) {
    this.notes = new ObjectPartition(partition);
  }

  async play(action: Action): Promise<void> {
    const { notes } = this;
    const { nowMs } = notes.partition;
    if (action.kind === "pass") await this.#pass(action.ms);
    else if (action.kind === "step") await notes.step(action.count);
    else if (action.kind === "call") await notes.call(action.instance);
    else if (action.kind === "reopen") {
      await notes.partition.flush();
      notes.partition = await notes.partition.crash(CRAMPED);
    } else if (action.kind === "follow") {
      const { afterMs, index, isFormat6 } = action.settings;
      const own = (afterMs ?? index) ? [noteRule(action.settings)] : [];
      await notes.apply({ kind: "update-rules", rules: isFormat6 ? [...own, WAIT_RULE] : own });
      if (this.#afterMs === Number.POSITIVE_INFINITY) this.#sinceMs = nowMs;
      this.#afterMs = afterMs ?? Number.POSITIVE_INFINITY;
    } else if (action.kind === "patch") {
      await notes.patch(action.instance, action.values);
      this.#writtenAtMs.set(action.instance, nowMs);
    } else {
      if ((await notes.owner(action.instance)) === undefined) await notes.call(action.instance);
      const events = action.changes.flatMap(notes.changesOf);
      await notes.attempt(action.instance, PIN, ...events, output(), END);
      if (events.length > 0) this.#writtenAtMs.set(action.instance, nowMs);
    }
  }

  async #pass(durationMs: number): Promise<void> {
    const { notes } = this;
    const look = (each: string) => Promise.all([notes.has(each), notes.owner(each)]);
    const before = await Promise.all(INSTANCES.map(look));
    await notes.pass(durationMs);
    for (const [i, each] of INSTANCES.entries()) {
      const [hadState, owner] = before[i] ?? [];
      if (!hadState || (await notes.has(each))) continue;
      const idleMs =
        notes.partition.nowMs - Math.max(this.#writtenAtMs.get(each) ?? 0, this.#sinceMs);
      expect(owner).toBeUndefined();
      expect(idleMs).toBeGreaterThanOrEqual(this.#afterMs);
      this.expiredCount++;
    }
  }

  /** Ends all calls, and lets everything expire. */
  async finish(): Promise<void> {
    for (const each of INSTANCES) while (await this.notes.owner(each)) await this.notes.end(each);
    await this.notes.set({ afterMs: 1_000, index: "a" });
    await this.notes.pass(10_000);
  }
}

/** The replica flushes, begins a flush that it ends later, or crashes, as its moves say. */
async function replay({ log }: ObjectPartition, moves: readonly number[]): Promise<string> {
  let replica = await TestPartition.open(moves[0] === 0 ? ROOMY : CRAMPED);
  let endFlush: (() => Promise<void>) | undefined;
  for (let turn = 0; replica.store.appliedIndex < log.length; turn++) {
    const { record, index, epoch } = log[replica.store.appliedIndex] as (typeof log)[number];
    await replica.applyAt(decodeRecord(encodeRecord(record)), index, epoch);
    const move = moves[turn] ?? 9;
    if (move > 3) continue;
    await endFlush?.();
    endFlush = move === 0 ? replica.beginFlush() : undefined;
    if (move === 1) await replica.flush();
    if (move === 2) replica = await replica.crash(CRAMPED);
  }
  await endFlush?.();
  await replica.flush();
  await assertCatalogue(replica.engine, PARTITION_ID);
  return replica.digest();
}

test("the catalogue follows the state, nothing expires early, and replicas agree", async () => {
  let expiredCount = 0;
  const actions = fc.array(action, { minLength: 40, maxLength: 70 });
  const moves = fc.array(fc.nat(9), { minLength: 80, maxLength: 120 });
  const property = fc.asyncProperty(settings, actions, moves, async (first, actions, moves) => {
    const player = new Player(await TestPartition.open(CRAMPED));
    const { notes } = player;
    await player.play({ kind: "follow", settings: first });
    for (const action of actions) {
      await player.play(action);
      // Only these two have flushed by themselves.
      if (action.kind !== "step" && action.kind !== "pass") continue;
      await notes.partition.flush();
      await assertCatalogue(notes.partition.engine, PARTITION_ID);
    }
    const digest = await notes.partition.digest();
    expect([await replay(notes, moves), await replay(notes, [])]).toEqual([digest, digest]);

    await player.finish();

    for (const each of INSTANCES) expect(await notes.has(each)).toBe(false);
    await assertPartitionInvariants(notes.partition);
    expiredCount += player.expiredCount;
  });

  await fc.assert(property, { numRuns: 15 });

  expect(expiredCount).toBeGreaterThan(5);
});
