// What a follower of a busy leader may leave for the next tick, and what it may not.

import { describe, expect, test } from "vitest";
import { compress } from "#compression";
import { APPLY_THREAD, createMessage, type Entry, type Message } from "#raft";
import { Applier } from "../../../../cluster/multiraft/applier.ts";

class Fixture {
  /** Last index of each batch that the state machine got. */
  readonly batches: number[] = [];
  readonly finished: Message[] = [];
  readonly applier: Applier;
  readonly #deferred: (() => void)[] = [];
  #index = 0;

  constructor() {
    const machine = {
      appliedIndex: 0,
      applyBatch: (_: readonly unknown[], last: number) => void this.batches.push(last),
      onLeadership: () => {},
      snapshot: () => Promise.reject(new Error("Not asked for")),
      restore: () => Promise.reject(new Error("Not asked for")),
    };
    this.applier = new Applier(machine, {
      findWhole: () => undefined,
      applyChange: async () => {},
      finishApply: (message) => void this.finished.push(message),
      onPause: () => {},
      resume: (run) => run(),
      defer: (run) => void this.#deferred.push(run),
      fail: (error) => {
        throw error;
      },
      nowMs: () => 0,
      onApplied: () => {},
    });
  }

  /** Queues one more entry, as a portion of its own. */
  take(mayWait: boolean, type: Entry["type"] = "normal"): void {
    this.applier.push(portion(++this.#index, type));
    this.applier.proceed(mayWait);
  }

  /** Lets the event loop turn once. */
  async turn(): Promise<void> {
    for (const run of this.#deferred.splice(0)) run();
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Three portions in one tick make it busy. */
  makeBusy(): void {
    for (let i = 0; i < 3; i++) this.take(true);
    this.applier.tick();
  }
}

function portion(index: number, type: Entry["type"]): Message {
  const message = createMessage("storage-apply", APPLY_THREAD);
  message.entries = [{ term: 1, index, type, data: new Uint8Array(1) }];
  return message;
}

/** A portion of entries of 64 KiB each. */
function backlog(...indexes: number[]): Message {
  const message = createMessage("storage-apply", APPLY_THREAD);
  const data = new Uint8Array(64 * 1024);
  message.entries = indexes.map((index) => ({ term: 1, index, type: "normal", data }));
  return message;
}

describe("Applier", () => {
  test("slices compressed entries by their original size", () => {
    const { applier, batches } = new Fixture();
    const message = backlog(1, 2, 3, 4, 5);
    const entries = message.entries.map((entry) => {
      return { ...entry, data: compress(entry.data) as Uint8Array };
    });

    applier.push({ ...message, entries });
    applier.run();

    expect(batches).toEqual([2]);
  });

  test.each([
    ["one portion", [[1, 2, 3, 4, 5]], [[2], [2, 4], [2, 4, 5]]],
    [
      "many portions",
      [[1], [2], [3], [4], [5]],
      [
        [1, 2],
        [1, 2, 3, 4],
        [1, 2, 3, 4, 5],
      ],
    ],
  ])("a backlog in %s is applied over several turns", async (_, indexes, byTurn) => {
    const fixture = new Fixture();
    const portions = indexes.map((each) => backlog(...each));
    for (const each of portions) fixture.applier.push(each);

    fixture.applier.run();

    for (const batches of byTurn) {
      expect(fixture.batches).toEqual(batches);
      const last = batches.at(-1) ?? 0;
      const whole = portions.filter(({ entries }) => entries.every(({ index }) => index <= last));
      expect(fixture.finished).toEqual(whole);
      await fixture.turn();
    }
  });

  test("few portions are applied as they come", () => {
    const fixture = new Fixture();

    fixture.take(true);
    fixture.applier.tick();
    fixture.take(true);

    expect(fixture.batches).toEqual([1, 2]);
  });

  test("many portions wait for the next tick", () => {
    const fixture = new Fixture();
    fixture.makeBusy();

    fixture.take(true);
    fixture.take(true);
    const before = [...fixture.batches];
    fixture.applier.tick();

    expect(before).toEqual([1, 2, 3]);
    expect(fixture.applier.appliedIndex).toBe(5);
  });

  test("what somebody waits for is applied at once, with all before it", () => {
    const fixture = new Fixture();
    fixture.makeBusy();

    fixture.take(true);
    fixture.take(false);

    expect(fixture.applier.appliedIndex).toBe(5);
  });

  test("a membership change does not wait", () => {
    const fixture = new Fixture();
    fixture.makeBusy();

    fixture.take(true, "conf-change-v2");

    expect(fixture.applier.isBusy).toBe(true);
  });

  test("no more than 64 portions wait", () => {
    const fixture = new Fixture();
    fixture.makeBusy();

    for (let i = 0; i < 64; i++) fixture.take(true);

    expect(fixture.applier.appliedIndex).toBe(67);
  });
});
