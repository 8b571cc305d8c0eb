/**
 * Flow control in the invoker: it requests a grant from an invocation's limits before each retry,
 * and reports starts and rejections to them.
 */
import type { Random } from "#base/random";
import type {
  AttemptEvent,
  AttemptFailureReport,
  BackOffError,
  LimitGrant,
} from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import { findRetryAfter } from "../retries/retry-after.ts";

/**
 * Poll interval. A start is reported this long after the deployment responds, when its step is
 * running.
 */
const POLL_INTERVAL_MS = 50;
/**
 * Polls after which a start counts without a response. Lambda and some proxies respond only when
 * the handler has finished.
 */
const SILENT_POLLS_MAX = 100;
/** An invocation that backs off at least this long frees its slots in its limits. */
export const FREES_SLOTS_MS = 2_000;
/** The longest time for which a delay in an error message can close a limit. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/**
 * Consecutive rejections beyond this are ordinary failures, since the error may concern only this
 * call.
 */
const REJECTIONS_MAX = 20;
/**
 * SDKs request 50 ms by default once a step has any retry option, such as `maxRetryAttempts`. So a
 * delay below this value says nothing about the provider, and the limit chooses the delay.
 */
const REQUESTED_MS_MIN = 1_000;

/**
 * The invoker's flow control state for one invocation: its pending request for a grant, the start
 * that it still has to report, and its rejections.
 */
export class InvocationLimits implements Deadline {
  readonly #active: ActiveInvocation;
  readonly #deadlines: Deadlines;
  #backOffOn: readonly string[] = [];
  #askNumber: number | undefined;
  /** Index of the last grant whose start is not reported yet. */
  #owedIndex: number | undefined;
  /** `#owedIndex` at the previous poll, if the deployment had responded by then. */
  #seenIndex: number | undefined;
  #silentPolls = 0;
  /** The rejections in the current series of failed attempts. */
  #rejections: { readonly sinceMs: number | undefined; count: number } | undefined;
  /** Time of the last grant, if a rate or budget counts it. */
  grantedAtMs: number | undefined;

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(active: ActiveInvocation, deadlines: Deadlines) {
    this.#active = active;
    this.#deadlines = deadlines;
  }

  /** True from the request for a retry until the limits grant it. */
  get isAsking(): boolean {
    return this.#askNumber !== undefined;
  }

  /** True if a rate or budget counts the invocation's attempts. */
  get isMetered(): boolean {
    return this.grantedAtMs !== undefined;
  }

  /**
   * Requests a grant for a retry. A random number distinguishes the response from one to an earlier
   * leader's request.
   */
  ask(random: Random): void {
    this.#askNumber = random.nextBelow(2 ** 30);
    this.#active.report([{ kind: "ask-limits", number: this.#askNumber }]);
  }

  /** Accepts a grant. Returns true if it is the response that the retry was waiting for. */
  take({ index, atMs, askNumber, owesReport, backOffOn }: LimitGrant): boolean {
    const isAnswer = this.isAsking && askNumber === this.#askNumber;
    if (this.isAsking && !isAnswer) return false;
    this.#askNumber = undefined;
    this.#backOffOn = backOffOn;
    this.grantedAtMs = owesReport ? atMs : undefined;
    // A permit that arrives between two attempts is charged again before the retry.
    const { phase } = this.#active;
    if (!owesReport || (!isAnswer && (phase === "recording" || phase === "backing-off")))
      return isAnswer;
    this.#owedIndex = index;
    if (this.heapIndex === NOT_SCHEDULED) this.#deadlines.schedule(this, POLL_INTERVAL_MS);
    return isAnswer;
  }

  /** Called by `Deadlines`. */
  fire(): void {
    const { stream } = this.#active;
    const upTo = this.#seenIndex;
    const hasBegun =
      stream !== undefined &&
      (stream.hasHead || stream.isReceived || ++this.#silentPolls >= SILENT_POLLS_MAX);
    if (upTo === this.#owedIndex) this.#owedIndex = undefined;
    this.#seenIndex = hasBegun ? this.#owedIndex : undefined;
    if (this.#owedIndex !== undefined) this.#deadlines.schedule(this, POLL_INTERVAL_MS);
    if (upTo !== undefined) this.#active.report([{ kind: "started", upTo }]);
  }

  /** Stops polling when an attempt ends. The attempt's last event reports its start. */
  endAttempt(): void {
    this.#deadlines.cancel(this);
    this.#owedIndex = undefined;
    this.#seenIndex = undefined;
    this.#silentPolls = 0;
  }

  /**
   * Returns a rejection, with its delay, if an error message says that a service that the handler
   * calls is overloaded.
   * @param requestedMs the retry delay that the SDK requested
   */
  findRejection(message: string, nowMs: number, requestedMs = 0): BackOffError | undefined {
    const word = this.#backOffOn.find((each) => hasWord(message, each));
    if (word === undefined) return undefined;
    const statedMs = findRetryAfter(message, nowMs) ?? 0;
    const delayMs = Math.max(statedMs, requestedMs < REQUESTED_MS_MIN ? 0 : requestedMs);
    return { word, delayMs: Math.min(Math.ceil(delayMs), RETRY_AFTER_MS_MAX) || undefined };
  }

  /**
   * Marks steps that failed with a rejection. The SDK records a step's last failure as its result,
   * so no attempt fails in that case.
   */
  markRejectedSteps(events: AttemptEvent[], nowMs: number): void {
    for (const [index, event] of events.entries()) {
      if (event.kind !== "run-completion" || event.result.kind !== "failure") continue;
      const rejection = this.findRejection(event.result.failure.message, nowMs);
      if (rejection !== undefined && this.countRejection()) events[index] = { ...event, rejection };
    }
  }

  /** Counts a rejection. Returns false if there were too many in a row for it to close a limit. */
  countRejection(): boolean {
    const sinceMs = this.#active.failingSinceMs;
    if (this.#rejections === undefined || this.#rejections.sinceMs !== sinceMs) {
      this.#rejections = { sinceMs, count: 0 };
    }
    return ++this.#rejections.count <= REJECTIONS_MAX;
  }
}

/** Builds the note that informs an invocation's limits of a failed attempt. */
export function failureNoteOf(
  { neverStarted }: Pick<AttemptFailureReport, "neverStarted">,
  waitMs: number,
  rejection: BackOffError | undefined,
): AttemptFailureReport {
  const freesSlots = rejection !== undefined || waitMs >= FREES_SLOTS_MS;
  return { freesSlots, neverStarted, ...rejection };
}

/** Matches whole words only: `429` matches neither `14290` nor the id `a429b`. */
function hasWord(text: string, word: string): boolean {
  const isLetter = (at: number): boolean => /[\p{L}\p{N}]/u.test(text[at] ?? "");
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    if (!isLetter(at - 1) && !isLetter(at + word.length)) return true;
  }
  return false;
}
