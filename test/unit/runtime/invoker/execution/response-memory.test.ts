import { expect, test } from "vitest";
import { MemoryBudget } from "#runtime/invoker/execution/memory-budget";
import { ResponseMemory } from "#runtime/invoker/execution/response-memory";
import { stub } from "../../../stub.ts";

const LARGE = 1024 * 1024;

/** The budget has room for one large message. */
function start(countsAppliedReports = true) {
  const memory = new MemoryBudget(100, LARGE);
  const environment = { memory, countsAppliedReports, limits: { unappliedBytesMax: 10 } };
  return { memory, create: () => new ResponseMemory(stub(environment), { onMemory() {} }) };
}

test("reports hold their bytes until they are applied, in order", () => {
  const { memory, create } = start();
  const response = create();
  const after = (act: () => void) => {
    act();
    response.hold(100);
    return [memory.heldBytes, response.unappliedReports, response.isBehind];
  };

  for (const bytes of [4, 6]) response.noteMessage(bytes);
  expect(after(() => response.noteReport())).toEqual([110, 1, false]);
  response.noteMessage(1);
  expect(after(() => response.noteReport())).toEqual([111, 2, true]);
  expect(after(() => response.noteReportApplied())).toEqual([101, 1, false]);
  response.freeAll();
  expect(memory.heldBytes).toBe(0);
});

test("reports hold nothing if the node does not say when they are applied", () => {
  const response = start(false).create();

  response.noteMessage(11);
  response.noteReport();

  expect([response.unappliedReports, response.isBehind]).toEqual([0, false]);
});

test("a message of a mebibyte reserves its memory once, and the next one waits", () => {
  const { create } = start();
  const [first, second] = [create(), create()];

  const fits = [
    first.reserve(LARGE),
    first.reserve(LARGE),
    second.reserve(LARGE - 1),
    second.reserve(LARGE),
  ];

  expect([fits, second.awaitsMemory]).toEqual([[true, true, true, false], true]);
  second.freeAll();
  expect([second.awaitsMemory, second.reserve(LARGE)]).toEqual([false, false]);
});

test("a complete message frees its memory", () => {
  const { create } = start();
  const first = create();
  first.reserve(LARGE);

  first.reserve(0);

  expect([create().reserve(LARGE), first.reserve(LARGE)]).toEqual([true, false]);
});
