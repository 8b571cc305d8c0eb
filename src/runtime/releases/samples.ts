/**
 * A sample is a set of calls over which a gradual release compares its old and new deployment. It
 * covers one step of the release, one handler or all, and either the whole step or only the recent
 * minutes.
 */
import type { ReleaseStats } from "#core/api-types/releases";
import type { Release } from "#runtime/schema/release";
import {
  type ReleaseCohort,
  type ReleaseTally,
  releaseSideStatsOf,
  sumTallies,
  withUncountedStarts,
} from "./tally.ts";

export interface ReleaseSample {
  readonly step: number;
  readonly figures: ReleaseStats;
  readonly tally: ReleaseTally;
  /** The counts for the same handlers and release step, limited to the last one to two minutes. */
  readonly recent: ReleaseTally;
  readonly cohorts: readonly ReleaseCohort[];
}

/**
 * A measure by which the new deployment of a gradual release does worse than the old deployment.
 */
export interface ReleaseFinding {
  readonly text: string;
  readonly figures: ReleaseStats;
  readonly chance: number;
}

/**
 * Builds the samples of a release. Each step has samples for all handlers together and for each
 * handler, both over the whole step and over the recent minutes. Calls that began at different
 * shares are never mixed, since the two sides would then cover different periods.
 */
export function buildReleaseSamples(
  { history }: Release,
  cohorts: readonly ReleaseCohort[],
): readonly ReleaseSample[] {
  const steps = new Set([history.length - 1, ...cohorts.map(({ step }) => step)]);
  return [...steps].flatMap((step) => {
    // Skip a step that this node's registry lacks: the node that counted the calls may have seen a
    // later change of the release.
    const percent = history[step]?.percent;
    if (percent === undefined) return [];
    const all = cohorts.filter((each) => each.step === step);
    const byHandler = [...Map.groupBy(all, ({ handler }) => handler)].toSorted(([left], [right]) =>
      left < right ? -1 : 1,
    );
    return [[null, all] as const, ...byHandler].flatMap(([handler, members]) => {
      const sum = (part: "whole" | "recent") =>
        withUncountedStarts(sumTallies(members.map((each) => each[part])));
      const recent = sum("recent");
      return [sum("whole"), recent].map((tally) => {
        const sides = {
          new: releaseSideStatsOf(tally, true),
          old: releaseSideStatsOf(tally, false),
        };
        const figures = { handler, percent, is_recent: tally === recent, ...sides };
        return { step, tally, recent, cohorts: members, figures };
      });
    });
  });
}
