import { expect, test } from "vitest";
import { listsOf, noteRule, ObjectPartition, type Values } from "#fixtures/object-partition";
import { TestPartition } from "#fixtures/partition";
import {
  bytes,
  END,
  invoke,
  local,
  output,
  PIN,
  workflowTarget,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const UNSCOPED = { scope: undefined };

async function notesWith(index: string, objects: Readonly<Record<string, Values>> = {}) {
  const notes = new ObjectPartition(await TestPartition.open());
  await notes.set({ index });
  for (const [key, values] of Object.entries(objects)) await notes.patch(`/Note/${key}`, values);
  const list = (query: unknown = {}, known = index) =>
    listsOf([notes], known).list("Note", UNSCOPED, query);
  const keys = async (query?: unknown) => (await list(query)).objects.map(({ key }) => key);
  return { notes, list, keys };
}

test("a list shows each change of a handler or an operator, also before it is flushed", async () => {
  const { notes, list } = await notesWith("status");
  const shown: unknown[] = [];
  const look = async () => shown.push((await list()).objects.map(({ values }) => values["status"]));

  for (const change of [{ status: "a", other: 1 }, { status: 2 }, { status: undefined }]) {
    await notes.write("/Note/k", change);
    await look();
  }
  await notes.write("/Note/k", "clear-all", { status: "again" });
  await look();
  for (const state of [{ status: true }, { status: bytes("no JSON") }, {}]) {
    await notes.patch("/Note/k", state);
    await look();
  }

  expect(shown).toEqual([["a"], [2], [null], ["again"], [true], [null], []]);
  await assertPartitionInvariants(notes.partition);
});

test("a workflow is listed until it is purged", async () => {
  const { notes, keys } = await notesWith("status");
  const invocationId = local("flow");
  await notes.apply(invoke(invocationId, { target: { ...workflowTarget(), service: "Note" } }));
  await notes.partition.attempt(
    invocationId,
    PIN,
    ...notes.changesOf({ status: 1 }),
    output(),
    END,
  );
  expect(await keys()).toEqual(["k"]);

  await notes.apply({ kind: "purge-invocation", invocationId, requestId: undefined });

  expect(await keys()).toEqual([]);
  await assertPartitionInvariants(notes.partition);
});

test("a field that is removed and added again has the values of today", async () => {
  const { notes, list } = await notesWith("a, b", { k: { a: 1, b: "old" } });
  await notes.set({ index: "a" });
  await notes.write("/Note/k", { b: "new" });
  const objects = [{ scope: null, key: "k", values: { a: 1, b: "new" } }];

  await notes.follow(noteRule({ index: "a, b" }));
  expect(await list()).toEqual({ objects, cursor: null, building: true, complete: true });
  await notes.walk();

  expect(await list()).toEqual({ objects, cursor: null, building: false, complete: true });
  await assertPartitionInvariants(notes.partition);
});

test("a list says that it is incomplete while the state is too large to read", async () => {
  const large = { a: 1, b: 2, more: new Uint8Array(9 * 1024 * 1024) };
  const { notes, list } = await notesWith("a", { large });
  await notes.follow(noteRule({ index: "a, b" }));
  await notes.write("/Note/new", { b: 3 });

  expect(await list({}, "a, b")).toEqual({
    objects: [{ scope: null, key: "new", values: { a: null, b: 3 } }],
    cursor: null,
    building: true,
    complete: false,
  });
});

test("a long text equals only itself, and is found by its start", async () => {
  const start = "x".repeat(300);
  const { keys } = await notesWith("a", { one: { a: `${start}1` }, two: { a: `${start}2` } });

  expect(await keys({ where: { a: `${start}2` } })).toEqual(["two"]);
  expect(await keys({ where: { a: start } })).toEqual([]);
  expect(await keys({ where: { a: { prefix: start.slice(0, 200) } } })).toEqual(["one", "two"]);
});

test("a long text is also found as a list shows it", async () => {
  const start = `${"x".repeat(199)}😀\n`;
  const objects = { one: { a: `${start}1` }, two: { a: `${start}2` } };
  const { list, keys } = await notesWith("a", objects);

  for (const { key, values } of (await list()).objects) {
    expect(await keys({ where: values })).toEqual([key]);
  }
});

test("a range of neighbouring numbers is in the order of the keys", async () => {
  const above = (steps: number) => 1 + steps * Number.EPSILON;
  const { keys } = await notesWith("a", { x: { a: above(300) }, y: { a: above(256) } });

  expect(await keys({ where: { a: { gt: above(255), lte: above(511) } } })).toEqual(["x", "y"]);
});

test("rare matches of two wide filters are all found", async () => {
  const entries = Array.from({ length: 2_100 }, (_, i) => {
    const values = i % 1_000 === 999 ? { a: 1, b: 1 } : { a: i % 2, b: 1 - (i % 2) };
    return [`${i}`.padStart(4, "0"), values];
  });
  const { list, keys } = await notesWith("a, b", Object.fromEntries(entries));
  const query = { where: { a: 1, b: 1 }, limit: 1 };

  const { objects, cursor } = await list(query);

  expect(objects).toMatchObject([{ key: "0999" }]);
  expect(await keys({ ...query, cursor })).toEqual(["1999"]);
});

test.each<[unknown, string]>([
  [[], "A query is a JSON object"],
  [{ filter: {} }, "but no filter"],
  [{ where: "open" }, '"where" is an object'],
  [{ where: { c: 1 } }, 'no field "c"; it has a, b'],
  [{ where: { a: {} } }, "has no condition"],
  [{ where: { a: [1] } }, "filter for a is wrong"],
  [{ where: { a: { like: "x" } } }, "filter for a is wrong"],
  [{ where: { a: { gt: true } } }, "filter for a is wrong"],
  [JSON.parse('{"where": {"a": {"lte": 1e999}}}'), "filter for a is wrong"],
  [{ where: { a: { prefix: 1 } } }, "filter for a is wrong"],
  [{ where: { a: { prefix: "x".repeat(201) } } }, "up to 200 characters"],
  [{ sort: 1 }, '"sort" names a field'],
  [{ sort: "-" }, 'no field ""'],
  [{ limit: 0 }, "from 1 to 1000"],
  [{ limit: 1_001 }, "from 1 to 1000"],
  [{ limit: 1.5 }, "from 1 to 1000"],
  [{ cursor: "nonsense" }, "begin again"],
  [{ cursor: 1 }, "begin again"],
])("the query %j is refused", async (query, cause) => {
  const { list } = await notesWith("a, b");

  const message = expect.stringContaining(cause);
  await expect(list(query)).rejects.toMatchObject({ code: "INVALID_ARGUMENT", message });
});

test("a cursor is refused for another order, and a scope that cannot exist is refused", async () => {
  const { notes, list } = await notesWith("a", { x: { a: 1 }, y: { a: 2 } });
  const { cursor } = await list({ sort: "a", limit: 1 });
  const invalid = { code: "INVALID_ARGUMENT" };

  for (const sort of ["-a", "key"])
    await expect(list({ sort, cursor })).rejects.toMatchObject(invalid);
  for (const scope of ["*", "", "a\0"]) {
    await expect(listsOf([notes], "a").list("Note", { scope }, {})).rejects.toMatchObject(invalid);
  }
});
