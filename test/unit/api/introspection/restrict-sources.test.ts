import { afterEach, expect, test, vi } from "vitest";
import { restrictTableSources } from "#api/introspection/restrict-sources";
import { countTurns } from "#fixtures/count-turns";
import { stub } from "../../stub.ts";

const KEYS = Array.from({ length: 100 }, (_, at) => `k${at}`);
const ROWS = KEYS.map((key) => ({ service: "Cart", serviceKey: key, invocationId: key }));

async function* pagesOf<Row>(rows: readonly Row[]) {
  yield rows;
}

const { scanner } = restrictTableSources(
  stub({
    scanner: {
      state: () => pagesOf(ROWS),
      inbox: () => pagesOf(ROWS),
      // The invocation of one row is gone.
      invocations: ({ invocationId: key }: { invocationId: string }) =>
        pagesOf(key === "k17" ? [] : [{ target: { service: "Cart", key } }]),
    },
  }),
  { keys: ["*7"] },
);

afterEach(() => void vi.restoreAllMocks());

test.for([
  ["state", ["k7", "k17", "k27", "k37", "k47", "k57", "k67", "k77", "k87", "k97"]],
  ["inbox", ["k7", "k27", "k37", "k47", "k57", "k67", "k77", "k87", "k97"]],
] as const)("slow checks of %s let the event loop turn", async ([table, expected]) => {
  let nowMs = 0;
  vi.spyOn(performance, "now").mockImplementation(() => nowMs++);
  const turns = countTurns();

  const pages = await Array.fromAsync<readonly object[]>(scanner[table]({}));

  expect(pages.flat()).toMatchObject(expected.map((serviceKey) => ({ serviceKey })));
  expect(turns()).toBe(20);
});

test.for([
  [100, [100]],
  [101, [100, 1]],
  [250, [100, 100, 50]],
] as const)(
  "the invocations of %i rows are looked up in turns of %j",
  async ([count, expected]) => {
    vi.spyOn(performance, "now").mockReturnValue(0);
    const rows = Array.from({ length: count }, (_, at) => ({ invocationId: `id${at}` }));
    const turns = countTurns();
    const lookUpsByTurn: number[] = [];
    const invocations = () => {
      lookUpsByTurn[turns()] = (lookUpsByTurn[turns()] ?? 0) + 1;
      return pagesOf([{ target: { service: "Cart", key: "k7" } }]);
    };
    const sources = restrictTableSources(
      stub({ scanner: { inbox: () => pagesOf(rows), invocations } }),
      { keys: ["*7"] },
    );

    expect(await Array.fromAsync(sources.scanner.inbox({}))).toEqual([rows]);
    expect(lookUpsByTurn).toEqual(expected);
    expect(turns()).toBe(expected.length - 1);
  },
);
