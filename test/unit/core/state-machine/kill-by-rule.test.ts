// Stet itself ends a call that has sent another, such as the one that undoes its work.
import { expect, test } from "vitest";
import type { AttemptEvent } from "#core/model/index";
import { groupedCall } from "#fixtures/grouped-calls";
import { ASK, daily, failed, STARTED, tokens } from "#fixtures/limit-events";
import { LimitPartitions, limitRule } from "#fixtures/limit-partitions";
import { callOf, command, local, PIN, run } from "#fixtures/partition-commands";
import { stub } from "../../stub.ts";

const RULES = [limitRule("m", { budgets: daily(10), refusesWhenSpent: true })];
const COSTLY = { limit: "m", cost: tokens(10) };
const [CALL, SENT] = [local("a"), local("sent")];
const FORMATS = [
  [true, "invoked"],
  [undefined, "completed"],
] as const;

const sendTo = (call = callOf(SENT)) =>
  command({ kind: "one-way-call", call, invocationIdCompletionId: 1, invokeTimeMs: 0 });

async function open(sparesSends: true | undefined) {
  const world = await LimitPartitions.open(RULES, { isApart: false });
  await world.setRules(RULES, { isolatesFailures: true, sparesSends });
  return { world, states: () => Promise.all([CALL, SENT].map((id) => world.calls.status(id))) };
}

/** Fails the attempt outside of a step, for the second time since its last entry. */
function failedAgain(): AttemptEvent {
  const event = failed() as Extract<AttemptEvent, { kind: "fail-attempt" }>;
  const retry = { failuresSinceEntry: 2, failureCount: 2 };
  return stub({ ...event, cause: { ...event.cause, documentedCode: "RT0007" }, retry });
}

test.each(FORMATS)("with spared-sends %s, a replaced call's send is %s", async (on, state) => {
  const { world, states } = await open(on);
  const { flow } = groupedCall(CALL, { singleton: "replace" }, "1");
  await world.call("a", { ...flow });
  await world.attempt("a", PIN, sendTo());
  await world.call("b", { ...flow });

  await world.attempt("a", { kind: "pause", cause: undefined });

  expect(await states()).toEqual(["completed", state]);
  expect(await world.calls.invocation(CALL)).toMatchObject({
    result: { failure: { code: 409, message: "killed" } },
  });
});

test.each(FORMATS)("with spared-sends %s, a refused call's send is %s", async (on, state) => {
  const { world, states } = await open(on);
  await world.call("a", COSTLY);
  await world.attempt("a", PIN, STARTED, sendTo(), failed());
  await world.attempt("a", ASK);

  await world.attempt("a", failedAgain());

  expect(await states()).toEqual(["completed", state]);
});

// One record scans 256 entries. The steps put each entry of a call and of a send on that edge.
test.each([0, 1, 2, 3])(
  "a long kill ends calls and spares sends, behind %i steps",
  async (count) => {
    const { world } = await open(true);
    const { flow } = groupedCall(CALL, { singleton: "replace" }, "1");
    await world.call("a", { ...flow });
    await world.attempt("a", PIN, ...Array.from({ length: count }, (_, at) => run(900 + at)));
    const rounds = Array.from({ length: 70 }, (_, at) => at);
    for (const at of rounds) {
      const [awaited, sent] = [callOf(local(`called-${at}`)), callOf(local(`sent-${at}`))];
      const ids = { invocationIdCompletionId: 3 * at + 1, completionId: 3 * at + 2 };
      const send = { call: sent, invocationIdCompletionId: 3 * at + 3, invokeTimeMs: 0 };
      await world.attempt("a", command({ kind: "call", call: awaited, ...ids }));
      await world.attempt("a", command({ kind: "one-way-call", ...send }));
    }
    await world.call("b", { ...flow });

    await world.attempt("a", { kind: "pause", cause: undefined });

    expect(await world.calls.status(CALL)).toBe("completed");
    for (const at of rounds) {
      expect(await world.calls.status(local(`called-${at}`))).toBe("completed");
      expect(await world.calls.status(local(`sent-${at}`))).toBe("invoked");
    }
  },
);

test("the kill of a replaced call spares the send of its callee", async () => {
  const { world, states } = await open(true);
  const { flow } = groupedCall(CALL, { singleton: "replace" }, "1");
  const ids = { invocationIdCompletionId: 1, completionId: 2 };
  await world.call("a", { ...flow });
  await world.attempt("a", PIN, command({ kind: "call", call: callOf(local("callee")), ...ids }));
  await world.attempt("callee", PIN, sendTo());
  await world.call("b", { ...flow });

  await world.attempt("a", { kind: "pause", cause: undefined });

  expect(await world.calls.status(local("callee"))).toBe("completed");
  expect(await states()).toEqual(["completed", "invoked"]);
});

test("an operator's kill ends the send, also of a replaced call", async () => {
  const { world, states } = await open(true);
  const { flow } = groupedCall(CALL, { singleton: "replace" }, "1");
  await world.call("a", { ...flow });
  await world.attempt("a", PIN, sendTo());
  await world.call("b", { ...flow });

  await world.apply({ kind: "kill-invocation", invocationId: CALL, requestId: undefined });

  expect(await states()).toEqual(["completed", "completed"]);
});

test.each([
  ["cancels", [sendTo()], "+Signal"],
  ["kills", [], undefined],
])("a spent budget %s a tenant's call that has refused the backend", async (_, steps, entry) => {
  const { world } = await open(true);
  await world.call("a", { ...COSTLY, tenant: "acme" });
  await world.call("backend", undefined);
  await world.attempt("backend", PIN, sendTo(callOf(CALL)));
  expect((await world.calls.invocation(CALL))?.metadata.hasRefusedBackend).toBe(true);
  await world.attempt("a", PIN, STARTED, ...steps, failed());

  await world.attempt("a", ASK);

  if (entry === undefined) expect(await world.calls.status(CALL)).toBe("completed");
  else expect(await world.calls.journal(CALL)).toContain(entry);
});
