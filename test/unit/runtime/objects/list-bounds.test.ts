// What one list, and the lists of one scope, can take of a node.
import { expect, test, vi } from "vitest";
import { fieldsOf, listsOf, noteRule, ObjectPartition } from "#fixtures/object-partition";
import { PARTITION_ID, TestPartition } from "#fixtures/partition";
import {
  createObjectListInspector,
  type ObjectListInspectorOptions,
} from "#runtime/objects/list-inspector";
import type { PartitionListResponse } from "#runtime/objects/list-query";
import { validateListQuery } from "#runtime/objects/read-query";
import type { InspectedPartition } from "#runtime/partition/index";
import { Encryption } from "#security/encryption/encryption";

const MEGABYTE = 1_000_000;

/** Asks the leader of these notes directly, on a clock that the test sets. */
function leaderOf({ partition }: ObjectPartition, encryption?: Encryption) {
  const time = { nowMs: 0 };
  const host = { processor: () => ({ store: partition.store }), flush: () => partition.flush() };
  const clock = { monotonicMs: () => time.nowMs };
  const options = { host, clock, engine: partition.engine, encryption: () => encryption };
  const inspector = createObjectListInspector(options as unknown as ObjectListInspectorOptions);
  const ask = (space: string, asked: object = {}) => {
    const query = { ...validateListQuery(asked, fieldsOf("a, b")), service: "Note", space };
    const inspected = { partitionId: PARTITION_ID } as InspectedPartition;
    return inspector(inspected, query) as Promise<PartitionListResponse>;
  };
  return { ask, time };
}

async function withLongKeys() {
  const notes = new ObjectPartition(await TestPartition.open());
  await notes.set({ index: "a, b" });
  const keys = Array.from({ length: 60 }, (_, i) => `${100 + i}`.padEnd(60_000, "k"));
  for (const [i, key] of keys.entries()) await notes.patch(`/Note/${key}`, { a: 1, b: i % 20 });
  return { notes, starts: keys.map((key) => key.slice(0, 3)) };
}

test("a partition answers for long keys in small parts, which leave nothing out", async () => {
  const { notes, starts } = await withLongKeys();
  const read = vi.spyOn(notes.partition.store.catalogue, "readValues");

  const answer = await leaderOf(notes).ask("", { limit: 1_000 });

  expect(JSON.stringify(answer).length).toBeLessThan(3 * MEGABYTE);
  expect(read.mock.calls.flatMap(([, , names]) => names).join().length).toBeLessThan(3 * MEGABYTE);
  const wanted = [
    [{}, starts],
    [{ where: { a: 1, b: { gte: 19 } }, sort: "-key" }, ["159", "139", "119"]],
  ] as const;
  for (const [query, expected] of wanted) {
    const found: string[] = [];
    let cursor: string | null = null;
    do {
      const asked: object = { ...query, limit: 1_000, cursor };
      const page = await listsOf([notes], "a, b").list("Note", { scope: undefined }, asked);
      found.push(...page.objects.map(({ key }) => key.slice(0, 3)));
      cursor = page.cursor;
    } while (cursor !== null);
    expect(found).toEqual(expected);
  }
});

test("keys count towards the state that a list reads", async () => {
  const notes = new ObjectPartition(await TestPartition.open());
  const values = Array.from({ length: 150 }, (_, i) => [`value ${i}`, 1]);
  await notes.patch(`/Note/${"k".repeat(60_000)}`, Object.fromEntries(values));
  await notes.follow(noteRule({ index: "a, b" }));

  expect((await leaderOf(notes).ask("")).state).toBe("incomplete");
});

async function encryptingLeader() {
  const notes = new ObjectPartition(await TestPartition.open());
  await notes.patch("busy/Note/k", { a: 1 });
  await notes.partition.flush();
  return leaderOf(notes, new Encryption(undefined, true));
}

test("under encryption, the many lists of one scope do not keep another waiting", async () => {
  const { ask } = await encryptingLeader();
  const order: string[] = [];
  const scopes = [...Array.from({ length: 20 }, () => "busy"), "quiet"];

  await Promise.all(scopes.map((scope) => ask(scope).then(() => order.push(scope))));

  expect(order.indexOf("quiet")).toBeLessThan(10);
});

test("a list that has waited too long for those of its scope is refused", async () => {
  const { ask, time } = await encryptingLeader();
  const [first, ...others] = Array.from({ length: 20 }, () => ask("busy"));
  const outcomes = Promise.allSettled(others);

  await first;
  time.nowMs += 60_000;

  expect((await outcomes).at(-1)).toMatchObject({ reason: { code: "TOO_MANY_REQUESTS" } });
  expect((await ask("busy")).state).toBe("complete");
});

test("a list of some keys passes those of others, and its cursor never names one", async () => {
  const { notes, starts } = await withLongKeys();
  const keys = ["101*", "158*", "159*"];
  const pages: string[][] = [];

  for (let cursor: string | null = null; pages.length === 0 || cursor !== null;) {
    const asked: object = { limit: 1_000, cursor };
    const page = await listsOf([notes], "a, b").list("Note", { scope: undefined, keys }, asked);
    pages.push(page.objects.map(({ key }) => key.slice(0, 3)));
    cursor = page.cursor;
    const named = Buffer.from(cursor?.split(".")[1] ?? "", "base64url").toString("latin1");
    const shown = starts.filter((start) => named.includes(`${start}kkk`));
    expect(shown).toEqual(cursor === null ? [] : pages.at(-1)?.slice(-1));
  }

  expect(pages).toEqual([["101"], ["158", "159"]]);
});
