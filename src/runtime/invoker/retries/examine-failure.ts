/** Describes a failed attempt by what its stream has shown. */

import { CUT_OFF_AFTER } from "#core/errors/attempt-codes";
import type { AttemptFailure } from "#core/model/index";
import type { AttemptOutcome } from "../attempt/attempt.ts";
import { ENDED_EARLY } from "../attempt/failure-cause.ts";
import type { AttemptStream } from "../execution/attempt-stream.ts";
import type { JudgedFailure } from "../limits/unbilled-failures.ts";

const TOO_LARGE = "RT0003";
const HANDLER_ERROR = "RT0007";
export const UNREACHABLE = "RT0010";
const JOURNAL_MISMATCH = "RT0016";
/** A handler that fails later than this may have given up on a step that ran. */
const REPLAY_MS_MAX = 2_000;
/** The shortest common timeout is Bun's, which fires after 8 to 12 s. */
const HOST_TIMEOUT_MS_MIN = 7_000;

export interface FailedAttempt {
  /**
   * - `node`: a read of this node's store has failed.
   * - `start`: no request could be made, as when no deployment has the handler.
   * - `test`: the test server has cut the connection.
   * - `connect`: no connection could be opened.
   * - `path`: the connection or a proxy has failed.
   * - `handler`: anything else, such as an error of the handler, or a timeout.
   */
  readonly origin: "node" | "start" | "test" | "connect" | "path" | "handler";
  readonly cause: AttemptFailure;
  /** The message without Stet's explanation, whose numbers could pass for a status. */
  readonly plainMessage?: string;
  /** True if the handler cannot have run, so no limit charges for the attempt. */
  readonly neverStarted: boolean;
  /** The retry delay that the handler or a proxy requested. */
  readonly retryDelayMs?: number | undefined;
  readonly idle?: JudgedFailure["idle"];
  /** Set if the attempt has ended as it does when its worker crashes. */
  readonly cut?: "after-response" | "before-response" | "at-proxy" | undefined;
  /** True if a timeout of a proxy or host may have ended it. That changes only what Stet says. */
  readonly isCutOff?: boolean;
  readonly durationMs?: number;
  readonly hasProgress?: boolean;
  /** True if a step ran, and the SDK has not said how it ended. */
  readonly hasLostStep?: boolean;
  /** True if the handler may have started a step whose announcement has not arrived. */
  readonly mayLackSteps?: boolean;
  readonly hasMissedPing?: boolean;
  /** True if a retry would repeat the work, and fail in the same way. */
  readonly isLast?: boolean;
}

type FailedOutcome = Extract<AttemptOutcome, { readonly kind: "failed" }>;

export function examineFailure(
  stream: AttemptStream,
  { cause, retryDelayMs }: FailedOutcome,
  durationMs: number,
): FailedAttempt {
  const { neverStarted, hasProgress, errorCode } = stream;
  const idle = hasProgress ? undefined : findIdleness(cause, durationMs);
  const isSilent = cause.documentedCode !== HANDLER_ERROR && idle === undefined;
  const hasRun = stream.hasHead && !neverStarted && stream.gatewayStatus === undefined;
  // In an outage, a proxy or host fails each request itself. That must not spend a budget.
  const isTurnedAway =
    !stream.hasSdkHead && (durationMs < HOST_TIMEOUT_MS_MIN || stream.gatewayStatus === 503);
  const isCutOff = durationMs >= HOST_TIMEOUT_MS_MIN && endsAsByTimeout(stream, cause);
  return {
    origin: originOf(stream, cause),
    cause: isCutOff ? explainCutOff(cause, durationMs) : cause,
    plainMessage: cause.failure.message,
    isCutOff,
    neverStarted,
    retryDelayMs,
    idle,
    cut: neverStarted ? undefined : cutOf(stream),
    durationMs,
    hasProgress,
    hasLostStep: isSilent && hasRun && stream.isInStep,
    mayLackSteps: (isSilent || cause === ENDED_EARLY) && !neverStarted && !isTurnedAway,
    hasMissedPing: errorCode === "KEEP_ALIVE_TIMEOUT",
    // The calls of plain SDKs are retried, as with Restate.
    isLast: cause.documentedCode === TOO_LARGE && stream.usesLibrary,
  };
}

export function asInterruption(failed: FailedAttempt): FailedAttempt {
  return { ...failed, origin: "test", idle: undefined, hasLostStep: false };
}

function originOf(stream: AttemptStream, cause: AttemptFailure): FailedAttempt["origin"] {
  const { errorCode, neverStarted, gatewayStatus } = stream;
  if (neverStarted && (errorCode === "CONNECT_FAILED" || errorCode === "CONNECT_TIMEOUT"))
    return "connect";
  if (stream.hasFailedRead) return "node";
  const isBroken = cause.documentedCode === UNREACHABLE || errorCode === "QUEUE_FULL";
  return isBroken || gatewayStatus !== undefined ? "path" : "handler";
}

function cutOf({ errorCode, gatewayStatus, hasHead }: AttemptStream): FailedAttempt["cut"] {
  if (gatewayStatus === 502) return "at-proxy";
  // Over HTTP/1.1, a request that crashes its worker immediately is resent, and then refused.
  const isCut = ["CONNECTION_LOST", "STREAM_RESET", "CONNECT_FAILED"].includes(errorCode ?? "");
  if (!isCut) return undefined;
  return hasHead ? "after-response" : "before-response";
}

/** A timeout shows as a proxy's status, a closed connection, or a response that just ends. */
function endsAsByTimeout(stream: AttemptStream, cause: AttemptFailure): boolean {
  if (stream.neverStarted || stream.isAwaiting) return false;
  return stream.hasTimeoutStatus || cause === ENDED_EARLY || cutOf(stream) !== undefined;
}

function explainCutOff(cause: AttemptFailure, durationMs: number): AttemptFailure {
  const message = `${cause.failure.message}. ${CUT_OFF_AFTER} ${Math.round(durationMs / 1_000)} s`;
  return { ...cause, failure: { ...cause.failure, message } };
}

/** An SDK runs no step before the end of its replay, and names a step that has failed. */
function findIdleness(cause: AttemptFailure, durationMs: number): FailedAttempt["idle"] {
  if (cause.documentedCode === JOURNAL_MISMATCH) return "mismatch";
  if (cause === ENDED_EARLY) return undefined;
  const isOutsideSteps =
    cause.documentedCode === HANDLER_ERROR && cause.relatedCommandType !== "Run";
  return isOutsideSteps && durationMs < REPLAY_MS_MAX ? "before-steps" : undefined;
}
