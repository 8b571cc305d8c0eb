// A call whose answer was lost is sent again. What it started may have ended by then, in any way.
import { describe, expect, test } from "vitest";
import type { InvocationRequest } from "#core/model/index";
import type { Command, Effect } from "#core/state-machine/index";
import { CRAMPED, effectsOf, repliesOf, START_MS, TestPartition } from "#fixtures/partition";
import {
  END,
  invoke,
  KEPT,
  local,
  NOT_KEPT,
  objectTarget,
  output,
  requestId,
  workflowTarget,
} from "#fixtures/partition-commands";

const id = local("called");
const asked = { invocationId: id, requestId: undefined };
const onObject = { target: objectTarget() };

/** A call as a client makes it, whether for the first time or not. */
function call(
  change: Partial<InvocationRequest> & { readonly mode?: "call" | "send" } = {},
  submission = "",
): Command {
  return { ...invoke(id, { retention: NOT_KEPT, ...change }, requestId(1)), submission };
}

/** A partition where the key of the object is taken. */
async function withTakenKey(): Promise<TestPartition> {
  const partition = await TestPartition.open();
  await partition.apply(invoke(local("owner"), { ...onObject, retention: NOT_KEPT }));
  return partition;
}

function startsOf(effects: readonly Effect[]): number {
  return effectsOf(effects, "invoke").length;
}

function failures(effects: readonly Effect[]): unknown[] {
  return repliesOf(effects).map((reply) =>
    reply.kind === "result" && reply.result.kind === "failure"
      ? reply.result.failure.message
      : reply.kind,
  );
}

interface Ending {
  readonly how: string;
  readonly change?: Partial<InvocationRequest>;
  readonly answer: string;
  end(partition: TestPartition): Promise<unknown>;
}

const LOST = "the call has run once, but its result was lost between two nodes and is not stored";
const cancel = { kind: "cancel-invocation", ...asked } as const;
const kill = { kind: "kill-invocation", ...asked } as const;
const ENDINGS: readonly Ending[] = [
  {
    how: "was cancelled while it waited for its key",
    change: onObject,
    answer: "canceled",
    end: (partition) => partition.apply(cancel),
  },
  {
    how: "was killed while it waited for its key",
    change: onObject,
    answer: "killed",
    end: (partition) => partition.apply(kill),
  },
  {
    how: "was removed before its time",
    change: { executionTimeMs: START_MS + 60_000 },
    answer: "canceled",
    end: (partition) => partition.apply(cancel),
  },
  {
    how: "was killed while it ran",
    answer: "killed",
    end: (partition) => partition.apply(kill),
  },
  {
    how: "has completed",
    answer: LOST,
    end: (partition) => partition.attempt(id, output(), END),
  },
  {
    how: "has completed as a shared handler of a workflow",
    change: { target: workflowTarget("k", "shared") },
    answer: LOST,
    end: (partition) => partition.attempt(id, output(), END),
  },
  {
    how: "has completed and was purged",
    change: { retention: KEPT },
    answer: LOST,
    end: async (partition) => {
      await partition.attempt(id, output(), END);
      await partition.apply({ kind: "purge-invocation", ...asked });
    },
  },
];

describe.each(ENDINGS)("a repeated call that $how", ({ change, answer, end }) => {
  test("does not start again, and is told how it ended", async () => {
    const partition = await withTakenKey();
    await partition.apply(call(change));
    await end(partition);
    expect(await partition.status(id)).toBe("free");

    const effects = await partition.apply(call(change));

    expect([startsOf(effects), failures(effects)]).toEqual([0, [answer]]);
    expect(await partition.status(id)).toBe("free");
    expect(repliesOf(await partition.apply(call({ ...change, mode: "send" })))).toMatchObject([
      { kind: "submitted", status: "accepted" },
    ]);
  });

  test("does not start again after a crash", async () => {
    const partition = await withTakenKey();
    await partition.apply(call(change));
    await end(partition);
    await partition.flush();

    const effects = await (await partition.crash(CRAMPED)).apply(call(change));

    expect([startsOf(effects), failures(effects)]).toEqual([0, [answer]]);
  });
});

