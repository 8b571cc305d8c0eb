/**
 * Flow control in the invoker. Before each retry, it requests admission (a grant) from the
 * invocation's limits. It also reports to them when an attempt starts, or fails with a back-off
 * error such as a 429.
 */
import type { Random } from "#base/random";
import type { AttemptEvent, LimitGrant } from "#core/model/index";
import type { ActiveInvocation } from "../active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "../deadlines.ts";
import { judgeFailure } from "./unbilled-failures.ts";

/**
 * The interval of the poll that tells an invocation's limits that its attempt has started. That
 * report is sent one interval after the deployment has responded, by when the handler's step is
 * running.
 */
const POLL_INTERVAL_MS = 50;
/**
 * Polls after which an attempt is reported as started even without a response. Lambda and some
 * proxies respond only when the handler has finished.
 */
const SILENT_POLLS_MAX = 100;

/** A call is under limits from its request on, since it may fail before the grant arrives. */
export function asksForPermit(event: AttemptEvent): boolean {
  if (event.kind !== "command") return false;
  return event.command.kind === "permit" && event.command.request.kind === "acquire";
}

/**
 * The invoker's flow control state for one invocation: its pending request for admission, the
 * attempt start that it still has to report to its limits, and the words of back-off errors.
 */
export class InvocationLimits implements Deadline {
  readonly #active: ActiveInvocation;
  readonly #deadlines: Deadlines;
  #grant: LimitGrant | undefined;
  #askNumber: number | undefined;
  /**
   * The index of the latest grant from the invocation's limits, while the start of its attempt has
   * yet to be reported to them.
   */
  #owedIndex: number | undefined;
  /**
   * The grant whose attempt had a response from the deployment at the previous poll, as a value of
   * `#owedIndex`. Undefined if there was no response yet.
   */
  #seenIndex: number | undefined;
  #silentPolls = 0;
  /**
   * The time at which the limits last admitted the invocation. Set only if a rate limit or budget
   * counts that.
   */
  grantedAtMs: number | undefined;
  /** True until the first request, if an earlier leader may have made the last attempt. */
  mayLackSteps = false;

  // This object's entry in the invoker's timer heap. Only `Deadlines` writes these fields.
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

  /** True if the limits have heard of no start under their latest grant, or have yet to grant. */
  get owesStart(): boolean {
    return this.isAsking || this.#owedIndex !== undefined;
  }

  get grant(): LimitGrant | undefined {
    return this.#grant;
  }

  /**
   * Asks the limits to admit a retry. The request has a random number, so that a response to an
   * earlier leader's request is not mistaken for its response.
   */
  ask(random: Random): void {
    this.#askNumber = random.nextBelow(2 ** 30);
    const lost = this.mayLackSteps && { mayLackSteps: true };
    this.mayLackSteps = false;
    this.#active.report([{ kind: "ask-limits", number: this.#askNumber, ...lost }]);
  }

  /**
   * Accepts an admission (a grant) from the invocation's limits. Returns true if it is the response
   * that a retry was waiting for.
   */
  take(grant: LimitGrant): boolean {
    const { index, atMs, askNumber, owesReport } = grant;
    const isAnswer = this.isAsking && askNumber === this.#askNumber;
    if (this.isAsking && !isAnswer) return false;
    this.#askNumber = undefined;
    this.#grant = grant;
    this.grantedAtMs = owesReport ? atMs : undefined;
    // If a permit is granted between two attempts, do not report a start for it: the limits charge
    // the permit again before the retry.
    const { phase } = this.#active;
    if (!owesReport || (!isAnswer && (phase === "recording" || phase === "backing-off")))
      return isAnswer;
    this.#owedIndex = index;
    if (this.heapIndex === NOT_SCHEDULED) this.#deadlines.schedule(this, POLL_INTERVAL_MS);
    return isAnswer;
  }

  /**
   * Polls whether the attempt has begun, and reports its start to the limits one poll later.
   * `Deadlines` calls this.
   */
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

  /**
   * Stops the poll that reports an attempt's start to the limits, since the attempt has ended. If
   * the start is still unreported, the attempt's last event reports it instead.
   */
  endAttempt(): void {
    this.#deadlines.cancel(this);
    this.#owedIndex = undefined;
    this.#seenIndex = undefined;
    this.#silentPolls = 0;
  }

  /**
   * Marks the `ctx.run` results for which no provider has billed, so that the limits see them. The
   * SDK records a step's last failure as its result, without failing the attempt.
   */
  markRejectedSteps(events: AttemptEvent[], nowMs: number): void {
    for (const [index, event] of events.entries()) {
      if (event.kind !== "run-completion") continue;
      if (event.result.kind !== "failure") this.#active.noteRejections(0);
      else {
        const { invocationId, retry } = this.#active;
        const call = { invocationId, rejectionCount: retry.rejectionCount };
        const circumstances = { grant: this.#grant, call, nowMs };
        const { rejection, isCounted } = judgeFailure(event.result.failure, circumstances);
        if (isCounted) this.#active.noteRejections(call.rejectionCount + 1);
        if (rejection !== undefined) events[index] = { ...event, rejection };
      }
    }
  }
}
