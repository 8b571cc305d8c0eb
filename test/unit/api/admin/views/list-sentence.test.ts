// A list row has fields for what the console shows, so that it need not take the sentence apart.
import { expect, test } from "vitest";
import { type DescribedInvocation, describeInvocation } from "#api/admin/views/describe-invocation";
import { toListRowSentence } from "#api/admin/views/list-sentence";

const SINCE = "2026-01-01T00:00:00Z";
const failure = { code: 500, message: "refused", stack: null, step_index: null, step: null };

function rowOf(fields: object) {
  const invocation = {
    ...{ id: "inv_1", created_at: SINCE, started_at: SINCE, ended_at: null, step_count: 1 },
    ...{ tries: null, next_try_at: null, failure: null, waiting_for: [], needs: "all" },
    ...fields,
  } as unknown as DescribedInvocation;
  const parts = describeInvocation(invocation, { nowMs: Date.parse(SINCE) + 5_000 });
  return toListRowSentence(parts, invocation);
}

test("the short sentence lacks the general hint, and keeps all that a user wrote", () => {
  const message = "No stock. It continues when there is some";

  expect(rowOf({ state: "paused", failure: { ...failure, message }, behind: 1 })).toMatchObject({
    sentence: `Paused: ${message}. It continues when it is resumed. It holds its key: 1 other waits.`,
    short_sentence: `Paused: ${message}. It holds its key: 1 other waits`,
  });
  expect(
    rowOf({ state: "waiting", waiting_for: [{ kind: "signal", signal: "paid", since: null }] }),
  ).toMatchObject({
    sentence: "Waiting for signal “paid”. It continues when a client or a handler sends it.",
    short_sentence: "Waiting for signal “paid”",
  });
});

test.for([
  [{ state: "failing" }, true],
  [{ state: "failed" }, true],
  [{ state: "paused" }, false],
  [{ state: "failing", is_being_cancelled: true }, false],
  [{ state: "failing", missing_code: { reason: "removed", is_running: false } }, false],
  [{ state: "failing", missing_code: { reason: "removed", is_running: true } }, true],
] as const)("%j leads with its error: %s", ([fields, leads]) => {
  const row = rowOf({ ...fields, failure });

  expect([row.leads_with_error, /^Fail/.test(row.sentence)]).toEqual([leads, leads]);
});

test("the reason of a queued call ends before its waiting time, whatever its limit is called", () => {
  const wait = { kind: "limit", path: "a, since b", limit: 1, step_index: null, since: SINCE };

  expect(rowOf({ state: "queued", waiting_for: [{ ...wait, position: 1 }] }).wait_reason).toBe(
    "Waits for a slot of “a, since b”: the only one is taken",
  );
});

test.each([
  ["succeeded", 2, "Finished after 5 s."],
  ["succeeded", 3, "Finished after 5 s, 1 step."],
  ["running", 1, "Running for 5 s."],
  ["running", 2, "Running for 5 s, 1 step so far."],
])("a call in the state %s with %i commands reads %j", (state, step_count, sentence) => {
  const ended_at = state === "running" ? null : "2026-01-01T00:00:05Z";

  expect(rowOf({ state, step_count, ended_at }).sentence).toBe(sentence);
});
