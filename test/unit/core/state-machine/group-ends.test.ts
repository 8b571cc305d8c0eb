// How the calls of a group end, and what they leave.

import { describe, expect, test } from "vitest";
import type { AttemptEvent, AttemptFailure } from "#core/model/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { failed } from "#fixtures/limit-events";
import { limitRule, WAIT_RULE } from "#fixtures/limit-partitions";
import { invoke, objectTarget, target, workflowTarget } from "#fixtures/partition-commands";
import { all } from "../../backup/resize/plain-cluster.ts";
import { GroupCluster, idOf } from "./group-cluster.ts";

const REPLACE = { singleton: "replace" };

describe("a repeat gets the same answer, and leaves the newer call alone", () => {
  test.each([
    ["in its group", {}],
    ["for a limit", { flow: { limit: "model", cost: [] } }],
    ["for its key", { target: objectTarget() }],
  ])("if the call was replaced while it waited %s", async (_, change) => {
    const cluster = await GroupCluster.start(1, [
      limitRule("model", { concurrency: 1 }),
      WAIT_RULE,
    ]);
    const isInGroup = Object.keys(change).length === 0;
    await cluster.call("holder", isInGroup ? REPLACE : {}, "0", change);
    for (const name of ["old", "new", "old"]) await cluster.call(name, REPLACE, undefined, change);
    await cluster.finishAll();
    await cluster.finishAll();

    expect(cluster.answerOf("old")).toBe("409 canceled and 409 canceled");
    expect(cluster.answerOf("new")).toBe('"new"');
    expect(await cluster.leftovers()).toEqual([]);
  });

  test("if an operator has cancelled it during its delay", async () => {
    const cluster = await GroupCluster.start();
    await cluster.call("old", REPLACE, "1", { executionTimeMs: cluster.nowMs + 1_000 });
    await cluster.stop("cancel-invocation", idOf("old"));
    await cluster.call("old", REPLACE);

    expect(cluster.answerOf("old")).toBe("409 canceled and 409 canceled");
    expect(await cluster.leftovers()).toEqual([]);
  });

  test("if an operator has killed its batch before the start", async () => {
    const cluster = await GroupCluster.start(1);
    const call = () => cluster.call("a", { batch: "max=1, quiet=1s" }, "[1]", ofKey);
    const ofKey = { target: objectTarget() };
    await cluster.call("holder", {}, "0", ofKey);
    await call();
    const all = await cluster.unfinished();
    const batch = all.find(([, { metadata }]) => metadata.flow?.group?.parts.length);
    await cluster.stop("kill-invocation", batch?.[0] ?? idOf("none"));
    await call();

    expect(cluster.answerOf("a")).toBe("409 killed and 409 killed");
  });
});

test.each([
  ["a send", target()],
  ["a workflow", workflowTarget("b")],
])("%s that its group refuses keeps the refusal until it is tried again", async (_, to) => {
  const cluster = await GroupCluster.start();
  const send = async (name: string) => {
    const request = groupedCall(idOf(name), { singleton: "refuse" }, "1", { target: to });
    await cluster.apply(
      cluster.plain.of(request.id),
      invoke(request.id, { ...request, mode: "send" }),
    );
    await cluster.settle();
  };
  await send("a");
  await send("b");
  expect(await cluster.statusOf("b")).toMatchObject({ result: { failure: { code: 409 } } });

  await cluster.finishAll();
  await send("b");

  expect(await cluster.statusOf("b")).toMatchObject({ kind: "invoked" });
});

test.each([{ debounce: "quiet=1s" }, { batch: "quiet=1s" }])(
  "when a limit refuses %j, only a call whose sender has not heard that can be restarted",
  async (texts) => {
    const full = limitRule("model", { concurrency: 1, maxWaiting: 0 });
    const cluster = await GroupCluster.start(1, [full, WAIT_RULE]);
    const flow = { limit: "model", cost: [] };
    await cluster.call("holder", {}, "0", { flow });
    const sent = groupedCall(idOf("sent"), texts, "[1]", { flow });
    await cluster.apply(cluster.plain.of(sent.id), invoke(sent.id, { ...sent, mode: "send" }));
    // Whoever only watches a send has no input to try again with.
    await cluster.submit(sent);
    await cluster.call("heard", texts, "[2]", { flow });

    await cluster.advance(1_000);

    const rows = await all((await cluster.plain.of(sent.id).tables()).invocations());
    const inputs = rows.flatMap(([id, status]) =>
      status.kind === "completed" ? [[id, status.journalLength]] : [],
    );
    expect(cluster.answerOf("heard")).toMatch(/^429/);
    expect(Object.fromEntries(inputs)).toEqual({ [sent.id]: 1, [idOf("heard")]: 0 });
  },
);

test.each([{ debounce: "quiet=1s" }, { batch: "quiet=1s" }, { singleton: "join" }])(
  "with %j, each of many calls knows the run that has answered it",
  async (texts) => {
    const cluster = await GroupCluster.start();
    const names = Array.from({ length: 70 }, (_, i) => `${i}`);
    for (const name of names) await cluster.call(name, texts, "[1]");
    await cluster.advance(1_000);
    const [runId] = (await cluster.running()).keys();
    await cluster.finishAll();

    for (const name of names) {
      const { group } = (await cluster.statusOf(name))?.metadata.flow ?? {};
      expect(group?.runId).toBe(idOf(name) === runId ? undefined : runId);
    }
  },
);

