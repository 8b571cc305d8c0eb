// Pages ask every few seconds what an invocation waits for, whose journal may be long.
import { expect, test } from "vitest";
import { findInvocationWaits, type InspectedInvocation } from "#api/admin/views/find-waits";
import { COMMAND_TYPES, type InvocationId, type JournalEntry } from "#core/model/index";
import type { JournalQuery } from "#core/state-machine/index";

const ID = "inv_1" as InvocationId;

test("what an invocation waits for is told without reading its journal again", () => {
  let reads = 0;
  const entry = (): JournalEntry => ({
    type: COMMAND_TYPES.clearAllState,
    get body() {
      reads += 1;
      return new Uint8Array(0);
    },
    appendedAtMs: 1,
  });
  const entries = Array.from({ length: 1_000 }, entry);
  const status = {
    kind: "suspended",
    modifiedAtMs: 1,
    awaiting: undefined,
    metadata: { target: {} },
    journal: entries,
  };
  const state = {
    invocations: { get: () => status },
    journals: {
      index: () => ({ notifications: new Map() }),
      select: (_: string, { from, end }: JournalQuery) => entries.slice(from, end),
    },
  };
  const inspected = {
    id: ID,
    status,
    state,
    attemptOf: () => undefined,
  } as unknown as InspectedInvocation;
  const look = () => {
    reads = 0;
    findInvocationWaits(inspected);
    return reads;
  };

  const first = look();
  expect(first).toBeGreaterThanOrEqual(1_000);
  expect(look()).toBe(0);
  entries.push(entry());
  expect(look()).toBe(first / 1_000);
});

test.each([
  ["all-completed", "all"],
  ["first-completed", "one"],
] as const)(
  "of two that are awaited as %s, it needs %s, though a cancellation would do",
  (combinator, needs) => {
    const node = { combinator, completions: [], signals: [17, 18], namedSignals: [], nested: [] };
    const awaiting = { ...node, combinator: "first-completed", signals: [1], nested: [node] };
    const status = {
      kind: "suspended",
      modifiedAtMs: 1,
      awaiting,
      metadata: { target: {} },
      journal: [],
    };
    const state = {
      invocations: { get: () => status },
      journals: { index: () => ({ notifications: new Map() }) },
    };
    const inspected = {
      id: ID,
      status,
      state,
      attemptOf: () => undefined,
    } as unknown as InspectedInvocation;

    expect(findInvocationWaits(inspected)).toMatchObject({ needs, waitingFor: [{}, {}] });
  },
);
