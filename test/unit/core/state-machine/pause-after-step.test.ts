// An operator pauses an invocation while a step is running: its result still counts, and whatever
// comes then, the invocation ends up paused.
import { describe, expect, test } from "vitest";
import type { AttemptEvent, AttemptFailure } from "#core/model/index";
import { effectsOf, repliesOf, TestPartition } from "#fixtures/partition";
import {
  DEPLOYMENT,
  END,
  invoke,
  local,
  OTHER_DEPLOYMENT,
  output,
  PIN,
  requestId,
  run,
  runResult,
  suspend,
  target,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";

const id = local("subject");
const next = local("next");
const WAITER = requestId(1);
const operation = { invocationId: id, requestId: requestId(2) };
const PAUSE = { kind: "pause-invocation", ...operation, afterStep: true } as const;
const RESUME = { kind: "resume-invocation", ...operation, pinChange: { kind: "keep" } } as const;
const CANCEL = { kind: "cancel-invocation", ...operation } as const;
const ASKED_FOR = { kind: "pause", cause: undefined, isAskedFor: true } as const;
const FAILURE: AttemptFailure = {
  failure: { code: 500, message: "no bank", metadata: undefined, stacktrace: undefined },
  documentedCode: "RT0007",
  relatedCommandIndex: 1,
  relatedCommandName: "charge",
  relatedCommandType: "Run",
};

const SCOPED = { target: target({ scope: "bank" }) };

/** The subject is at a step, and holds the only slot of its scope. */
async function atStep(): Promise<TestPartition> {
  const partition = await TestPartition.open();
  await partition.apply({
    kind: "update-rules",
    rules: [{ kind: "limit" as const, pattern: "bank", concurrency: 1 }],
  });
  await partition.apply(invoke(id, SCOPED, WAITER));
  await partition.attempt(id, PIN, run(1));
  return partition;
}

async function pausing(): Promise<TestPartition> {
  const partition = await atStep();
  await partition.apply(PAUSE);
  return partition;
}

async function eventsOf(partition: TestPartition): Promise<unknown[]> {
  const events: unknown[] = [];
  for await (const [, { event }] of (await partition.tables()).events(id)) events.push(event);
  return events;
}

describe("a pause during a step", () => {
  test("asks the attempt to end, once, and leaves it its slot", async () => {
    const partition = await atStep();
    await partition.apply(invoke(next, SCOPED));

    const first = await partition.apply(PAUSE);
    const again = await partition.apply({ ...PAUSE, afterStep: undefined });

    expect(effectsOf(first, "end-after-step")).toHaveLength(1);
    expect(effectsOf(first, "abort")).toEqual([]);
    expect(repliesOf([...first, ...again])).toEqual([{ kind: "accepted" }, { kind: "accepted" }]);
    expect(again).toHaveLength(1);
    expect([await partition.status(id), await partition.status(next)]).toEqual([
      "invoked",
      "inboxed",
    ]);
  });

  const ends: readonly [how: string, last: readonly AttemptEvent[], events: unknown[]][] = [
    ["waits for its result", [suspend(1)], []],
    ["fails", [{ kind: "fail-attempt", cause: FAILURE }], ["transient-error"]],
    ["has used up its tries", [{ kind: "pause", cause: FAILURE }], []],
    ["fails for good", [{ kind: "fail", failure: FAILURE.failure }], []],
    ["finishes", [output(), END], []],
    ["was not under way any more", [ASKED_FOR], []],
  ];

  test.each(ends)(
    "keeps the result, and pauses when the attempt %s",
    async (_how, last, before) => {
      const partition = await pausing();
      await partition.apply(invoke(next, SCOPED));

      await partition.attempt(id, runResult(1));
      const effects = await partition.attempt(id, ...last);

      expect(await partition.status(id)).toBe("paused");
      expect((await partition.journal(id)).slice(0, 3)).toEqual(["Input", "Run", "+Run"]);
      expect(effectsOf(effects, "attempt-failure-recorded")).toEqual([]);
      expect(effectsOf(effects, "abort")).toHaveLength(1);
      expect(repliesOf(effects)).toEqual([]);
      const kinds = (await eventsOf(partition)).map((event) => (event as { kind: string }).kind);
      expect(kinds).toEqual([...before, "paused"]);
      expect(await partition.status(next)).toBe("invoked");
      await assertPartitionInvariants(partition);
    },
  );

  test("keeps the result of a handler that finishes until it is resumed", async () => {
    const partition = await pausing();
    await partition.attempt(id, output("paid"), END);

    const effects = await partition.apply(RESUME);

    expect(repliesOf(effects)).toMatchObject([{ kind: "result" }, { kind: "done" }]);
    expect(effectsOf(effects, "invoke")).toEqual([]);
    expect(await partition.status(id)).toBe("completed");
    await assertPartitionInvariants(partition);
  });

  test.each([
    ["resumed", RESUME],
    ["cancelled", CANCEL],
  ])("is taken back when it is %s before the step has ended", async (_how, taken) => {
    const partition = await pausing();

    await partition.apply(taken);
    const effects = await partition.attempt(id, runResult(1), suspend(1));

    expect(effectsOf(effects, "invoke")).toHaveLength(1);
    expect(await partition.status(id)).toBe("invoked");
    await assertPartitionInvariants(partition);
  });

  test.each([
    ["resumed", RESUME],
    ["cancelled", CANCEL],
  ])("starts an attempt if none was under way when it was %s", async (_how, taken) => {
    const partition = await pausing();

    await partition.apply(taken);
    const effects = await partition.attempt(id, ASKED_FOR);

    expect(effectsOf(effects, "invoke")).toHaveLength(1);
    await assertPartitionInvariants(partition);
  });

  test("can be followed by a move to another deployment, as any pause", async () => {
    const partition = await pausing();
    const versions = { minProtocolVersion: 5, maxProtocolVersion: 7, lenient: false };
    const move = { kind: "move", deploymentId: OTHER_DEPLOYMENT, ...versions } as const;

    const effects = await partition.apply({ ...RESUME, pinChange: move });
    await partition.attempt(id, runResult(1), suspend(1));

    expect(repliesOf(effects)).toEqual([{ kind: "done" }]);
    const pin = { deploymentId: OTHER_DEPLOYMENT, protocolVersion: 6 };
    expect(await partition.invocation(id)).toMatchObject({ kind: "invoked", pin });
  });

  test("does not keep it from being killed", async () => {
    const partition = await pausing();

    const effects = await partition.apply({ kind: "kill-invocation", ...operation });

    expect(effectsOf(effects, "abort")).toHaveLength(1);
    expect(await partition.status(id)).toBe("completed");
    await assertPartitionInvariants(partition);
  });

  test("is what a new leader finds", async () => {
    const partition = await pausing();
    await partition.flush();

    const restarted = await partition.crash();

    const pin = { deploymentId: DEPLOYMENT, protocolVersion: 6 };
    expect(await restarted.invocation(id)).toMatchObject({ kind: "invoked", isPausing: true, pin });
  });
});
