// Large proposals stand in the log as several entries; the state machine sees all, or nothing.
import { beforeEach, describe, expect, test } from "vitest";
import { APPLY_THREAD, createMessage, type Entry } from "#raft";
import { Applier } from "../../../../cluster/multiraft/applier.ts";

const EMPTY = "";

let batches: [string[], number][];
let applier: Applier;
let index: number;

beforeEach(() => {
  batches = [];
  index = 10;
  applier = start();
});

function start(findWhole: (index: number) => Uint8Array | undefined = () => undefined): Applier {
  const machine = {
    appliedIndex: 10,
    applyBatch: (entries: readonly { readonly data: Uint8Array }[], last: number) =>
      void batches.push([entries.map(({ data }) => new TextDecoder().decode(data)), last]),
    onLeadership: () => {},
    snapshot: () => Promise.reject(new Error("Not asked for")),
    restore: async () => {},
  };
  return new Applier(machine, {
    findWhole,
    applyChange: async () => {},
    finishApply: () => {},
    onPause: () => {},
    resume: (run) => run(),
    defer: (run) => run(),
    fail: (error) => {
      throw error;
    },
    nowMs: () => 0,
    onApplied: () => {},
  });
}

/** Commits entries together. */
function commit(...entries: readonly [term: number, type: Entry["type"], text: string][]): void {
  const message = createMessage("storage-apply", APPLY_THREAD);
  message.entries = entries.map(([term, type, text]) => {
    return { term, type, index: ++index, data: new TextEncoder().encode(text) };
  });
  applier.push(message);
  applier.run();
}

describe("a proposal in parts", () => {
  test("is handed over once the last one is there, and the log has not come further before", () => {
    commit([1, "normal", "a"], [1, "part", "b"]);
    commit([1, "part", "c"]);
    commit([1, "last-part", "d"], [1, "normal", "e"]);

    expect(batches).toEqual([
      [["a"], 11],
      [["bcd", "e"], 15],
    ]);
    expect(applier.appliedIndex).toBe(15);
  });

  test("has changes of the membership and empty entries between its parts", async () => {
    commit([1, "part", "a"], [1, "conf-change-v2", EMPTY], [1, "normal", EMPTY]);
    await applier.stop();
    expect(batches).toEqual([]);
  });

  test("that its leader has left unfinished is no proposal", () => {
    commit([1, "part", "a"], [1, "part", "b"]);
    commit([2, "normal", EMPTY]);
    commit([2, "normal", "c"], [2, "last-part", "d"]);

    expect(batches).toEqual([
      [[], 13],
      [["c", "d"], 15],
    ]);
  });

  test("is what was proposed where that is known", () => {
    const whole = new TextEncoder().encode("known");
    applier = start((last) => (last === 12 ? whole : undefined));

    commit([1, "part", "a"], [1, "last-part", "b"]);

    expect(batches).toEqual([[["known"], 12]]);
  });

  test("that a snapshot has is forgotten", async () => {
    commit([1, "part", "a"]);
    applier.pushRestore({ index: 12, run: async () => {}, finish: () => {} });
    await new Promise((resolve) => setImmediate(resolve));
    index = 12;
    commit([1, "last-part", "c"]);

    expect(batches).toEqual([[["c"], 13]]);
  });
});
