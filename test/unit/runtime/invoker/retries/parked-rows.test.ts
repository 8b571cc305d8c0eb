import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { type InvocationId, invocationIdFromBytes } from "#core/model/index";
import { PARKED_FLOAT_COLUMNS, ParkedRows } from "#runtime/invoker/retries/parked-rows";

const idOf = (number: number): InvocationId =>
  invocationIdFromBytes(createHash("sha256").update(`${number}`).digest().subarray(0, 24));

test("rows are found and keep their order, through growth, removals and an empty table", () => {
  const rows = new ParkedRows<number>();
  const ids = Array.from({ length: 10_000 }, (_, number) => idOf(number));
  for (let round = 0; round < 2; round++) {
    const [first, second] = [rows.addList(), rows.addList()];
    for (const [number, id] of ids.entries()) {
      const row = rows.add(number < 5_000 ? first : second, id, number);
      rows.setNumber(row, PARKED_FLOAT_COLUMNS.token, 2 ** 40 + number);
      if (number % 3 === 2) rows.remove(rows.find(ids[number - 1] as InvocationId) as number);
    }
    const kept = ids.filter((_, number) => number % 3 !== 1);
    expect(ids.filter((id) => rows.find(id) !== undefined)).toEqual(kept);
    expect([...rows.ids((value) => value < 4)].sort()).toEqual(kept.slice(0, 3).sort());

    rows.moveAll(second, first);
    const taken: InvocationId[] = [];
    for (let row = rows.firstOf(first); row !== undefined; row = rows.firstOf(first)) {
      if (rows.number(row, PARKED_FLOAT_COLUMNS.token) === 2 ** 40 + rows.valueAt(row))
        taken.push(rows.idOf(row));
      rows.remove(row);
    }
    expect(taken).toEqual(kept);
    expect([rows.size, rows.firstOf(second)]).toEqual([0, undefined]);
    rows.remove(first);
    rows.remove(second);
  }
});
