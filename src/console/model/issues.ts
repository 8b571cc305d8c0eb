/**
 * Builds the start page's headline and list of problems from failure causes and failing schedules.
 */

import { plural } from "#base/plural";
import type { InvocationSummary, ProblemCause } from "#core/api-types/lists";
import type { FailingSchedule, RecentChange } from "#core/api-types/overview";
import { counted, formatCount } from "./format.ts";

/** A problem listed on the start page. */
export type HealthIssue = ProblemCause | FailingSchedule;

/** A change counts as "just before" a problem if it happened at most this long before. */
const BEFORE_MS = 60 * 60_000;
/** Minimum age of an object's queue for its key to count as blocked rather than just busy. */
const QUEUED_MS_MIN = 10_000;

export function isProblemCause(issue: HealthIssue): issue is ProblemCause {
  return "state" in issue;
}

/**
 * Whether a problem is marked as known or has ended. It then stays in the list, but is no longer
 * highlighted.
 */
export function isIssueKnownOrOver(issue: HealthIssue): boolean {
  return issue.known !== undefined || (isProblemCause(issue) && issue.trend === "over");
}

/** Returns the problems, the most urgent first. Failing schedules rank above failed runs. */
export function listIssues(
  { causes, as_of }: Pick<InvocationSummary, "causes" | "as_of">,
  schedules: readonly FailingSchedule[],
): readonly HealthIssue[] {
  const lasting = causes.filter(
    ({ state, since }) =>
      state !== "queued" || Date.parse(as_of) - Date.parse(since) > QUEUED_MS_MIN,
  );
  const rankOf = (each: HealthIssue) =>
    isIssueKnownOrOver(each) ? 3 : isProblemCause(each) ? 2 * Number(each.state === "failed") : 1;
  return [...lasting, ...schedules].sort((left, right) => rankOf(left) - rankOf(right));
}

/** The headline of the start page, and the line below it. */
export interface Headline {
  readonly strong: string;
  readonly rest: string;
  /** The run state that determines the colour of the headline's emphasized part. */
  readonly state: string;
  readonly lead: string;
}

/**
 * Builds the start page's headline from the most urgent problems.
 *
 * @param isRestWell true if the schedules have loaded and the cluster itself has no problem
 */
export function headlineOf(
  {
    counts,
    ended,
    indexing,
    sentence,
  }: Pick<InvocationSummary, "counts" | "ended" | "indexing" | "sentence">,
  issues: readonly HealthIssue[],
  isRestWell = true,
): Headline {
  const loud = issues.filter((each) => !isIssueKnownOrOver(each));
  const of = (state: string) =>
    loud
      .filter(isProblemCause)
      .filter((cause) => (cause.stalled ? "stalled" : cause.state) === state);
  const total = (state: string) => sum(of(state).map(({ count }) => count));
  // If runs are still failing for any cause, the total also includes causes that have ended, so
  // that it matches the activity chart.
  const unknown = issues
    .filter(isProblemCause)
    .filter((each) => each.state === "failed" && !each.known);
  const failed = of("failed").length === 0 ? 0 : sum(unknown.flatMap(({ history }) => history));
  const keys = of("queued").length;
  const reasons = of("failing").length;
  const clauses = (
    [
      ["failing", total("stalled"), "call", "is stalled", "are stalled"],
      ["failing", total("failing"), "run", "keeps failing", "keep failing"],
      ["paused", total("paused"), "run", "is paused", "are paused"],
      ["failing", total("waiting"), "run", "has lost its deployment", "have lost their deployment"],
      [
        "failed",
        loud.length - loud.filter(isProblemCause).length,
        "schedule",
        "is failing",
        "are failing",
      ],
      ["failed", failed, "run", "failed in the last hour", "failed in the last hour"],
    ] as const
  )
    .filter(([, count]) => count > 0)
    .map(([state, count, noun, one, many]) => ({
      state,
      text: `${counted(count, noun)} ${plural(count, one, many)}`,
    }));
  const { queued = 0, waiting = 0, scheduled = 0, running = 0 } = counts;
  // If there is no worse problem, the headline reports the objects whose queues are blocked.
  const isQueueFirst = clauses.length === 0 && keys > 0;
  const others = [
    phrase(queued - (isQueueFirst ? total("queued") : 0), "is queued", "are queued") +
      (keys > 0 && !isQueueFirst && total("queued") === queued
        ? ` for ${counted(keys, "key")}`
        : ""),
    phrase(waiting - total("waiting"), "is waiting", "are waiting"),
    phrase(running, "is running", "are running"),
    phrase(scheduled, "starts later", "start later"),
  ].filter(Boolean);
  const known = issues.filter((each) => each.known !== undefined).length;
  const [first, second, ...more] = clauses;
  const lead = [
    ...more.map(({ text }) => `${text}.`),
    others.length > 0 ? `${others.join(", ")}.` : "",
    known > 0 ? `${counted(known, "cause is", "causes are")} marked as known.` : "",
  ]
    .filter(Boolean)
    .join(" ");
  if (first !== undefined) {
    const why = reasons > 1 && total("stalled") === 0 ? ` for ${reasons} reasons` : "";
    const rest = `${why}${second === undefined ? "" : `, and ${second.text}`}.`;
    return { strong: first.text, rest, state: first.state, lead };
  }
  if (indexing !== null) return { strong: "Still counting.", rest: "", state: "", lead: sentence };
  if (isQueueFirst) {
    const strong = `${counted(total("queued"), "run is", "runs are")} queued`;
    return { strong, rest: ` for ${counted(keys, "key")}.`, state: "", lead };
  }
  const { counts: all, failed: bad } = ended.last_hour;
  const good = sum(all) - sum(bad);
  const well = known > 0 ? "Nothing new is wrong." : "All is well.";
  return {
    strong: isRestWell ? well : "No run needs attention.",
    rest: good > 0 ? ` ${counted(good, "run")} succeeded in the last hour.` : "",
    state: isRestWell ? "succeeded" : "",
    lead: lead || "Nothing is in progress.",
  };
}

function phrase(count: number, one: string, many: string): string {
  return count > 0 ? `${formatCount(count)} ${plural(count, one, many)}` : "";
}

export function sum(counts: readonly number[]): number {
  return counts.reduce((all, count) => all + count, 0);
}

/**
 * Returns the change, such as a deployment, that may have caused a problem. It is the last one to
 * the affected service in the hour before the problem, or else the last one that names no service.
 */
export function lastChangeBeforeIssue(
  { since, service }: Pick<HealthIssue, "since" | "service">,
  changes: readonly RecentChange[],
): RecentChange | undefined {
  const before = changes.filter(({ at }) => {
    const gapMs = Date.parse(since) - Date.parse(at);
    return gapMs >= 0 && gapMs < BEFORE_MS;
  });
  return (
    before.find(({ services }) => services.includes(service)) ??
    before.find(({ services }) => services.length === 0)
  );
}

/** Describes a cause's trend, such as `growing: 60 more in the last 5 minutes`. */
export function describeTrend({ state, trend, history, count }: ProblemCause): string {
  const recent = history.slice(-6);
  if (trend === "over") return "over: none in the last half hour";
  const lately = "in the last 5 minutes";
  if (state === "failed") return `${trend}: ${formatCount(sum(recent.slice(1)))} failed ${lately}`;
  if (trend === "steady") return trend;
  if (trend === "growing")
    return `growing: ${formatCount(count - (recent[0] ?? 0))} more ${lately}`;
  return `recovering: down from ${formatCount(Math.max(...recent))} ${lately}`;
}
