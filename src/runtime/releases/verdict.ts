/** Whether a running release goes on, waits or is rolled back. */
import { formatDuration } from "#base/duration";
import type { ReleaseFigures } from "#core/api-types/releases";
import { lastChangeOf, type Release } from "#runtime/schema/release";
import type { Decision } from "#runtime/schema/release-changes";
import { chanceOf } from "./chance.ts";
import { type Cohort, type Count, figuresOf, sumOf, type Tally, totalOf } from "./tally.ts";

/** To be worse, a rate has to be this many times the old one, and this much above it. */
const RATE_FACTOR = 2;
const RATE_MARGIN = 0.01;
const BAD_CALLS_MIN = 10;
const SLOWER_MS_MIN = 20;
const TIMED_CALLS_MIN = 30;
/** As many calls that all fail are enough, even if they are those of a few keys. */
const ALL_FAILED_MIN = 30;
/**
 * The chance below which a difference is clear, for all handlers together. It is small since Stet
 * looks every few seconds, and the recent calls are other ones every two minutes.
 */
const CLEAR_CHANCE = { whole: 1e-6, recent: 1e-8 };
/** The chance below which a difference is no reason to roll back, but one to wait. */
const DOUBTFUL_CHANCE = 0.01;
/** For a side that stands still: the chance that as many calls in a row fail on the old one. */
const STANDSTILL_CHANCE = 0.001;

export interface Verdict {
  /** At the present share: all handlers together, then each one. */
  readonly figures: readonly ReleaseFigures[];
  /** One of these two is there. */
  readonly decision?: Decision;
  readonly waitsFor?: string;
}

interface Sample {
  readonly step: number;
  readonly figures: ReleaseFigures;
  readonly tally: Tally;
  /** The last one to two minutes of the same calls. */
  readonly recent: Tally;
}

/** A way in which the new side is worse. */
interface Finding {
  readonly text: string;
  readonly figures: ReleaseFigures;
  readonly chance: number;
}

/** @param cohorts those of all nodes */
export function judge(release: Release, cohorts: readonly Cohort[], nowMs: number): Verdict {
  const samples = samplesOf(release, cohorts);
  const present = samples.filter(
    ({ step, figures }) => step === release.history.length - 1 && !figures.is_recent,
  );
  const figures = present.map((each) => each.figures);
  const findings = samples
    .flatMap((sample) => findWorse(sample, release.policy.slowdownMax))
    .toSorted((left, right) => left.chance - right.chance);
  const isBelow = (limit: number, { chance }: Finding) => chance < limit / present.length;
  const clearOnes = findings.filter((each) =>
    isBelow(CLEAR_CHANCE[each.figures.is_recent ? "recent" : "whole"], each),
  );
  // A handler tells the operator more than all of them together.
  const clear =
    clearOnes.find((each) => each.figures.handler !== null) ??
    clearOnes[0] ??
    present.flatMap(findStandstill).at(-1);
  if (clear !== undefined && release.policy.rollsBack) {
    const grounds = { reason: clear.text, figures: clear.figures };
    return { figures, decision: { to: "rolled-back", by: "stet", ...grounds } };
  }
  if (clear !== undefined)
    return { figures, waitsFor: `An operator, since automatic rollback is off. ${clear.text}` };
  const doubt = findings.find((each) => isBelow(DOUBTFUL_CHANCE, each));
  if (doubt !== undefined)
    return { figures, waitsFor: `More calls, to tell whether this is chance: ${doubt.text}` };
  return { figures, ...goOn(release, present[0] as Sample, nowMs) };
}

function goOn(
  release: Release,
  { figures, recent }: Sample,
  nowMs: number,
): Omit<Verdict, "figures"> {
  const { steps, stepMs, callsMin } = release.policy;
  const { percent, atMs } = lastChangeOf(release);
  if (steps.length === 0) {
    const isCompared = percent > 0 && percent < 100;
    const note = isCompared
      ? ""
      : `. At ${percent}%, only one side gets calls: nothing is compared`;
    return { waitsFor: `An operator, to change the share, promote or roll back${note}` };
  }
  const { succeeded } = figures.new;
  if (succeeded < callsMin)
    return { waitsFor: `${callsMin} successful calls of the new deployment; it has ${succeeded}` };
  const leftSeconds = Math.ceil((atMs + stepMs - nowMs) / 1_000);
  if (leftSeconds > 0)
    return { waitsFor: `The end of the step, in ${formatDuration(leftSeconds * 1_000)}` };
  const stuck = stuckOf(recent, percent);
  if (stuck.isWorse) return { waitsFor: `Calls that fail or hang to recover: ${stuck.text}` };
  const reason = `${succeeded} calls at ${percent}% succeeded, and the new code was not worse`;
  const to = steps.find((each) => each > percent) ?? "promoted";
  return { decision: { to, by: "stet", reason, figures } };
}

