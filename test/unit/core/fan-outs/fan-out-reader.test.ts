import { expect, test } from "vitest";
import { FanOutReader } from "#core/fan-outs/fan-out-reader";
import type { StepOutline } from "#core/fan-outs/fan-outs";
import { stub } from "../../stub.ts";

const part = (calledId: string | undefined, failed = 0, endMs?: number) =>
  stub<StepOutline>({
    kind: "call",
    called: { handler: "fanOut" },
    callName: `fan-out: 10 of 99 done, ${failed} failed`,
    calledId,
    endMs,
  });
const item = (name: string, more = {}) =>
  stub<StepOutline>({
    kind: "call",
    called: { handler: "item" },
    calledId: name,
    callName: name,
    ...more,
  });
const bad = (name: string, more = {}) => item(name, { endMs: 1, failure: "no", ...more });

function open(journals: Record<string, StepOutline[]>) {
  const reads: string[] = [];
  const reader = new FanOutReader({
    async stepsOf(id) {
      reads.push(id);
      return journals[id] ?? [];
    },
    async idempotencyKeyOf(id) {
      reads.push(id);
      return id === "keyed" ? "a/b/7" : null;
    },
  });
  async function read(itemsMax = 9, call = part("top")) {
    const found = await reader.read(call, itemsMax);
    const names = (items: readonly StepOutline[]) => items.map((it) => it.callName).join();
    return found && { ...found, failures: names(found.failures), open: names(found.open) };
  }
  return { read, reads };
}

test.each([
  [9, "x,y,z", "1,2,3,4,5", "top d a c"],
  [2, "x,y", "1,2", "top d a c"],
  [1, "x", "1", "top d a"],
])(
  "lists of %i items need only the parts that have them",
  async (max, failures, running, parts) => {
    const others = [bad("send", { kind: "send" }), bad("call", { called: undefined })];
    const { read, reads } = open({
      top: [part("a", 0, 1), part("b", 1, 1), bad("stray"), part("c", 1, 1), part("d", 2)],
      a: [bad("x"), item("good", { endMs: 1 })],
      c: [bad("y")],
      d: [bad("z"), ...others, ...Array.from("123456", (name) => item(name))],
    });

    expect(await read(max)).toEqual({ total: 99, done: 11, failed: 3, failures, open: running });
    expect(reads.join(" ")).toBe(parts);
  },
);

test("a leaf with more failures than fit gives the first ones", async () => {
  expect(await open({ top: [bad("x"), bad("y")] }).read(1)).toMatchObject({ failures: "x" });
});

test.each([
  ["a part that is about to begin", 10, [part(undefined)]],
  ["an ended part that is gone", undefined, [part("gone", 0, 1)]],
  ["no journal", undefined, []],
])("a fan-out with %s has the count %s", async (_, done, top) => {
  const { read, reads } = open({ top });

  expect((await read())?.done).toBe(done);
  expect(reads).not.toContain(undefined);
});

test("another call is no fan-out", async () => {
  expect(await open({ a: [item("b")] }).read(9, item("a"))).toBeUndefined();
});

test.each([
  [5, "x", "x"],
  [6, undefined, ""],
])("a chain of %i levels is followed only up to five", async (depth, onPath, beside) => {
  const chain = {
    2: [part("3")],
    3: [part("4")],
    4: [part("5")],
    5: [part("6")],
    [depth]: [bad("x")],
  };
  const failuresOf = async (...top: StepOutline[]) =>
    (await open({ ...chain, top }).read())?.failures;

  expect([await failuresOf(part("2")), await failuresOf(part("2"), part("next", 1))]).toEqual([
    onPath,
    beside,
  ]);
});

test("an attached item is named by its key, which is read once", async () => {
  const kind = "attach";
  const { read, reads } = open({
    top: [
      item("keyed", { kind }),
      item("plain", { kind }),
      item("lost", { kind, calledId: undefined }),
    ],
  });
  await read();

  expect((await read())?.open).toBe("item 7,an item,lost");
  expect(reads).toEqual(["top", "keyed", "plain", "top"]);
});
