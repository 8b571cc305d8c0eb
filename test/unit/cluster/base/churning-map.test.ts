// Any sequence of changes is carried out on a Map as well; both must answer the same.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ChurningMap } from "#base/churning-map";

const changes = fc.array(
  fc.record({
    kind: fc.constantFrom("set", "set", "set", "delete", "delete", "clear"),
    key: fc.nat(12),
    value: fc.string({ maxLength: 3 }),
  }),
  { maxLength: 200 },
);

test("a churning map answers as a map does, in the order of its keys", async () => {
  await fc.assert(
    fc.property(changes, (list) => {
      const map = new ChurningMap<number, string>();
      const model = new Map<number, string>();
      for (const { kind, key, value } of list) {
        if (kind === "set") {
          map.set(key, value);
          model.set(key, value);
        } else if (kind === "delete") expect(map.delete(key)).toBe(model.delete(key));
        else if (value === "") {
          map.clear();
          model.clear();
        }
        expect([map.size, map.has(key), map.get(key)]).toEqual([
          model.size,
          model.has(key),
          model.get(key),
        ]);
      }
      expect(map.values()).toEqual([...model.values()]);
    }),
  );
});

test("values that are read stay as they are while entries are deleted", () => {
  const map = new ChurningMap<string, number>();
  map.set("first", 1);
  map.set("second", 2);

  const seen = map.values().filter(() => map.delete("first") || map.delete("second"));

  expect(seen).toEqual([1, 2]);
  expect(map.size).toBe(0);
});
