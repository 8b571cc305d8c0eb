// Which journals a replay check skips, how it names them, and how many it holds at a time.
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { replayedJournalBytesMax } from "#api/admin/replay-check";
import { COMMAND_TYPES, entryTypeName } from "#core/model/index";
import { type ReplayRequest, readJournal, replayCalls } from "#runtime/replay-check/index";

const readsOrder = () => false;

const MIB = 1024 * 1024;
const idOf = (index: number) => `inv_1gdJBtdVEcM942bjcDmb1c1khoaJe11Hb${index}`;

/** Checks one call for each size, in MiB. Also returns the most journals held at a time. */
async function check(sizes: readonly number[], options: Partial<ReplayRequest> = {}) {
  const calls = sizes.map((size, index) => ({
    ...{ id: idOf(index), bytes: size * MIB, entry_type: entryTypeName(COMMAND_TYPES.input) },
    ...{ target_service_name: "Job", target_handler_name: "run" },
  }));
  let [held, heldMax] = [0, 0];
  const ask = async (query: string) => {
    if (query.includes("sys_invocation")) return calls;
    const named = calls.filter(({ id }) => query.includes(id));
    if (query.includes("GROUP BY")) return named;
    if (query.startsWith("SELECT raw_length")) return [{ raw_length: 1 }, { raw_length: 1 }];
    heldMax = Math.max(heldMax, ++held);
    return [...named, ...named];
  };
  const replay = async () => {
    await setImmediate();
    held--;
    return { kind: "same" };
  };
  const request = {
    ask,
    target: { replay, readsOrder },
    services: ["Job"],
    count: 100,
    ...options,
  };
  return { report: await replayCalls(request as ReplayRequest), heldMax };
}

test.each([
  [1, 64],
  [1 / 2, 32],
  [1 / 16, 16],
])("a node with the memory scale %d replays journals of up to %d MiB", (scale, size) => {
  expect(replayedJournalBytesMax(scale)).toBe(size * MIB);
});

test("long journals are read and replayed one at a time, and others together", async () => {
  expect(await check([18, 64, 18, 30])).toMatchObject({ report: { calls: 4 }, heldMax: 1 });
  expect(await check([1, 1, 1, 1])).toMatchObject({ report: { calls: 4 }, heldMax: 4 });
});

test("journals over the bound are not read, and the report names a few", async () => {
  const { report, heldMax } = await check(Array(8).fill(65));

  expect([report.skipped, heldMax]).toEqual([8, 0]);
  expect(report.skipped_calls).toMatchObject([
    { cause: "too-long", count: 8, examples: { length: 5 } },
  ]);
  expect(report.skipped_calls?.[0]?.message).toMatch(/^8 calls were NOT checked.* 64 MiB.*inv_/);
});

test("a check that runs out of time says so, and starts no long journal that waits", async () => {
  let isOver = false;
  const onReplayed = () => {
    isOver = true;
  };

  const { report } = await check([18, 18], { onReplayed, isOver: () => isOver });

  expect(report.skipped_calls).toMatchObject([{ cause: "out-of-time", examples: [idOf(1)] }]);
});

test("a long journal that the new code refuses is skipped, while a short one fails the check", async () => {
  const replay = () => Promise.reject(new Error("It answers with status 413"));
  const target = { replay, readsOrder } as never;

  const { report } = await check([17], { target });

  expect(report.skipped_calls).toMatchObject([{ cause: "not-accepted", examples: [idOf(0)] }]);
  await expect(check([16], { target })).rejects.toThrow("status 413");
});

test("a long journal is read in pages, and counts as deleted if a page is missing", async () => {
  const entry = { entry_type: entryTypeName(COMMAND_TYPES.input), raw_length: 2 * MIB };
  const rows = ["00", "01", "02", "03", "04"].map((raw) => ({ ...entry, raw }));
  const pages: number[] = [];
  const askUpTo = (pageCount: number) => async (query: string) => {
    const [, from, to] = />= (\d+) AND "index" < (\d+)/.exec(query) ?? [];
    if (from === undefined) return rows;
    const page = rows.slice(Number(from), Number(to));
    return pages.push(page.length) > pageCount ? [] : page;
  };

  const entries = await readJournal(askUpTo(3) as never, "inv_1");

  expect(entries.map(({ body }) => body[0])).toEqual([0, 1, 2, 3, 4]);
  expect(pages.splice(0)).toEqual([2, 2, 1]);
  expect(await readJournal(askUpTo(1) as never, "inv_1")).toEqual([]);
});
