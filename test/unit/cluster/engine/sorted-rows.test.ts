// Method: the same random batches for the rows and for a plain map; then the same questions.
import * as fc from "fast-check";
import { expect, test } from "vitest";

import { WriteBatch } from "#engine";
import { SortedRows } from "../../../../cluster/engine/sorted-rows.ts";

const KEYS = 4_000;

const keyOf = (number: number) => new Uint8Array([number >>> 8, number & 0xff]);
const numberOf = (key: Uint8Array) => ((key[0] ?? 0) << 8) | (key[1] ?? 0);

const key = fc.nat(KEYS - 1);
const change = fc.oneof(
  // Many neighbours, so that there are more rows than one run takes.
  fc.record({ kind: fc.constant("fill" as const), from: key, count: fc.nat(1_500) }),
  fc.record({ kind: fc.constant("delete" as const), from: key, count: fc.constant(1) }),
  fc.record({ kind: fc.constant("delete-range" as const), from: key, count: fc.nat(2_000) }),
);

test("rows are in order, each once, as a map has them", async () => {
  await fc.assert(
    fc.property(
      fc.array(change, { maxLength: 12 }),
      key,
      key,
      fc.nat(900),
      (changes, a, b, limit) => {
        const rows = new SortedRows();
        const model = new Map<number, number>();
        for (const [stamp, { kind, from, count }] of changes.entries()) {
          const batch = new WriteBatch();
          if (kind === "fill") {
            // Each third key, in falling order.
            for (let i = count; i >= 0; i--) {
              const number = (from + 3 * i) % KEYS;
              batch.put(keyOf(number), new Uint8Array([stamp]));
              model.set(number, stamp);
            }
          } else if (kind === "delete") {
            batch.delete(keyOf(from));
            model.delete(from);
          } else {
            batch.deleteRange(keyOf(from), keyOf(from + count));
            for (const number of [...model.keys()]) {
              if (number >= from && number < from + count) model.delete(number);
            }
          }
          rows.apply(batch);
        }
        const all = [...model.keys()].sort((left, right) => left - right);
        const range = { start: keyOf(a), end: keyOf(b) };
        const within = all.filter((number) => number >= a && number < b);
        const numbers = (found: readonly { key: Uint8Array }[]) =>
          found.map((row) => numberOf(row.key));

        const empty = new Uint8Array(0);
        expect(numbers(rows.scan({ start: empty, end: empty }, {}))).toEqual(all);
        expect(numbers(rows.scan(range, { limit }))).toEqual(within.slice(0, limit));
        const last = numbers(rows.scan(range, { limit, reverse: true }));
        expect(last).toEqual(within.toReversed().slice(0, limit));
        expect(rows.get(keyOf(a))?.[0]).toBe(model.get(a));
      },
    ),
  );
});
