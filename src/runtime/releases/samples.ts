/** The sets of calls over which the two sides of a release are compared. */
import type { ReleaseFigures } from "#core/api-types/releases";
import type { Release } from "#runtime/schema/release";
import { type Cohort, figuresOf, sumOf, type Tally, withMissedCalls } from "./tally.ts";

export interface Sample {
  readonly step: number;
  readonly figures: ReleaseFigures;
  readonly tally: Tally;
  /** The counts of the same cohorts in the last one to two minutes. */
  readonly recent: Tally;
  readonly cohorts: readonly Cohort[];
}

/** One respect in which the new side is worse than the old side. */
export interface Finding {
  readonly text: string;
  readonly figures: ReleaseFigures;
  readonly chance: number;
}

/**
 * Builds the samples of a release. Each step has samples for all handlers together and for each
 * handler, both over the whole step and over the recent minutes. Calls that began at different
 * shares are never mixed, since the two sides would then cover different periods.
 */
export function samplesOf({ history }: Release, cohorts: readonly Cohort[]): readonly Sample[] {
  const steps = new Set([history.length - 1, ...cohorts.map(({ step }) => step)]);
  return [...steps].flatMap((step) => {
    // Another node may have seen a later change of the release than this node.
    const percent = history[step]?.percent;
    if (percent === undefined) return [];
    const all = cohorts.filter((each) => each.step === step);
    const byHandler = [...Map.groupBy(all, ({ handler }) => handler)].toSorted(([left], [right]) =>
      left < right ? -1 : 1,
    );
    return [[null, all] as const, ...byHandler].flatMap(([handler, members]) => {
      const sum = (part: "whole" | "recent") =>
        withMissedCalls(sumOf(members.map((each) => each[part])));
      const recent = sum("recent");
      return [sum("whole"), recent].map((tally) => {
        const sides = { new: figuresOf(tally, true), old: figuresOf(tally, false) };
        const figures = { handler, percent, is_recent: tally === recent, ...sides };
        return { step, tally, recent, cohorts: members, figures };
      });
    });
  });
}
