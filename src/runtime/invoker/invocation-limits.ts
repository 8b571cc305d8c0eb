/** The invoker asks limits before retries, and reports starts and rejections to them. */
import type { Random } from "#base/random";
import type { AttemptEvent, FailureNote, LimitGrant, Rejection } from "#core/model/index";
import type { ActiveInvocation } from "./active-invocation.ts";
import { type Deadline, type Deadlines, NOT_SCHEDULED } from "./deadlines.ts";
import { findRetryAfter } from "./retry-after.ts";

/** A start is reported this long after the deployment has answered, when its step is under way. */
const LOOK_MS = 50;
/** Lambda and some proxies answer only when the handler has finished. A start counts after this. */
const SILENT_LOOKS_MAX = 100;
/** An invocation that backs off for this long gives its slots to others. */
export const FREES_SLOTS_MS = 2_000;
/** The longest time for which the text of an error can close a limit. */
const RETRY_AFTER_MS_MAX = 3_600_000;
/** Further rejections in a row are ordinary failures: the error may be about this call alone. */
const REJECTIONS_MAX = 20;
/**
 * SDKs ask for 50 ms by themselves once a step has any retry option, such as `maxRetryAttempts`. So
 * a delay below this one says nothing about the provider, and the limit chooses its own.
 */
const REQUESTED_MS_MIN = 1_000;

/** What the invoker knows of the limits of one invocation. */
export class InvocationLimits implements Deadline {
  readonly #active: ActiveInvocation;
  readonly #deadlines: Deadlines;
  #backOffOn: readonly string[] = [];
  #askNumber: number | undefined;
  /** The last grant whose start is not reported. */
  #owedIndex: number | undefined;
  /** The last grant at the previous look at which the deployment had answered. */
  #seenIndex: number | undefined;
  #silentLooks = 0;
  /** The rejections since its attempts began to fail. */
  #rejections: { readonly sinceMs: number | undefined; count: number } | undefined;
  /** When the last grant came that a rate or budget counts. */
  grantedAtMs: number | undefined;

  // Fields of `Deadline`, written by `Deadlines`.
  dueMs = 0;
  heapIndex = NOT_SCHEDULED;

  constructor(active: ActiveInvocation, deadlines: Deadlines) {
    this.#active = active;
    this.#deadlines = deadlines;
  }

  /** True from a request for a retry until its limits grant that. */
  get isAsking(): boolean {
    return this.#askNumber !== undefined;
  }

  /** True if a rate or budget counts its attempts. */
  get isMetered(): boolean {
    return this.grantedAtMs !== undefined;
  }

  /** Asks the limits for a retry. The number tells their answer from one to an earlier leader. */
  ask(random: Random): void {
    this.#askNumber = random.nextBelow(2 ** 30);
    this.#active.report([{ kind: "ask-limits", number: this.#askNumber }]);
  }

  /** Takes a grant; true if it is the answer that the retry has waited for. */
  take({ index, atMs, askNumber, owesReport, backOffOn }: LimitGrant): boolean {
    const isAnswer = this.isAsking && askNumber === this.#askNumber;
    if (this.isAsking && !isAnswer) return false;
    this.#askNumber = undefined;
    this.#backOffOn = backOffOn;
    this.grantedAtMs = owesReport ? atMs : undefined;
    // A permit that comes between two attempts is charged again before the retry.
    const { phase } = this.#active;
    if (!owesReport || (!isAnswer && (phase === "recording" || phase === "backing-off")))
      return isAnswer;
    this.#owedIndex = index;
    if (this.heapIndex === NOT_SCHEDULED) this.#deadlines.schedule(this, LOOK_MS);
    return isAnswer;
  }

  /** Called by `Deadlines`. */
  fire(): void {
    const { stream } = this.#active;
    const upTo = this.#seenIndex;
    const hasBegun =
      stream !== undefined &&
      (stream.hasHead || stream.isReceived || ++this.#silentLooks >= SILENT_LOOKS_MAX);
    if (upTo === this.#owedIndex) this.#owedIndex = undefined;
    this.#seenIndex = hasBegun ? this.#owedIndex : undefined;
    if (this.#owedIndex !== undefined) this.#deadlines.schedule(this, LOOK_MS);
    if (upTo !== undefined) this.#active.report([{ kind: "started", upTo }]);
  }

  /** The attempt is over, and its last event reports its start. */
  endAttempt(): void {
    this.#deadlines.cancel(this);
    this.#owedIndex = undefined;
    this.#seenIndex = undefined;
    this.#silentLooks = 0;
  }

  /**
   * Whether an error says that what the handler calls is overloaded, and for how long.
   *
   * @param requestedMs the retry delay that the SDK has asked for
   */
  findRejection(message: string, nowMs: number, requestedMs = 0): Rejection | undefined {
    const word = this.#backOffOn.find((each) => hasWord(message, each));
    if (word === undefined) return undefined;
    const statedMs = findRetryAfter(message, nowMs) ?? 0;
    const delayMs = Math.max(statedMs, requestedMs < REQUESTED_MS_MIN ? 0 : requestedMs);
    return { word, delayMs: Math.min(Math.ceil(delayMs), RETRY_AFTER_MS_MAX) || undefined };
  }

  /** The SDK records the last failure of a step as its result, and the attempt does not fail. */
  markRejectedSteps(events: AttemptEvent[], nowMs: number): void {
    for (const [index, event] of events.entries()) {
      if (event.kind !== "run-completion" || event.result.kind !== "failure") continue;
      const rejection = this.findRejection(event.result.failure.message, nowMs);
      if (rejection !== undefined && this.countRejection()) events[index] = { ...event, rejection };
    }
  }

  /** Counts a rejection; false if it is one too many in a row to close a limit. */
  countRejection(): boolean {
    const sinceMs = this.#active.failingSinceMs;
    if (this.#rejections === undefined || this.#rejections.sinceMs !== sinceMs) {
      this.#rejections = { sinceMs, count: 0 };
    }
    return ++this.#rejections.count <= REJECTIONS_MAX;
  }
}

/** What the limits of an invocation are told of its failed attempt. */
export function failureNoteOf(
  { neverStarted }: Pick<FailureNote, "neverStarted">,
  waitMs: number,
  rejection: Rejection | undefined,
): FailureNote {
  const freesSlots = rejection !== undefined || waitMs >= FREES_SLOTS_MS;
  return { freesSlots, neverStarted, ...rejection };
}

/** `429` is no word of `14290`, nor of the id `a429b`. */
function hasWord(text: string, word: string): boolean {
  const isLetter = (at: number): boolean => /[\p{L}\p{N}]/u.test(text[at] ?? "");
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    if (!isLetter(at - 1) && !isLetter(at + word.length)) return true;
  }
  return false;
}
