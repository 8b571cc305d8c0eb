// Method: random objects in two partitions with the real store. The model filters and sorts plain
// values, and shares no code with the index.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { ListedObject } from "#core/api-types/object-lists";
import { splitServiceInstanceKey } from "#core/model/index";
import { ANY_CHARACTER } from "#fixtures/any-character";
import { listsOf, ObjectPartition, placeOf } from "#fixtures/object-partition";
import { CRAMPED, TestPartition } from "#fixtures/partition";
import type { ListedScopes } from "#runtime/objects/object-lists";
import { instancePartitionKey } from "#runtime/partition-store/keys";

type Plain = string | number | boolean | null;
type Field = "a" | "b";
type Conditions = Readonly<Record<string, Plain>>;

const INDEX = "a, b=doc.list[1]";
const unit = fc.constantFrom("\0", "\x01", "a", "b", "/", "ÿ", "\ufeff", "\uffff", "😀");
const text = fc.oneof(
  { arbitrary: fc.string({ unit, maxLength: 2 }), weight: 4 },
  fc.string({ unit: ANY_CHARACTER, maxLength: 3 }),
  unit.map((last) => "x".repeat(198) + last),
);
const number = fc.oneof(
  fc.integer({ min: -2, max: 2 }),
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((value) => value + 0),
);
const plain: fc.Arbitrary<Plain> = fc.oneof(text, number, fc.constantFrom(true, false, null));
const range: fc.Arbitrary<ListedScopes> = fc.constantFrom<ListedScopes>(
  "all-scopes",
  ...[undefined, "a", "a-b"].map((scope) => ({ scope })),
);

/** Objects and filters draw from the same few values, so that they meet. */
const cases = fc.array(plain, { minLength: 3, maxLength: 8 }).chain((pool) => {
  const value = fc.constantFrom(...pool);
  const stored = fc.oneof({ arbitrary: value, weight: 5 }, fc.constantFrom(undefined, [1], {}));
  const object = fc.record({
    scope: fc.constantFrom("", "a", "a-b"),
    key: text,
    a: stored,
    b: stored,
  });
  const condition = fc
    .tuple(fc.constantFrom("eq", "gt", "gte", "lt", "lte", "prefix"), value, fc.nat(2))
    .map(([how, given, length]): [string, Plain] => {
      if (typeof given === "string" && how === "prefix") {
        return [how, [...given].slice(0, length).join("")];
      }
      return how !== "prefix" && rankOf(given) > 1 ? [how, given] : ["eq", given];
    });
  const filter = fc.array(condition, { minLength: 1, maxLength: 2 }).map(Object.fromEntries);
  const query = fc.record({
    where: fc.dictionary(fc.constantFrom("a", "b"), filter, { maxKeys: 2 }),
    sort: fc.constantFrom("key", "-key", "a", "-a", "b", "-b"),
    limit: fc.constantFrom(1, 2, 5, 50),
  });
  return fc.record({
    objects: fc.array(object, { minLength: 15, maxLength: 40 }),
    lists: fc.array(fc.record({ range, query, scans: fc.nat(255) }), { minLength: 12 }),
  });
});

function rankOf(value: Plain): number {
  return ["object", "boolean", "number", "string"].indexOf(typeof value);
}

function compare(left: Plain, right: Plain): number {
  if (typeof left !== "string" || typeof right !== "string") {
    return rankOf(left) - rankOf(right) || Number(left) - Number(right);
  }
  return Buffer.compare(Buffer.from(left), Buffer.from(right));
}

function meets(value: Plain, conditions: Conditions): boolean {
  return Object.entries(conditions).every(([how, given]) => {
    if (rankOf(value) !== rankOf(given)) return false;
    if (how === "prefix") return `${value}`.startsWith(`${given}`);
    const order = compare(value, given);
    return { eq: order === 0, gt: order > 0, gte: order >= 0, lt: order < 0, lte: order <= 0 }[how];
  });
}

function select(
  all: Iterable<ListedObject>,
  range: ListedScopes,
  { where, sort }: { readonly where: Readonly<Record<string, Conditions>>; readonly sort: string },
): ListedObject[] {
  const valueIn = ({ values }: ListedObject, name: string) => values[name as Field] ?? null;
  const name = sort.replace("-", "");
  const found = [...all]
    .filter(({ scope }) => range === "all-scopes" || scope === (range.scope ?? null))
    .filter((each) => Object.entries(where).every(([by, is]) => meets(valueIn(each, by), is)))
    .sort(
      (left, right) =>
        compare(valueIn(left, name), valueIn(right, name)) ||
        compare(left.scope, right.scope) ||
        compare(left.key, right.key),
    );
  return name === sort ? found : found.reverse();
}

test("pages from the index and from the state, in any mix, are what a naive scan finds", async () => {
  let foundCount = 0;
  const property = fc.asyncProperty(cases, async ({ objects, lists }) => {
    const open = async () => new ObjectPartition(await TestPartition.open(CRAMPED));
    const partitions = [await open(), await open()];
    const model = new Map<string, ListedObject>();
    const plainOf = (value: unknown) =>
      (typeof value === "object" ? null : (value ?? null)) as Plain;
    for (const [i, { scope, key, a, b }] of objects.entries()) {
      // The first objects get their entries from the walk.
      if (i === 8) for (const each of partitions) await each.set({ index: INDEX });
      const instance = `${scope}/Note/${key}`;
      const notes = placeOf(partitions, instancePartitionKey(instance));
      await notes.patch(instance, { a, doc: { list: [0, b] } });
      if (i % 5 === 0) await notes.patch(`${scope}/Notes/${key}`, { a });
      const values = { a: plainOf(a), b: plainOf(b) };
      model.set(instance, { scope: splitServiceInstanceKey(instance).scope ?? null, key, values });
    }
    const ways = [listsOf(partitions, INDEX), listsOf(partitions, `${INDEX}, unbuilt`)] as const;
    for (const { range, query, scans } of lists) {
      const found: ListedObject[] = [];
      let cursor: string | null = null;
      for (let page = 0; page === 0 || cursor !== null; page++) {
        const way = ((scans >> (page % 8)) & 1) as 0 | 1;
        const list = await ways[way].list("Note", range, { ...query, cursor });
        expect([list.building, list.complete]).toEqual([way === 1, true]);
        expect(list.objects.length).toBeLessThanOrEqual(query.limit);
        for (const { values, ...name } of list.objects) {
          found.push({ ...name, values: { a: values["a"] ?? null, b: values["b"] ?? null } });
        }
        cursor = list.cursor;
      }
      expect(found).toEqual(select(model.values(), range, query));
      foundCount += found.length;
    }
  });

  await fc.assert(property, { numRuns: 20 });

  expect(foundCount).toBeGreaterThan(100);
});
