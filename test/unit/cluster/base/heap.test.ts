import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Heap, IndexedHeap, NO_HEAP_INDEX } from "#base/heap";

interface Item {
  key: number;
  place: number;
}

class ItemHeap extends Heap<Item> {
  protected override isBefore(left: Item, right: Item): boolean {
    return left.key < right.key;
  }

  protected override onIndexChanged(item: Item, place: number): void {
    item.place = place;
  }
}

const step = fc.record({
  what: fc.constantFrom("add", "remove", "remove first", "move"),
  key: fc.nat(20),
  which: fc.nat(100),
});

describe("a heap", () => {
  test("has the first item of a plain list at hand, and items know their places", async () => {
    const property = fc.property(fc.array(step, { maxLength: 200 }), (steps) => {
      const heap = new ItemHeap();
      let list: Item[] = [];
      for (const { what, key, which } of steps) {
        const item = what === "remove first" ? heap.first : list[which % list.length];
        if (what === "add") {
          const added = { key, place: NO_HEAP_INDEX };
          list.push(added);
          heap.add(added);
        } else if (item !== undefined && what === "move") {
          item.key = key;
          heap.settle(item.place);
        } else if (item !== undefined) {
          heap.removeAt(item.place);
          list = list.filter((other) => other !== item);
          expect(item.place).toBe(NO_HEAP_INDEX);
        }
        expect(heap.first?.key).toBe(list.map((each) => each.key).sort((a, b) => a - b)[0]);
        expect(list.every((each) => heap.items[each.place] === each)).toBe(true);
        expect(heap.size).toBe(list.length);
      }
      heap.clear();
      expect(list.every(({ place }) => place === NO_HEAP_INDEX)).toBe(true);
      expect(heap.first).toBeUndefined();
    });
    await fc.assert(property, { numRuns: 500 });
  });

  test("of items that do not know their places removes any of them", async () => {
    const property = fc.property(fc.array(step, { maxLength: 100 }), (steps) => {
      const heap = new IndexedHeap<{ readonly key: number }>((left, right) => left.key < right.key);
      let list: { readonly key: number }[] = [];
      for (const { what, key, which } of steps) {
        const item = what === "add" ? { key } : (list[which % list.length] ?? { key });
        if (what === "add") {
          list.push(item);
          heap.add(item);
        } else {
          heap.delete(item);
          list = list.filter((other) => other !== item);
        }
        expect(heap.size).toBe(list.length);
        expect(heap.first?.key).toBe(list.map((each) => each.key).sort((a, b) => a - b)[0]);
      }
    });
    await fc.assert(property, { numRuns: 300 });
  });
});
