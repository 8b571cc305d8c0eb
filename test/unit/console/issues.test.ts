import { expect, test } from "vitest";
import { headlineOf, lastChangeBeforeIssue, listIssues } from "#console/model/issues";
import type { InvocationSummary, ProblemCause, StateCounts } from "#core/api-types/lists";
import type { FailingSchedule, RecentChange } from "#core/api-types/overview";

const NOW = "2026-01-01T12:00:00.000Z";
const ago = (seconds: number) => new Date(Date.parse(NOW) - seconds * 1_000).toISOString();
const SCHEDULE = { name: "report" } as FailingSchedule;
const known = { note: "the bank", by: null, at: NOW, until: NOW };

function cause(
  state: ProblemCause["state"],
  count: number,
  rest: Partial<ProblemCause> = {},
): ProblemCause {
  return {
    state,
    count,
    history: [count],
    trend: "steady",
    since: ago(600),
    ...rest,
  } as ProblemCause;
}

function said(
  counts: StateCounts,
  causes: ProblemCause[],
  schedules: FailingSchedule[] = [],
): string {
  const ended = {
    last_hour: { counts: [7, 5], failed: [0, 0] },
  } as unknown as InvocationSummary["ended"];
  const issues = listIssues({ causes, as_of: NOW }, schedules);
  const { strong, rest, lead } = headlineOf(
    { counts, ended, indexing: null, sentence: "" },
    issues,
  );
  return `${strong}${rest} | ${lead}`;
}

test.each<[StateCounts, ProblemCause[], string]>([
  [{}, [], "All is well. 12 runs succeeded in the last hour. | Nothing is in progress."],
  [
    { failing: 300, paused: 1, queued: 500, waiting: 38 },
    [cause("failing", 200), cause("failing", 100), cause("paused", 1), cause("queued", 500)],
    "300 runs keep failing for 2 reasons, and 1 run is paused. | " +
      "500 are queued for 1 key, 38 are waiting.",
  ],
  [
    { failing: 4 },
    [cause("failing", 4, { known }), cause("failed", 9, { trend: "over" })],
    "Nothing new is wrong. 12 runs succeeded in the last hour. | 1 cause is marked as known.",
  ],
  [
    { queued: 2 },
    [cause("queued", 2, { since: ago(1) })],
    "All is well. 12 runs succeeded in the last hour. | 2 are queued.",
  ],
  [{ queued: 5, waiting: 1 }, [cause("queued", 5)], "5 runs are queued for 1 key. | 1 is waiting."],
  [{}, [cause("failed", 90, { history: [1, 2] })], "3 runs failed in the last hour. | "],
  [
    {},
    [cause("failed", 2), cause("failed", 4, { trend: "over" })],
    "6 runs failed in the last hour. | ",
  ],
])("the headline of %j", (counts, causes, sentence) => {
  expect(said(counts, causes)).toBe(sentence);
});

test("a schedule that fails is in the headline, and is listed before failed runs", () => {
  const causes = [cause("failing", 1, { known }), cause("paused", 2), cause("failed", 3)];

  expect(said({}, [], [SCHEDULE])).toBe("1 schedule is failing. | ");
  expect(listIssues({ causes, as_of: NOW }, [SCHEDULE])).toEqual([
    causes[1],
    SCHEDULE,
    causes[2],
    causes[0],
  ]);
});

test("the change before a cause is one of its service, else a general one, and never later", () => {
  const change = (seconds: number, ...services: string[]) =>
    ({ at: ago(seconds), services }) as unknown as RecentChange;
  const [later, other, general, own, old] = [
    change(50, "Shop"),
    change(110, "Mail"),
    change(120),
    change(130, "Shop"),
    change(4_000, "Shop"),
  ] as const;
  const issue = { since: ago(100), service: "Shop" };

  expect(lastChangeBeforeIssue(issue, [later, other, general, own, old])).toBe(own);
  expect(lastChangeBeforeIssue(issue, [later, other, general, old])).toBe(general);
  expect(lastChangeBeforeIssue(issue, [later, other, old])).toBeUndefined();
});

test("all is not called well while the cluster has a problem", () => {
  const ended = { last_hour: { counts: [], failed: [] } } as unknown as InvocationSummary["ended"];

  const headline = headlineOf({ counts: {}, ended, indexing: null, sentence: "" }, [], false);

  expect(headline).toMatchObject({ strong: "No run needs attention.", state: "" });
});
