import { expect, test } from "vitest";
import type { AttemptEvent, InvokedStatus } from "#core/model/index";
import { failed } from "#fixtures/limit-events";
import { START_MS, TestPartition } from "#fixtures/partition";
import {
  DEPLOYMENT,
  END,
  invoke,
  local,
  OTHER_DEPLOYMENT,
  output,
  PIN,
  queuedFailure,
  requestId,
  run,
  runResult,
} from "#fixtures/partition-commands";

const id = local("a");
const FORWARDED = { leadership: 1, sequence: 1, requestId: requestId(1) };

/** Starts a call under the token 1. */
async function start() {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  partition.nowMs += 1;
  return {
    status: async () => (await partition.invocation(id)) as InvokedStatus,
    /** Resolves with the kinds of the report's effects and replies. */
    async report(fields: object, ...events: AttemptEvent[]) {
      const effects = await partition.apply({
        kind: "attempt-event",
        invocationId: id,
        token: 1,
        events,
        ...fields,
      });
      return effects.map((it) => (it.kind === "reply" ? it.reply.kind : it.kind));
    },
  };
}

test.each([
  ["under another token", { ...FORWARDED, token: 2 }, [], ["not-found"]],
  ["about no call", { ...FORWARDED, invocationId: local("b") }, [], ["not-found"]],
  ["of a failure", {}, [failed()], ["attempt-failure-recorded"]],
  ["of a failure that is forwarded", FORWARDED, [failed()], ["done", "attempt-failure-recorded"]],
  ["of a queued failure", {}, [queuedFailure(5)], []],
  ["of a queued failure that is forwarded", FORWARDED, [queuedFailure(5)], ["done", "abort"]],
])("a report %s has its own effects", async (_, fields, events, effects) => {
  expect(await (await start()).report(fields, ...events)).toEqual(effects);
});

test.each([
  [{}, -1],
  [FORWARDED, 1],
])("only a forwarded end aborts, before its other effects (%#)", async (fields, position) => {
  const effects = await (await start()).report(fields, PIN, output(), END);

  expect(effects.indexOf("abort")).toBe(position);
});

test.each([
  [undefined, undefined, []],
  [undefined, 1, []],
  [undefined, 2, ["fenced"]],
  [2, 2, []],
  [1, undefined, ["fenced"]],
])("after a report of the leadership %s, one of %s gives %j", async (first, second, effects) => {
  const { report } = await start();
  await report({ leadership: first });

  expect(await report({ leadership: second })).toEqual(effects);
});

test.each([
  [1, [], 0],
  [1, [PIN], 1],
  [undefined, [], 1],
])("only a fence keeps the time of the last change (%#)", async (sequence, events, laterMs) => {
  const { report, status } = await start();

  await report({ sequence }, ...events);

  expect((await status()).modifiedAtMs).toBe(START_MS + laterMs);
});

test.each([
  [1, ["done"]],
  [2, ["done"]],
  [3, ["done", "attempt-failure-recorded"]],
])("after the forwarded report 2, the number %i gives %j", async (sequence, effects) => {
  const { report } = await start();
  await report({ ...FORWARDED, sequence: 2 }, PIN);

  expect(await report({ ...FORWARDED, sequence }, failed())).toEqual(effects);
});

test("a pinned call takes only the library's order from a later pin", async () => {
  const { report, status } = await start();

  await report(
    {},
    PIN,
    { kind: "pin", deploymentId: OTHER_DEPLOYMENT, protocolVersion: 7, libraryOrder: "2" },
    PIN,
  );

  expect((await status()).pin).toEqual({
    deploymentId: DEPLOYMENT,
    protocolVersion: 6,
    libraryOrder: "2",
  });
});

test.each([run(2), runResult(1)])(
  "a $kind gets past the last failure, and keeps the counts",
  async (event) => {
    const { report, status } = await start();
    await report({}, PIN, run(1), failed());
    expect((await status()).retry).toBeUndefined();

    await report({}, queuedFailure(5), event);

    expect((await status()).retry).toMatchObject({
      attemptCount: 3,
      failuresSinceEntry: 0,
      dueAtMs: undefined,
      cause: undefined,
      skipped: undefined,
      isQueued: false,
    });
  },
);