test("a batch whose result cannot be divided fails, and its calls name it", async () => {
  const cluster = await GroupCluster.start();
  for (const name of ["a", "b"]) await cluster.call(name, { batch: "max=2, max-wait=1s" }, "[1]");
  const [runId = idOf("")] = (await cluster.running()).keys();

  await cluster.finishAll('{"written":2}');

  const failed = { result: { failure: { code: 500 } } };
  expect(await cluster.plain.of(runId).invocation(runId)).toMatchObject(failed);
  const named = { metadata: { flow: { group: { runId } } } };
  expect(await cluster.statusOf("a")).toMatchObject({ ...failed, ...named });
});

describe.each(["join", "refuse"])("with %s, a call that the running one has made", (singleton) => {
  const invokedBy = { kind: "service", invocationId: idOf("1"), target: target() } as const;

  test("runs next if it was sent", async () => {
    const cluster = await GroupCluster.start();
    await cluster.call("1", { singleton });
    for (const page of ["2", "3"]) {
      const request = groupedCall(idOf(page), { singleton }, page, { invokedBy });
      const sent = invoke(request.id, { ...request, mode: "send" });
      await cluster.apply(cluster.plain.of(request.id), sent);
      await cluster.settle();
    }

    for (const page of ['"1"', "2", "3"]) {
      expect(await cluster.inputs()).toEqual([page]);
      await cluster.finishAll();
    }
  });

  test("does not run if it has a caller", async () => {
    const cluster = await GroupCluster.start();
    await cluster.call("1", { singleton });
    await cluster.call("2", { singleton }, "2", { invokedBy });
    await cluster.finishAll();

    expect(cluster.answerOf("2")).toMatch(singleton === "join" ? '"1"' : /^409/);
  });
});

describe("a replaced call", () => {
  const { cause } = failed() as AttemptEvent & { readonly kind: "fail-attempt" };
  const failure = (more: Partial<AttemptFailure>): AttemptEvent => {
    return { kind: "fail-attempt", cause: { ...cause, documentedCode: "RT0007", ...more } };
  };
  const PAUSE = { kind: "pause", cause } as const;

  async function replaced(...before: readonly AttemptEvent[]): Promise<GroupCluster> {
    const cluster = await GroupCluster.start();
    await cluster.call("old", REPLACE);
    await cluster.attempt(idOf("old"), ...before);
    await cluster.call("new", REPLACE);
    return cluster;
  }

  test("that was paused gets its cancellation, and is killed when it would pause again", async () => {
    const cluster = await replaced(PAUSE);
    expect(await cluster.inputs()).toEqual(['"old"']);

    await cluster.attempt(idOf("old"), PAUSE);
    await cluster.settle();

    expect([cluster.answerOf("old"), await cluster.inputs()]).toEqual(["409 killed", ['"new"']]);
  });

  test.each([
    ["outside a step", {}, 30_000, '"new"'],
    ["outside a step", {}, 29_999, '"old"'],
    ["since its code has changed", { documentedCode: "RT0016" }, 30_000, '"new"'],
    ["in a step", { relatedCommandType: "Run" }, 600_000, '"old"'],
    ["since its deployment is down", { documentedCode: "RT0010" }, 600_000, '"old"'],
  ])("that fails %s, %j, after %i ms leaves %s running", async (_, more, afterMs, input) => {
    const cluster = await replaced(failure(more));
    await cluster.advance(afterMs);

    await cluster.attempt(idOf("old"), failure(more));
    await cluster.settle();

    expect(await cluster.inputs()).toEqual([input]);
  });

  test("survives one failure late in its compensations", async () => {
    const cluster = await replaced();
    await cluster.advance(600_000);

    await cluster.attempt(idOf("old"), failure({}));

    expect(await cluster.inputs()).toEqual(['"old"']);
  });

  test("that an operator pauses goes on with the next call, without a second signal", async () => {
    const cluster = await replaced();
    const partition = cluster.plain.of(idOf("old"));
    const pause = { kind: "pause-invocation", invocationId: idOf("old") } as const;
    await cluster.apply(partition, { ...pause, requestId: undefined });

    await cluster.call("newer", REPLACE);

    expect(await cluster.inputs()).toEqual(['"old"']);
    expect((await partition.journal(idOf("old"))).slice(1)).toEqual(["+Signal"]);
  });
});

test.each([
  ["quiet=1h", false],
  ["quiet=1h, max-wait=2s", true],
])("a call that waits for %s stays in memory: %s", async (debounce, staysLoaded) => {
  const cluster = await GroupCluster.start(1);
  const partition = cluster.plain.of(idOf("a"));

  await cluster.call("a", { debounce });
  await partition.tables();

  const { invocations, journals } = partition.store;
  expect(invocations.isLoaded(idOf("a"))).toBe(staysLoaded);
  expect(journals.isLoaded(idOf("a"))).toBe(staysLoaded);
  await cluster.advance(3_600_000);
  expect(await cluster.inputs()).toEqual(['"a"']);
});
