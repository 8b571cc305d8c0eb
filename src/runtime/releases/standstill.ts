/**
 * Detects that the failing calls of a release's new deployment block other calls, so that the
 * deployment gets too few calls to compare failure rates.
 */
import { formatDuration } from "#base/duration";
import type { ReleaseFinding, ReleaseSample } from "./samples.ts";
import { type ReleaseCohort, type ReleaseTally, sumTallyCounter } from "./tally.ts";

/**
 * The new deployment is worse if it has more than this many times the old deployment's stuck calls,
 * adjusted for their shares of the traffic.
 */
const STUCK_FACTOR = 2;
/**
 * A deployment is at a standstill if no recent call succeeded on it, although its share of the
 * traffic predicts at least this many successes.
 */
const MISSED_CALLS_MIN = 30;
/**
 * Significance level for a standstill (no call succeeds on the new deployment). It counts only if
 * as many consecutive failures on the old deployment would be less likely than this.
 */
const STANDSTILL_CHANCE = 0.001;
/**
 * A call that blocks all other calls counts against a release after it has been failing for this
 * long, which is seven attempts under the default retry policy.
 */
export const BLOCKING_FAILURE_MS = 30_000;
/** Allowance for clock skew: the previous call may have ended on a node whose clock is ahead. */
const SKEW_MS = 2_000;

export function compareStuckCalls(tally: ReleaseTally, percent: number) {
  // Nodes of version 0.6.0 subtract each recovery, so their count can be negative.
  const countOf = (isNew: boolean) => Math.max(0, sumTallyCounter(tally, isNew, "stuck"));
  const [own, old] = [countOf(true), countOf(false)];
  const isWorse = own * (100 - percent) > STUCK_FACTOR * old * percent;
  return { own, old, isWorse, text: `${own} on the new deployment, and ${old} on the old one` };
}

/**
 * Detects that a release's new deployment has stopped completing calls. A call that fails or hangs
 * blocks its key, so a broken deployment of virtual objects gets only one call per key, which is
 * too few to compare failure rates.
 */
export function findReleaseStandstill({
  figures,
  tally,
  recent,
}: ReleaseSample): readonly ReleaseFinding[] {
  const { percent, handler, old } = figures;
  const stuck = compareStuckCalls(tally, percent);
  const oldCount = sumTallyCounter(recent, false, "succeeded");
  const standsStill =
    sumTallyCounter(recent, true, "succeeded") === 0 &&
    oldCount * percent >= MISSED_CALLS_MIN * (100 - percent);
  const isRare = ((old.failed + 1) / old.calls) ** stuck.own < STANDSTILL_CHANCE;
  if (!(standsStill && isRare && stuck.isWorse && stuck.own > stuck.old)) return [];
  const text =
    `${handler === null ? "Calls" : `Calls of ${handler}`} fail or hang: ${stuck.text}. ` +
    `No recent call has succeeded on the new one, and ${oldCount} have on the old one`;
  return [{ text, figures, chance: 0 }];
}

/**
 * Finds a failing call on the new side that blocks the calls of both sides. This happens with a
 * singleton, and with an object that has only one key.
 *
 * Nothing is left to compare then, so a single call decides: it counts if it or its callee keeps
 * failing, and no call in the same queue has made progress since. The failure may be bad luck, but
 * a needless rollback costs less than a handler that serves no calls.
 *
 * @param samples the samples of all steps, since the call may have begun at an earlier share
 */
export function findBlockingCall(
  samples: readonly ReleaseSample[],
  nowMs: number,
): ReleaseFinding | undefined {
  const own = samples.filter(({ figures }) => figures.handler !== null && !figures.is_recent);
  const all = own.flatMap(({ cohorts }) => cohorts);
  for (const { figures, cohorts } of own) {
    for (const { handler, progress } of cohorts) {
      const { blocks, blockedSinceMs: sinceMs } = progress ?? {};
      if (blocks === undefined || sinceMs === undefined || nowMs < sinceMs + BLOCKING_FAILURE_MS)
        continue;
      const queue = queueOf({ handler, progress });
      const peers = all.filter((each) => queueOf(each) === queue);
      if (peers.some((each) => (each.progress?.movedAtMs ?? 0) > sinceMs + SKEW_MS)) continue;
      // Do not blame the new deployment if calls on the old one are stuck too. For a virtual
      // object, skip this check if the old deployment has any calls at all, since the usual
      // comparison then works.
      const count = blocks === "key" ? "calls" : "stuck";
      if (peers.reduce((sum, { whole }) => sum + sumTallyCounter(whole, false, count), 0) > 0)
        continue;
      const duration = formatDuration(Math.floor((nowMs - sinceMs) / 1_000) * 1_000);
      const text =
        `A call of ${handler} or its callee has been failing on the new deployment for ` +
        `${duration}, and holds up all other calls of its ${blocks}`;
      return { text, figures, chance: 0 };
    }
  }
  return undefined;
}

/**
 * Returns the name of the queue in which a handler's calls wait for each other. The exclusive
 * handlers of an object share its keys, and so have the same queue.
 */
function queueOf({ handler, progress }: { handler: string; progress?: ReleaseCohort["progress"] }) {
  return progress?.blocks === "key" ? handler.slice(0, handler.lastIndexOf("/")) : handler;
}

/**
 * Returns true if more than half of the old deployment's recent calls fail, so that the new code is
 * not to blame.
 */
export function hasOldDeploymentOutage(samples: readonly ReleaseSample[]): boolean {
  const recent = samples.filter(({ figures }) => figures.handler === null && figures.is_recent);
  const sum = (count: "calls" | "failed") =>
    recent.reduce((total, { figures }) => total + figures.old[count], 0);
  return 2 * sum("failed") > sum("calls");
}
