/** Whether a running release goes on, waits or is rolled back. */
import { formatDuration } from "#base/duration";
import type { ReleaseFigures, SideFigures } from "#core/api-types/releases";
import { lastChangeOf, type Release } from "#runtime/schema/release";
import type { Decision } from "#runtime/schema/release-changes";
import { WAITS_AFTER_RESTORE } from "./after-restore.ts";
import { chanceOf } from "./chance.ts";
import { type Finding, type Sample, samplesOf } from "./samples.ts";
import { findBlocker, findStandstill, hasOutage, stuckOf } from "./standstill.ts";
import { type Cohort, type Count, totalOf } from "./tally.ts";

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
/** As many calls are worth a warning if all fail; one more may still be under way. */
const WARNING_CALLS_MIN = 5;
const GO_ON = "To go on without them, set the next step or promote";

export interface Verdict {
  /** At the present share: all handlers together, then each one. */
  readonly figures: readonly ReleaseFigures[];
  /** One of these two is there. */
  readonly decision?: Decision;
  readonly waitsFor?: string;
  /** How the new side does badly although it is not rolled back. */
  readonly problem?: string | undefined;
}

/**
 * @param cohorts those of all nodes
 * @param isInherited a restore has brought the release: it can be rolled back, but takes no step
 */
export function judge(
  release: Release,
  cohorts: readonly Cohort[],
  nowMs: number,
  isInherited = false,
): Verdict {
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
  const blocker = findBlocker(samples, nowMs);
  const isCompared = lastChangeOf(release).percent < 100 && !hasOutage(samples);
  // A handler tells the operator more than all of them together.
  const clear =
    clearOnes.find((each) => each.figures.handler !== null) ??
    clearOnes[0] ??
    present.flatMap(findStandstill).at(-1) ??
    (isCompared ? blocker : undefined);
  if (clear !== undefined && release.policy.rollsBack) {
    const grounds = { reason: clear.text, figures: clear.figures };
    return { figures, decision: { to: "rolled-back", by: "stet", ...grounds } };
  }
  if (clear !== undefined) {
    const waitsFor = `An operator, since automatic rollback is off. ${clear.text}`;
    return { figures, waitsFor, problem: clear.text };
  }
  const doubt = findings.find((each) => isBelow(DOUBTFUL_CHANCE, each));
  const problem = doubt?.text ?? blocker?.text ?? present.flatMap(findAllFailed).at(-1);
  if (isInherited) return { figures, problem, waitsFor: WAITS_AFTER_RESTORE };
  if (doubt === undefined) return { figures, problem, ...goOn(release, present, nowMs) };
  return { figures, problem, waitsFor: `More calls, to tell whether this is chance: ${problem}` };
}

/** @param present the samples of the present share, first that of all handlers */
function goOn(
  release: Release,
  present: readonly Sample[],
  nowMs: number,
): Omit<Verdict, "figures"> {
  const { figures, recent, cohorts } = present[0] as Sample;
  const { steps, stepMs, callsMin } = release.policy;
  const { percent, atMs } = lastChangeOf(release);
  if (steps.length === 0) {
    const isCompared = percent > 0 && percent < 100;
    const note = isCompared
      ? ""
      : `. At ${percent}%, only one side gets calls: nothing is compared`;
    return { waitsFor: `An operator, to change the share, promote or roll back${note}` };
  }
  if (cohorts.some(({ progress }) => progress === undefined))
    return { waitsFor: "The upgrade of all nodes: some do not count how calls end" };
  const { succeeded, calls } = figures.new;
  if (succeeded < callsMin) {
    const open = calls - endedOf(figures.new);
    const note = open > 0 ? `, and ${open} have not ended. ${GO_ON}` : "";
    const wanted = `${callsMin} successful calls of the new deployment`;
    return { waitsFor: `${wanted}; it has ${succeeded}${note}` };
  }
  const leftSeconds = Math.ceil((atMs + stepMs - nowMs) / 1_000);
  if (leftSeconds > 0)
    return { waitsFor: `The end of the step, in ${formatDuration(leftSeconds * 1_000)}` };
  const stuck = stuckOf(recent, percent);
  if (stuck.isWorse) return { waitsFor: `Calls that fail or hang to recover: ${stuck.text}` };
  const [unended] = present.slice(1).flatMap((each) => findUnended(each, callsMin));
  if (unended !== undefined) return { waitsFor: `${unended}. ${GO_ON}` };
  const reason = `${succeeded} calls at ${percent}% succeeded, and the new code was not worse`;
  const to = steps.find((each) => each > percent) ?? "promoted";
  return { decision: { to, by: "stet", reason, figures } };
}

/**
 * Quick calls must not pass a step for those that take long, and may fail only at their end. So
 * `callsMin` or half of a handler's calls have to end, and also of those of them that suspend.
 */
function findUnended({ figures, cohorts }: Sample, callsMin: number): readonly string[] {
  const total = (count: "suspended" | "endedLater") =>
    cohorts.reduce((sum, { progress }) => sum + (progress?.[count] ?? 0), 0);
  const counts = [
    ["calls", figures.new.calls, endedOf(figures.new)],
    ["suspended calls", total("suspended"), total("endedLater")],
  ] as const;
  return counts.flatMap(([what, begun, ended]) => {
    const needed = Math.min(callsMin, Math.ceil(begun / 2));
    if (ended >= needed) return [];
    const calls = `${what} of ${figures.handler} on the new deployment`;
    return `The end of ${needed} of the ${begun} ${calls}; ${ended} have ended`;
  });
}

function endedOf({ succeeded, terminal }: SideFigures): number {
  return succeeded + terminal;
}

/** Too few calls or keys for a rollback are still enough for a warning. */
function findAllFailed({ figures: { new: own, old, handler } }: Sample): readonly string[] {
  const badOf = ({ failed, terminal }: SideFigures) => Math.max(failed, terminal);
  const isAllBad = badOf(own) >= Math.max(WARNING_CALLS_MIN, own.calls - 1);
  if (!isAllBad || RATE_FACTOR * badOf(old) > old.calls) return [];
  const calls = handler === null ? "calls" : `calls of ${handler}`;
  return [
    `${badOf(own)} of ${own.calls} ${calls} failed on the new deployment, ` +
      `and ${badOf(old)} of ${old.calls} on the old one`,
  ];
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
  // Calls that are still under way must not dilute the failures of those that have come far.
  const margin = RATE_MARGIN * Math.min(1, (endedOf(own) + own.failed) / own.calls);
  const isOldGood = old.succeeded > 0 && old.succeeded >= 9 * (old.failed + old.terminal);
  const findings = RATES.flatMap(([count, what]) => {
    const [rate, oldRate] = [own[count] / own.calls, old[count] / old.calls];
    const isWorse = rate >= RATE_FACTOR * oldRate && rate >= oldRate + margin;
    const isHopeless = own.succeeded === 0 && own[count] >= ALL_FAILED_MIN && isOldGood;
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

/** Where the old side fails half of its calls, no rate is twice as high: what is left counts. */
function isMostlyBad(rate: number, oldRate: number): boolean {
  return oldRate < 1 - RATE_MARGIN && RATE_FACTOR * (1 - rate) <= 1 - oldRate;
}
