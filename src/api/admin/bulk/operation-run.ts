import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { Operation, OperationVerb } from "#core/api-types/bulk";
import { printWord, type Term } from "#core/filter-words/index";
import { formatTime, type InvocationId } from "#core/model/index";
import { toAdminError } from "../error-mapping.ts";
import type { OperationOutcome } from "../invocation-operation.ts";
import type { InvocationFinder, Page } from "./invocation-finder.ts";
import { RefusalCounts } from "./refusal-counts.ts";
import type { Selection } from "./selection.ts";

/** Invocations that are found at a time. */
const PAGE = 10_000;
const CONCURRENCY_MAX = 64;
/** What is behind its time by more is not caught up with. */
const BEHIND_MS_MAX = 100;
/** Shorter waits are left out; the next one is longer then. */
const WAIT_MS_MIN = 5;
/** Ids that are kept of those that were refused. */
export const FAILED_MAX = 10_000;
/** Ids that one filter word may name. */
const SHOWN_MAX = 100;
/** Attempts to find the next page, while the index is built anew or others ask much. */
const PAGE_ATTEMPTS = 60;
const PAGE_PAUSE_MS = 1_000;

export interface OperationPlan {
  readonly id: string;
  readonly verb: OperationVerb;
  readonly selection: Selection;
  readonly finder: Pick<InvocationFinder, "page">;
  readonly perSecond: number;
  /** Those that matched a moment ago. */
  readonly matching: number;
  /** Changes one invocation; never throws. */
  readonly change: (id: InvocationId) => Promise<OperationOutcome>;
  readonly clock: Clock;
  readonly pause: (durationMs: number) => Promise<void>;
  readonly logger: Logger;
}

/** One operation on many invocations, from its request to its end and after. */
export class OperationRun {
  readonly #plan: OperationPlan;
  readonly #createdAtMs: number;
  #state: Operation["state"] = "waiting";
  #problem: string | null = null;
  #matching: number;
  #startedAtMs: number | undefined;
  #endedAtMs: number | undefined;
  #changed = 0;
  #tried = 0;
  readonly #refusals = new RefusalCounts();
  readonly #failed: InvocationId[] = [];
  #isStopped = false;

  constructor(plan: OperationPlan) {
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

  /** The first of those that were refused. */
  get failed(): readonly InvocationId[] {
    return this.#failed;
  }

  /** Nothing more is changed; what is under way is finished. */
  stop(): void {
    this.#isStopped = true;
    if (this.#state === "waiting") this.#end("stopped");
  }

  /** Changes them all; never throws. */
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
      logger.error("An operation on many invocations has failed", { id, verb, error });
    }
    const { matching, changed, state } = this.view();
    logger.info("An operation on many invocations is over", { id, verb, state, matching, changed });
  }

  view(): Operation {
    const { id, verb, selection, perSecond } = this.#plan;
    const isShown = this.#failed.length > 0 && this.#tried - this.#changed <= SHOWN_MAX;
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
      failed_show: isShown ? printWord("id", this.#failed) : null,
      created_at: formatTime(this.#createdAtMs),
      started_at: printTime(this.#startedAtMs),
      ended_at: printTime(this.#endedAtMs),
    };
  }

  #end(state: Operation["state"]): void {
    this.#state = state;
    this.#endedAtMs = this.#plan.clock.nowMs();
  }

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
    if (this.#failed.length < FAILED_MAX) this.#failed.push(id);
  }

  /** Those that match now, and were there when it began: what it creates is none of them. */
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
      // While these are changed: a page takes as long as thousands of changes.
      if (next !== undefined) found = this.#page(terms, next);
      found.catch(() => undefined);
      yield* ids;
      if (next === undefined || this.#isStopped) return;
    }
  }

  async #page(terms: readonly Term[], after: string | undefined): Promise<Page> {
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

/** "The last hour" is the one before the request, however long the operation takes. */
function fixMoment(term: Term, nowMs: number): Term {
  if (term.field !== "since" && term.field !== "until") return term;
  const { moment } = term;
  return "time" in moment ? term : { ...term, moment: { time: formatTime(nowMs - moment.agoMs) } };
}

function printTime(timeMs: number | undefined): string | null {
  return timeMs === undefined ? null : formatTime(timeMs);
}