/** Calls that began at different shares are never mixed: the sides would differ in their times. */
function samplesOf({ history }: Release, cohorts: readonly Cohort[]): readonly Sample[] {
  const steps = new Set([history.length - 1, ...cohorts.map(({ step }) => step)]);
  return [...steps].flatMap((step) => {
    // A node may know a later change than this one does.
    const percent = history[step]?.percent;
    if (percent === undefined) return [];
    const all = cohorts.filter((each) => each.step === step);
    const byHandler = [...Map.groupBy(all, ({ handler }) => handler)].toSorted(([left], [right]) =>
      left < right ? -1 : 1,
    );
    return [[null, all] as const, ...byHandler].flatMap(([handler, members]) => {
      const recent = sumOf(members.map((each) => each.recent));
      return [sumOf(members.map((each) => each.whole)), recent].map((tally) => {
        const sides = { new: figuresOf(tally, true), old: figuresOf(tally, false) };
        return {
          step,
          tally,
          recent,
          figures: { handler, percent, is_recent: tally === recent, ...sides },
        };
      });
    });
  });
}

const RATES = [
  ["failed", "had a failed attempt"],
  ["terminal", "ended with an error"],
] as const;

/** Differences that are large enough to matter, whether or not they are chance. */
function findWorse({ figures, tally }: Sample, slowdownMax: number): readonly Finding[] {
  const { new: own, old, percent, handler } = figures;
  if (own.calls === 0 || old.calls === 0) return [];
  const calls = handler === null ? "calls" : `calls of ${handler}`;
  const found = (amount: Count, base: Count, text: string, isCertain = false): Finding => ({
    text: figures.is_recent ? `${text}, in the last two minutes` : text,
    figures,
    chance: isCertain ? 0 : chanceOf(tally, amount, base, percent / 100),
  });
  const findings = RATES.flatMap(([count, what]) => {
    const [rate, oldRate] = [own[count] / own.calls, old[count] / old.calls];
    const isWorse = rate >= RATE_FACTOR * oldRate && rate >= oldRate + RATE_MARGIN;
    const isHopeless =
      own.succeeded === 0 && own[count] >= ALL_FAILED_MIN && old.succeeded >= 0.9 * old.calls;
    if (own[count] < BAD_CALLS_MIN || !(isWorse || isMostlyBad(rate, oldRate))) return [];
    const text =
      `${own[count]} of ${own.calls} ${calls} ${what} on the new deployment, ` +
      `and ${old[count]} of ${old.calls} on the old one`;
    return found(count, "calls", text, isHopeless && !figures.is_recent);
  });
  const [ms, oldMs] = [own.typical_ms ?? 0, old.typical_ms ?? Number.POSITIVE_INFINITY];
  const isSlower = ms >= slowdownMax * oldMs && ms >= oldMs + SLOWER_MS_MIN;
  if (!isSlower || totalOf(tally, true, "timed") < TIMED_CALLS_MIN) return findings;
  const times = `${ms} ms on the new deployment, and ${oldMs} ms on the old one`;
  return [...findings, found("logMs", "timed", `Typical ${calls} took ${times}`)];
}

function stuckOf(tally: Tally, percent: number) {
  // A call may recover in a later minute than it has failed in.
  const countOf = (isNew: boolean) => Math.max(0, totalOf(tally, isNew, "stuck"));
  const [own, old] = [countOf(true), countOf(false)];
  const isWorse = own * (100 - percent) > RATE_FACTOR * old * percent;
  return { own, old, isWorse, text: `${own} on the new deployment, and ${old} on the old one` };
}

/**
 * A call that fails or hangs blocks its key. So a broken deployment of objects gets one call per
 * key, too few for any rate, and shows in the calls that it no longer completes.
 */
function findStandstill({ figures, tally, recent }: Sample): readonly Finding[] {
  const { percent, handler, old } = figures;
  const stuck = stuckOf(tally, percent);
  const oldCount = totalOf(recent, false, "succeeded");
  const standsStill =
    totalOf(recent, true, "succeeded") === 0 &&
    oldCount * percent >= ALL_FAILED_MIN * (100 - percent);
  const isRare = ((old.failed + 1) / old.calls) ** stuck.own < STANDSTILL_CHANCE;
  if (!(standsStill && isRare && stuck.isWorse && stuck.own > stuck.old)) return [];
  const text =
    `${handler === null ? "Calls" : `Calls of ${handler}`} fail or hang: ${stuck.text}. ` +
    `No recent call has succeeded on the new one, and ${oldCount} have on the old one`;
  return [{ text, figures, chance: 0 }];
}

/** Where the old side fails half of its calls, no rate is twice as high: what is left counts. */
function isMostlyBad(rate: number, oldRate: number): boolean {
  return oldRate < 1 - RATE_MARGIN && RATE_FACTOR * (1 - rate) <= 1 - oldRate;
}
