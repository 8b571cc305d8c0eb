/** Finds the failures for which no provider has billed, and which limits they concern. */
import { type BackOffError, CONCERNS, type LimitGrant } from "#core/model/index";
import { findRetryAfterInMessage } from "../retries/retry-after.ts";

/** A `Retry-After` in a handler's error message delays its call for at most this long. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/** After this many back-off errors in a row, further ones count against the retry policy. */
const REJECTIONS_MAX = 20;
/**
 * A retry delay that an SDK requests counts only if it is at least this long, since SDKs request
 * 50 ms by default once a step has any retry option.
 */
const REQUESTED_MS_MIN = 1_000;
/** A repeated back-off error without a delay gets one that doubles between these. */
const REPEAT_MS = { min: 1_000, max: 60_000 };
/**
 * With this, a handler says that a failure concerns only one permit, its own limits, or none. Each
 * form has the call's id, so that a user's text in a message cannot say it.
 */
const UNBILLED = /\bstet\.unbilled=((inv_\w{1,64})\.(?:(handler|none)\b|\d{1,10}))/g;

export interface JudgedFailure {
  readonly message: string;
  /** The retry delay that the SDK has requested. */
  readonly retryDelayMs?: number | undefined;
  /** Set if no step can have started. After a `mismatch`, the handler has done nothing new. */
  readonly idle?: "mismatch" | "before-steps" | undefined;
}

export interface Verdict {
  /** What the limits have to hear. Without it, they keep the units as spent. */
  readonly rejection?: BackOffError | undefined;
  /** Set for a back-off error: the call waits for at least this long. */
  readonly delayMs?: number | undefined;
  /** True for a back-off error that does not count against the retry policy. */
  readonly isFree?: boolean | undefined;
  /** True if the failure adds to the call's back-off errors in a row. */
  readonly isCounted?: boolean | undefined;
}

interface Circumstances {
  readonly grant: LimitGrant | undefined;
  readonly call: { readonly invocationId: string; readonly rejectionCount: number };
  readonly nowMs: number;
}

/** Says what the limits have to hear of a failure. */
export function judgeFailure(
  failed: JudgedFailure,
  { grant, call, nowMs }: Circumstances,
): Verdict {
  const { message, retryDelayMs = 0, idle } = failed;
  const [[, permit, id, other] = [], ...later] = message.matchAll(UNBILLED);
  const named = other === undefined ? permit : id === call.invocationId ? other : undefined;
  const isolates = grant?.isolatesFailures === true;
  const spared = later.flatMap(([, name, , other]) => (other === undefined && name) || []);
  const unbilled = {
    word: "",
    concerns: isolates ? named : undefined,
    spared: isolates && spared.length > 0 ? spared : undefined,
  };
  if (idle === "mismatch") return { rejection: { word: "" } };
  const word = grant?.backOffOn.find((each) => hasWord(message.replaceAll(UNBILLED, ""), each));
  if (word === undefined) {
    // A provider's delay counts without a rule too, since a cancellation then ends it.
    const isCounted = retryDelayMs >= REQUESTED_MS_MIN;
    if (named !== undefined) return { rejection: unbilled, isCounted };
    return idle && isolates ? { rejection: { word: "", concerns: CONCERNS.steps } } : {};
  }
  const statedMs = findRetryAfterInMessage(message, nowMs) ?? 0;
  const askedMs = Math.max(statedMs, retryDelayMs < REQUESTED_MS_MIN ? 0 : retryDelayMs);
  const delayMs = Math.min(Math.ceil(askedMs), RETRY_AFTER_MS_MAX);
  const earlier = call.rejectionCount;
  // Only a call's first refusal speaks for others. That closes the level, at which the call waits.
  if (earlier === 0 && named !== CONCERNS.none) {
    return {
      rejection: { ...unbilled, word, delayMs: delayMs || undefined },
      delayMs,
      isFree: true,
      isCounted: true,
    };
  }
  const isFree = earlier < REJECTIONS_MAX;
  const grownMs = Math.min(REPEAT_MS.min * 2 ** earlier, REPEAT_MS.max);
  const rejection = isFree || named !== undefined ? unbilled : undefined;
  return { rejection, delayMs: delayMs || (isFree ? grownMs : 0), isFree, isCounted: true };
}

/** Matches whole words only: `429` matches neither `14290` nor the id `a429b`. */
function hasWord(text: string, word: string): boolean {
  const isLetter = (at: number): boolean => /[\p{L}\p{N}]/u.test(text[at] ?? "");
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    if (!isLetter(at - 1) && !isLetter(at + word.length)) return true;
  }
  return false;
}
