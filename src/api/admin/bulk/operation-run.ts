import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { BulkOperationStatus, BulkOperationVerb } from "#core/api-types/bulk";
import { type FilterTerm, printFilterWord } from "#core/filter-words/index";
import { formatRfc3339, type InvocationId } from "#core/model/index";
import { toAdminError } from "../error-mapping.ts";
import type { InvocationOperationOutcome } from "../invocation-operation.ts";
import type { InvocationFinder, InvocationIdPage } from "./invocation-finder.ts";
import { RefusalCounts } from "./refusal-counts.ts";
import type { InvocationSelection } from "./selection.ts";

/** The number of invocations that are fetched per page. */
const PAGE = 10_000;
const CONCURRENCY_MAX = 64;
/**
 * A bulk operation that has fallen behind its rate catches up by at most this much time, which
 * bounds bursts.
 */
const BEHIND_MS_MAX = 100;
/**
 * The shortest pause with which a bulk operation limits its rate. Shorter pauses are skipped, and
 * added to the next pause.
 */
const WAIT_MS_MIN = 5;
/** The maximum number of failed invocation ids that an operation keeps. */
export const FAILED_IDS_MAX = 10_000;
/**
 * If at most this many invocations have failed, an operation's status includes a filter that lists
 * them.
 */
const SHOWN_MAX = 100;
/**
 * The number of attempts to fetch a page, which can fail while the index is rebuilt or busy with
 * other queries.
 */
const PAGE_ATTEMPTS = 60;
const PAGE_PAUSE_MS = 1_000;

export interface BulkOperationOptions {
  readonly id: string;
  readonly verb: BulkOperationVerb;
  readonly selection: InvocationSelection;
  readonly finder: Pick<InvocationFinder, "page">;
  readonly perSecond: number;
  /** The number of invocations that matched when the operation was requested. */
  readonly matching: number;
  /** Changes one invocation; never throws. */
  readonly change: (id: InvocationId) => Promise<InvocationOperationOutcome>;
  readonly clock: Clock;
  readonly pause: (durationMs: number) => Promise<void>;
  readonly logger: Logger;
}

/**
 * One bulk operation, which applies an action such as cancel or kill to the selected invocations at
 * a limited rate. It keeps its counts and failures after it has ended.
 */
export class BulkOperationRun {
  readonly #plan: BulkOperationOptions;
  readonly #createdAtMs: number;
  #state: BulkOperationStatus["state"] = "waiting";
  #problem: string | null = null;
  #matching: number;
  #startedAtMs: number | undefined;
  #endedAtMs: number | undefined;
  #changed = 0;
  #tried = 0;
  readonly #refusals = new RefusalCounts();
  readonly #failed: InvocationId[] = [];
  #isStopped = false;

  constructor(plan: BulkOperationOptions) {
    this.#plan = plan;
    this.#createdAtMs = plan.clock.nowMs();
    this.#matching = plan.matching;
  }

  get id(): string {
    return this.#plan.id;
  }

  get isOver(): boolean {
    return this.#state !== "waiting" && this.#state !== "running";
  }

  /** The invocations for which the operation failed, up to the first `FAILED_IDS_MAX`. */
  get failed(): readonly InvocationId[] {
    return this.#failed;
  }

