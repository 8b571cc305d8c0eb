import { expect, test } from "vitest";
import { FailureCauseTrends } from "#api/admin/views/cause-trends";
import type { InvocationSummary, ProblemCause } from "#core/api-types/lists";

const MINUTE_MS = 60_000;
const START_MS = Date.parse("2026-01-01T12:00:00Z");
const at = (minute: number) => new Date(START_MS + minute * MINUTE_MS).toISOString();

/** @param recent the last minutes of its history; the earlier ones are like the first of them */
function causeOf(
  state: ProblemCause["state"],
  recent: readonly number[],
  lastMinute = 0,
): ProblemCause {
  const history = [...new Array(60 - recent.length).fill(recent[0]), ...recent];
  const cause = {
    fingerprint: state,
    state,
    history,
    count: recent.at(-1),
    last_at: at(lastMinute),
  };
  return cause as unknown as ProblemCause;
}

function judge(
  trends: FailureCauseTrends,
  minute: number,
  ...causes: ProblemCause[]
): readonly ProblemCause[] {
  const ended = { last_hour: { from: at(minute - 59) } } as InvocationSummary["ended"];
  return trends.add({ causes, as_of: at(minute), ended });
}

test.each<[ProblemCause["state"], readonly number[], ProblemCause["trend"]]>([
  ["failing", [0, 10, 20, 30], "growing"],
  ["failing", [0, 300], "growing"],
  ["failing", [0, 300, 300, 300], "steady"],
  ["queued", [500, 501, 502], "steady"],
  ["failed", [1, 1, 1, 9, 9], "growing"],
  ["failed", [4], "steady"],
  ["failed", [0, 1], "steady"],
  ["failed", [9, 1, 1, 0, 0, 0], "recovering"],
  ["failed", [1, 0, 0, 0, 0, 0], "recovering"],
])("%s with %j is %s", (state, recent, trend) => {
  expect(judge(new FailureCauseTrends(), 0, causeOf(state, recent))[0]?.trend).toBe(trend);
});

test("a cause that runs have left is recovering, and steady again five minutes later", () => {
  const trends = new FailureCauseTrends();
  judge(trends, 0, causeOf("failing", [300]));

  const [soon] = judge(trends, 1, causeOf("failing", [120]));
  const [later] = judge(trends, 6, causeOf("failing", [120]));

  expect(soon?.trend).toBe("recovering");
  expect(soon?.history.slice(-3)).toEqual([120, 300, 120]);
  expect(later?.trend).toBe("steady");
});

test("a cause that was gone begins anew", () => {
  const trends = new FailureCauseTrends();
  judge(trends, 0, causeOf("failing", [300]));
  judge(trends, 1);

  expect(judge(trends, 2, causeOf("failing", [0, 5]))[0]?.trend).toBe("growing");
});

test("old failures are over, and come last", () => {
  const found = judge(
    new FailureCauseTrends(),
    0,
    causeOf("failed", [0], -31),
    causeOf("failed", [1]),
  );

  expect(found.map(({ trend }) => trend)).toEqual(["steady", "over"]);
});
