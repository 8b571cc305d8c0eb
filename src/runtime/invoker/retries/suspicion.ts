/**
 * Retries the calls of a crashing worker apart, and ever more rarely. The functions are pure.
 *
 * A call that loses its worker twice in a row is a suspect, and waits for a random time whose range
 * grows with each loss. A culprit loses every attempt, so the gaps between its crashes grow until
 * the other calls fit into one.
 */
import type { AttemptFailure, Suspicion } from "#core/model/index";
import type { FailedAttempt } from "./examine-failure.ts";
import type { DeploymentState } from "./outages.ts";

/** The error code of an invocation that health names, since it may crash its worker. */
export const CRASHES_WORKER = "CRASHES_WORKER";

const SUSPECT_LOSSES = 2;
const NAMED_LOSSES = 5;
/** The first range is short, since two ordinary kills of a worker also make suspects. */
const RANGE_MS = { first: 8_000, second: 30_000, max: 3_600_000 } as const;

/** Format 7 has these fields, and 0.6.0 reads such values as no evidence. */
const UNUSED = {
  isMute: false,
  series: { trials: 0, crashes: 0, minMs: 0, maxMs: 0, spanMs: 1 },
  trialAtMs: 0,
  windowEndMs: 0,
} as const;

export interface Loss {
  readonly suspicion: Suspicion;
  /** The call waits for a random part of this, in addition to its policy's delay. */
  readonly rangeMs: number;
}

export function isSuspect(suspicion: Suspicion | undefined): suspicion is Suspicion {
  return suspicion !== undefined && suspicion.losses >= SUSPECT_LOSSES;
}

/** Returns undefined unless the attempt has lost a worker that had taken it. */
export function findLoss(
  before: Suspicion | undefined,
  { cut, durationMs = 0 }: FailedAttempt,
  deployment: DeploymentState,
  nowMs: number,
): Loss | undefined {
  if (cut === undefined) return undefined;
  // Without a response, an outage looks the same. So the deployment must have been up in between.
  const silentMs = cut === "at-proxy" ? deployment.sinceResponseMs : deployment.sinceContactMs;
  const wasUp = before === undefined || silentMs < nowMs - before.lostAtMs;
  if (cut !== "after-response" && (!wasUp || deployment.downForMs !== undefined)) return undefined;
  // An attempt that clearly outlives all earlier ones has got further, and may fit the next gap.
  const longestMs = isSuspect(before) ? before.lifetimeMs : 0;
  const isFurther = isSuspect(before) && durationMs > 1.25 * longestMs + 1_000;
  const losses = (before?.losses ?? 0) + (isFurther ? 0 : 1);
  const lifetimeMs = Math.round(Math.max(longestMs, durationMs));
  return {
    suspicion: { ...UNUSED, losses, lifetimeMs, lostAtMs: Math.floor(nowMs) },
    rangeMs: isFurther ? RANGE_MS.first : rangeMsOf(losses),
  };
}

function rangeMsOf(losses: number): number {
  if (losses < SUSPECT_LOSSES) return 0;
  if (losses === SUSPECT_LOSSES) return RANGE_MS.first;
  return Math.min(RANGE_MS.second * 2 ** (losses - SUSPECT_LOSSES - 1), RANGE_MS.max);
}

/** Adds the suspicion to the error of a lost attempt. The text names no other invocation. */
export function explainLoss(cause: AttemptFailure, { losses }: Suspicion): AttemptFailure {
  if (losses < SUSPECT_LOSSES) return cause;
  const isNamed = losses >= NAMED_LOSSES;
  const text = isNamed
    ? `This invocation may crash its worker: ${losses} attempts lost their connection without ` +
      "progress, so Stet retries it ever more rarely"
    : "The connection to its worker was lost repeatedly, as in crashes, so Stet retries the " +
      "affected calls at different times";
  return {
    ...cause,
    documentedCode: isNamed ? CRASHES_WORKER : cause.documentedCode,
    failure: { ...cause.failure, message: `${cause.failure.message}. ${text}` },
  };
}
