import { describe, expect, test } from "vitest";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { effectsOf } from "#fixtures/partition";
import { local } from "#fixtures/partition-commands";

describe("a call that may pass a level", () => {
  async function passTwice(level: string) {
    const rules = [limitRule("app", { concurrency: 1 }), limitRule("app/a", { concurrency: 1 })];
    const world = await LimitPartitions.open(rules);
    await world.call("holder", { limit: "app/a" });
    await world.call("free", { limit: "app/b" });
    await world.call("queued", { limit: "app/a" });
    const pass = (name: string) => {
      const passing = { invocationId: local(name), level };
      return world.apply({
        kind: "review-claims",
        reviewed: [],
        held: [],
        neverStarted: [],
        passing,
      });
    };
    // A leader may propose this for a call that has started or ended since.
    for (const name of ["holder", "ended", "free", "queued"]) await pass(name);
    return { started: world.started, again: effectsOf(await pass("queued"), "enqueue-outbox") };
  }

  test("needs only the slots below it, and keeps its ticket if it passes again", async () => {
    expect(await passTwice("app")).toEqual({ started: ["holder", "free"], again: [] });
  });

  test("keeps waiting at another level", async () => {
    expect(await passTwice("other")).toEqual({ started: ["holder"], again: [] });
  });
});
