import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { decode } from "#base/wire-codec";
import { changeRowCodec } from "#core/records/change-codec";
import type { ChangeLogSettings, ChangeRow, ChangeSink } from "#core/state-machine/index";
import { CRAMPED, repliesOf, TestPartition } from "#fixtures/partition";
import { requestId } from "#fixtures/partition-commands";
import { actionsArbitrary, Scenario } from "#fixtures/partition-scenario";

const SETTINGS: ChangeLogSettings = {
  feedId: 7,
  only: undefined,
  retentionMs: 2 ** 40,
  bytesMax: 2 ** 40,
};

async function configure(
  partition: TestPartition,
  change: Partial<ChangeLogSettings> | undefined,
  revision = 1,
): Promise<TestPartition> {
  const settings = change && { ...SETTINGS, ...change };
  await partition.apply({ kind: "configure-changes", revision, settings, requestId: undefined });
  return partition;
}

/** Two changes: the state is cleared, and one value is set. */
async function replaceState(partition: TestPartition, service = "Cart", bytes = 1): Promise<void> {
  const state = [["name", new Uint8Array(bytes)]] as const;
  const mutation = {
    serviceType: "virtual-object",
    service,
    key: "k",
    scope: undefined,
    expectedVersion: undefined,
    state,
    waiter: undefined,
  } as const;
  await partition.apply({ kind: "patch-state", mutation, requestId: undefined });
}

async function rowsOf(
  partition: TestPartition,
  after = partition.store.changes.head?.start.number ?? 0,
): Promise<ChangeRow[]> {
  await partition.flush();
  return (await partition.store.changes.page(after)).map((row) => decode(changeRowCodec, row));
}

describe("the changes of a partition", () => {
  test("lead to its state, and are the same on a replica that has to load every row", async () => {
    const property = fc.asyncProperty(actionsArbitrary, async (actions) => {
      const partition = await configure(await TestPartition.open(), {});
      const scenario = new Scenario(partition);
      for (const action of actions) await scenario.play(action);
      let replica = await TestPartition.open(CRAMPED);
      for (const { record, index, epoch } of partition.records) {
        await replica.applyAt(record, index, epoch);
        await replica.flush();
        if (index % 7 === 0) replica = await replica.crash(CRAMPED);
      }

      const rebuilt = new Map<string, Map<string, Uint8Array>>();
      for (const { change } of await rowsOf(partition)) {
        if (change.kind === "completed") continue;
        const state = rebuilt.get(change.instance) ?? new Map<string, Uint8Array>();
        rebuilt.set(change.instance, state);
        if (change.kind === "set") state.set(change.name, change.value);
        else if (change.kind === "clear") state.delete(change.name);
        else state.clear();
      }
      const stored: string[] = [];
      for await (const { instance, key, value } of (await partition.tables()).state()) {
        stored.push(`${instance} ${key} ${[...value]}`);
      }
      const lines = [...rebuilt].flatMap(([instance, state]) =>
        [...state].map(([key, value]) => `${instance} ${key} ${[...value]}`),
      );
      expect(lines.sort()).toEqual(stored.sort());
      expect(await replica.digest()).toBe(await partition.digest());
    });
    await fc.assert(property, { numRuns: 25 });
  });

  test("are kept only for the chosen services", async () => {
    const partition = await configure(await TestPartition.open(), { only: { services: ["Cart"] } });

    await replaceState(partition, "Other");
    await replaceState(partition, "Cart");

    expect(await rowsOf(partition)).toMatchObject([
      { number: 1, change: { kind: "clear-all", instance: "/Cart/k" } },
      { number: 2, change: { kind: "set", instance: "/Cart/k" } },
    ]);
  });

  test("stay near their size, and the oldest go first", async () => {
    const partition = await configure(await TestPartition.open(), { bytesMax: 32_000 });

    for (let i = 0; i < 200; i++) {
      await replaceState(partition, "Cart", 800);
      if (i % 50 === 0) await partition.flush();
    }

    const rows = await rowsOf(partition);
    expect(rows.at(-1)?.number).toBe(400);
    expect(rows.length).toBeGreaterThan(56);
    expect(rows.length).toBeLessThan(72);
    expect(await rowsOf(partition, 0)).toEqual([]);
  });

  test("go when they are too old and the settings come again", async () => {
    const partition = await configure(await TestPartition.open(), { retentionMs: 1_000 });
    await replaceState(partition);
    partition.nowMs += 1_000;
    expect((await rowsOf(await configure(partition, { retentionMs: 1_000 }))).length).toBe(2);

    partition.nowMs += 1;
    await configure(partition, { retentionMs: 1_000 });

    expect(await rowsOf(partition, 0)).toEqual([]);
    expect(partition.store.changes.head).toMatchObject({ start: { number: 2 }, segments: [] });
  });

  test("go when the feed is turned off, and earlier settings do not turn it on again", async () => {
    const partition = await configure(await TestPartition.open(), {});
    await replaceState(partition);

    await configure(partition, undefined, 2);
    await configure(partition, {}, 1);
    await replaceState(partition);

    expect([await rowsOf(partition, 0), await rowsOf(partition)]).toEqual([[], []]);
  });

  test("move a destination only from where it is", async () => {
    const partition = await configure(await TestPartition.open(), {});
    const at = (number: number, plannedUpTo?: number): ChangeSink => ({
      name: "s3://b",
      position: { number, mark: 0 },
      plannedUpTo,
    });
    const moves = [
      [7, at(0), at(0, 5)],
      [7, at(0), at(0, 9)],
      [8, at(0, 5), at(5)],
      [7, at(0, 5), at(5)],
      [7, at(0), at(3)],
    ] as const;

    const replies: string[] = [];
    for (const [feedId, from, to] of moves) {
      const effects = await partition.apply({
        kind: "move-change-sink",
        feedId,
        from,
        to,
        requestId: requestId(1),
      });
      replies.push(...repliesOf(effects).map(({ kind }) => kind));
    }

    expect(replies).toEqual(["done", "state-changed", "state-changed", "done", "state-changed"]);
  });
});
