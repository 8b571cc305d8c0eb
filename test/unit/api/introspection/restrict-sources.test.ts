import { afterEach, expect, test, vi } from "vitest";
import { restrictTableSources } from "#api/introspection/restrict-sources";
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
  let [nowMs, turns] = [0, 0];
  vi.spyOn(performance, "now").mockImplementation(() => nowMs++);
  const count = (): void => {
    turns++;
    next = setImmediate(count);
  };
  let next = setImmediate(count);

  const pages = await Array.fromAsync<readonly object[]>(scanner[table]({}));
  clearImmediate(next);

  expect(pages.flat()).toMatchObject(expected.map((serviceKey) => ({ serviceKey })));
  expect(turns).toBe(20);
});
