/** Finds a new side whose failing calls hold up others, so that it gets too few for any rate. */
import { formatDuration } from "#base/duration";
import type { Finding, Sample } from "./samples.ts";
import { type Cohort, type Tally, totalOf } from "./tally.ts";

/** The new side is worse with this many times the stuck calls of the old one, for its share. */
const STUCK_FACTOR = 2;
/** A side stands still if it has completed none of as many calls as its share would have. */
const MISSED_CALLS_MIN = 30;
/** For a side that stands still: the chance that as many calls in a row fail on the old one. */
const STANDSTILL_CHANCE = 0.001;
/** A call that holds up all others may fail for this long: seven attempts by the default policy. */
export const BLOCKED_MS = 30_000;
/** The run before it may have ended on a node whose clock is ahead by this much. */
const SKEW_MS = 2_000;

export function stuckOf(tally: Tally, percent: number) {
  // A call may recover in a later minute than it has failed in.
  const countOf = (isNew: boolean) => Math.max(0, totalOf(tally, isNew, "stuck"));
  const [own, old] = [countOf(true), countOf(false)];
  const isWorse = own * (100 - percent) > STUCK_FACTOR * old * percent;
  return { own, old, isWorse, text: `${own} on the new deployment, and ${old} on the old one` };
}

/**
 * A call that fails or hangs blocks its key. So a broken deployment of objects gets one call per
 * key, too few for any rate, and shows in the calls that it no longer completes.
 */
export function findStandstill({ figures, tally, recent }: Sample): readonly Finding[] {
  const { percent, handler, old } = figures;
  const stuck = stuckOf(tally, percent);
  const oldCount = totalOf(recent, false, "succeeded");
  const standsStill =
    totalOf(recent, true, "succeeded") === 0 &&
    oldCount * percent >= MISSED_CALLS_MIN * (100 - percent);
  const isRare = ((old.failed + 1) / old.calls) ** stuck.own < STANDSTILL_CHANCE;
  if (!(standsStill && isRare && stuck.isWorse && stuck.own > stuck.old)) return [];
  const text =
    `${handler === null ? "Calls" : `Calls of ${handler}`} fail or hang: ${stuck.text}. ` +
    `No recent call has succeeded on the new one, and ${oldCount} have on the old one`;
  return [{ text, figures, chance: 0 }];
}

/**
 * The run of a singleton holds up the calls of both sides, and so does a call of an object that has
 * only one key. Nothing is left to compare, so a call on the new side decides alone if it or its
 * callee keeps failing, and no call beside it has got anywhere since. That may be bad luck, but a
 * needless rollback costs less than a handler that answers nobody.
 *
 * @param samples those of all steps, since the call may have begun at an earlier share
 */
export function findBlocker(samples: readonly Sample[], nowMs: number): Finding | undefined {
  const own = samples.filter(({ figures }) => figures.handler !== null && !figures.is_recent);
  const all = own.flatMap(({ cohorts }) => cohorts);
  for (const { figures, cohorts } of own) {
    for (const { handler, progress } of cohorts) {
      const { blocks, blockedSinceMs: sinceMs } = progress ?? {};
      if (blocks === undefined || sinceMs === undefined || nowMs < sinceMs + BLOCKED_MS) continue;
      const queue = queueOf({ handler, progress });
      const peers = all.filter((each) => queueOf(each) === queue);
      if (peers.some((each) => (each.progress?.movedAtMs ?? 0) > sinceMs + SKEW_MS)) continue;
      // Old code that is stuck as well is no better. If it has keys, the sides can be compared.
      const count = blocks === "key" ? "calls" : "stuck";
      if (peers.reduce((sum, { whole }) => sum + totalOf(whole, false, count), 0) > 0) continue;
      const duration = formatDuration(Math.floor((nowMs - sinceMs) / 1_000) * 1_000);
      const text =
        `A call of ${handler} or its callee has been failing on the new deployment for ` +
        `${duration}, and holds up all other calls of its ${blocks}`;
      return { text, figures, chance: 0 };
    }
  }
  return undefined;
}

/** Names the calls that wait for each other: the exclusive handlers of an object share its keys. */
function queueOf({ handler, progress }: { handler: string; progress?: Cohort["progress"] }) {
  return progress?.blocks === "key" ? handler.slice(0, handler.lastIndexOf("/")) : handler;
}

/** Whether most recent calls fail on the old side, so that the new code is not to blame. */
export function hasOutage(samples: readonly Sample[]): boolean {
  const recent = samples.filter(({ figures }) => figures.handler === null && figures.is_recent);
  const sum = (count: "calls" | "failed") =>
    recent.reduce((total, { figures }) => total + figures.old[count], 0);
  return 2 * sum("failed") > sum("calls");
}