describe("a call with an id that others can have", () => {
  const keyed = { idempotencyKey: "order" };

  test("starts again for another request", async () => {
    const partition = await TestPartition.open();
    await partition.apply(call(keyed, "first"));
    await partition.apply(kill);

    expect(startsOf(await partition.apply(call(keyed, "first")))).toBe(0);
    expect(startsOf(await partition.apply(call(keyed, "second")))).toBe(1);
  });

  test("is not started by a repeated request that had joined it", async () => {
    const partition = await TestPartition.open();
    await partition.apply(call(keyed, "first"));
    await partition.apply(call(keyed, "joined"));
    await partition.apply(kill);

    expect(startsOf(await partition.apply(call(keyed, "joined")))).toBe(0);
  });

  test("answers the request that started a workflow when it comes again", async () => {
    const partition = await TestPartition.open();
    const flow = { target: workflowTarget() };
    await partition.apply(call(flow, "first"));

    expect(failures(await partition.apply(call(flow, "second")))).toEqual([
      "the workflow method was already invoked",
    ]);
    expect(failures(await partition.apply(call(flow, "first")))).toEqual([]);

    const effects = await partition.attempt(id, output("done"), END);
    expect(repliesOf(effects)).toMatchObject([{ kind: "result" }, { kind: "result" }]);
  });
});

describe("what is kept of calls that have ended", () => {
  async function endMany(partition: TestPartition, count: number, from = 0): Promise<void> {
    for (let i = from; i < from + count; i++) {
      const one = local(`${i}`);
      await partition.apply({ ...invoke(one, { retention: NOT_KEPT }), submission: "" });
      await partition.apply({ kind: "kill-invocation", invocationId: one, requestId: undefined });
    }
  }

  function isKnown({ store }: TestPartition, number: number): boolean {
    return store.endedRequests.find(local(`${number}`), "") !== undefined;
  }

  test("is bounded in number", async () => {
    const partition = await TestPartition.open();

    await endMany(partition, 9_000);

    const known = Array.from({ length: 9_000 }, (_, i) => isKnown(partition, i));
    expect(known.indexOf(true)).toBeGreaterThan(0);
    expect(known.filter(Boolean).length).toBeGreaterThan(8_000);
    expect(known.filter(Boolean).length).toBeLessThanOrEqual(8_192);
    expect(known.lastIndexOf(false)).toBe(known.indexOf(true) - 1);
  });

  test("is forgotten after two minutes, and not before", async () => {
    const partition = await TestPartition.open();
    await endMany(partition, 64);
    partition.nowMs += 119_000;
    await endMany(partition, 64, 100);
    expect(isKnown(partition, 0)).toBe(true);
    partition.nowMs += 2_000;

    await endMany(partition, 1, 200);

    expect([isKnown(partition, 0), isKnown(partition, 100)]).toEqual([false, true]);
  });

  test("is the same after a crash, also of what follows", async () => {
    const [one, other] = [await TestPartition.open(), await TestPartition.open()];
    for (const partition of [one, other]) {
      await endMany(partition, 100);
      partition.nowMs += 121_000;
      await partition.flush();
    }
    const reopened = await other.crash();

    for (const partition of [one, reopened]) await endMany(partition, 100, 100);

    expect(await reopened.dump()).toEqual(await one.dump());
  });

  test("is taken back with its record", async () => {
    const { store } = await TestPartition.open();
    const request = { invocationId: id, submission: "", failure: undefined };

    store.endedRequests.add(request, START_MS);
    expect(store.endedRequests.find(id, "")).toEqual(request);
    store.rollBackRecord();

    expect(store.endedRequests.find(id, "")).toBeUndefined();
  });

  test("is nothing of calls by handlers, which are delivered once", async () => {
    const partition = await TestPartition.open();
    const message = { kind: "invoke", request: invoke(id).request, sink: undefined } as const;
    await partition.apply({ kind: "deliver", producer: 9, items: [{ sequence: 1, message }] });
    await partition.apply(kill);
    await partition.apply({ kind: "purge-invocation", ...asked });

    expect(partition.store.endedRequests.find(id, "")).toBeUndefined();
  });
});