  /** Stops starting further changes. Changes in progress still finish. */
  stop(): void {
    this.#isStopped = true;
    if (this.#state === "waiting") this.#end("stopped");
  }

  /** Applies the operation to all selected invocations. Never throws. */
  async run(): Promise<void> {
    if (this.#isStopped) return;
    const { clock, logger, verb, id } = this.#plan;
    this.#state = "running";
    this.#startedAtMs = clock.nowMs();
    try {
      await this.#changeAll();
      this.#end(this.#isStopped ? "stopped" : "done");
    } catch (error) {
      this.#problem = toAdminError(error)?.message ?? "Internal server error";
      this.#end("failed");
      logger.error("Bulk operation failed", { id, verb, error });
    }
    const { matching, changed, state } = this.view();
    logger.info("Bulk operation ended", { id, verb, state, matching, changed });
  }

  view(): BulkOperationStatus {
    const { id, verb, selection, perSecond } = this.#plan;
    const isShown = this.#failed.length > 0 && this.#failed.length <= SHOWN_MAX;
    return {
      id,
      verb,
      show: selection.kind === "show" ? selection.show : null,
      state: this.#state,
      problem: this.#problem,
      per_second: perSecond,
      matching: this.#matching,
      tried: this.#tried,
      changed: this.#changed,
      refusals: this.#refusals.list(),
      failed_show: isShown ? printFilterWord("id", this.#failed) : null,
      created_at: formatRfc3339(this.#createdAtMs),
      started_at: printTime(this.#startedAtMs),
      ended_at: printTime(this.#endedAtMs),
    };
  }

  #end(state: BulkOperationStatus["state"]): void {
    this.#state = state;
    this.#endedAtMs = this.#plan.clock.nowMs();
  }

  /** Starts at most `perSecond` changes per second, with at most `CONCURRENCY_MAX` in flight. */
  async #changeAll(): Promise<void> {
    const { clock, pause, perSecond } = this.#plan;
    const underWay = new Set<Promise<void>>();
    let dueMs = clock.monotonicMs();
    for await (const id of this.#selected()) {
      dueMs = Math.max(dueMs, clock.monotonicMs() - BEHIND_MS_MAX) + 1_000 / perSecond;
      if (underWay.size >= CONCURRENCY_MAX) await Promise.race(underWay);
      const waitMs = dueMs - clock.monotonicMs();
      if (waitMs >= WAIT_MS_MIN) await pause(waitMs);
      if (this.#isStopped) break;
      const change = this.#change(id).finally(() => underWay.delete(change));
      underWay.add(change);
    }
    await Promise.all(underWay);
  }

  async #change(id: InvocationId): Promise<void> {
    const outcome = await this.#plan.change(id);
    this.#tried++;
    if (outcome.kind !== "failed") {
      this.#changed++;
      return;
    }
    this.#refusals.add(outcome, 1, [id]);
    // A continued restart has many of these, which would crowd out the ids that are worth a retry.
    if (outcome.code === "INVOCATION_ALREADY_RESTARTED") return;
    if (this.#failed.length < FAILED_IDS_MAX) this.#failed.push(id);
  }

  /**
   * Yields the invocations that currently match and existed when the operation started. This
   * excludes invocations that the operation itself creates.
   */
  async *#selected(): AsyncGenerator<InvocationId> {
    const { selection } = this.#plan;
    if (selection.kind === "ids") {
      yield* selection.ids;
      return;
    }
    const terms = selection.terms.map((term) => fixMoment(term, this.#createdAtMs));
    let found = this.#page(terms, undefined);
    for (;;) {
      const { ids, next } = await found;
      // Prefetch the next page while this page is processed, because fetching takes as long as
      // thousands of changes.
      if (next !== undefined) found = this.#page(terms, next);
      found.catch(() => undefined);
      yield* ids;
      if (next === undefined || this.#isStopped) return;
    }
  }

  async #page(terms: readonly FilterTerm[], after: string | undefined): Promise<InvocationIdPage> {
    const { finder, pause } = this.#plan;
    const beforeMs = this.#startedAtMs ?? 0;
    for (let attempt = 1; ; attempt++) {
      try {
        return await finder.page(terms, { beforeMs, after, limit: PAGE });
      } catch (error) {
        if (attempt === PAGE_ATTEMPTS || this.#isStopped) throw error;
        await pause(PAGE_PAUSE_MS);
      }
    }
  }
}

/**
 * Converts a relative time in a filter term to an absolute time, so that "the last hour" does not
 * move while the operation runs.
 */
function fixMoment(term: FilterTerm, nowMs: number): FilterTerm {
  if (term.field !== "since" && term.field !== "until") return term;
  const { moment } = term;
  return "time" in moment
    ? term
    : { ...term, moment: { time: formatRfc3339(nowMs - moment.agoMs) } };
}

function printTime(timeMs: number | undefined): string | null {
  return timeMs === undefined ? null : formatRfc3339(timeMs);
}
