/**
 * Liveness and truth. Calls are at rest when each unfinished one waits for something that only
 * time, an operator or its own budget can bring, or for a key, child or kept slot of such a call.
 * The admin API says what each call waits for, and the ledger has to bear that out.
 */
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { InvocationView, WaitingFor } from "#core/api-types/views";
import type { InvocationId } from "#core/model/index";
import { isPossible, matesOf, mayBeStopped, noteOutcome, send } from "./client.ts";
import {
  areMates,
  type Call,
  LONG_MS,
  MODEL,
  objectOf,
  pathOf,
  routeOf,
  slotsOf,
  targetOf,
  usesModel,
} from "./job.ts";
import { BUSY_MS_MAX, IDLE_MS_MAX, type Run } from "./run.ts";

type LimitWait = Extract<WaitingFor, { readonly kind: "limit" }>;

/** Handlers have done nothing for so long before anybody asks for reasons. */
const QUIET_MS = 1_500;
const ENDED = new Set(["succeeded", "failed", "cancelled", "killed"]);

export function unfinished(run: Run): Call[] {
  // A child exists once its parent has called it.
  const isCalled = ({ parent, id }: Call) => parent === undefined || id !== undefined;
  return [...run.calls.values()].filter((call) => call.outcome === undefined && isCalled(call));
}

/** Lets time pass until the calls are at rest; throws if some wait without a reason. */
export async function awaitRest(run: Run, when: string): Promise<void> {
  const { world } = run;
  const startMs = world.nowMs;
  run.log(`waiting for rest ${when}`);
  for (let delayMs = 500; ; delayMs = Math.min(2 * delayMs, 10_000)) {
    const isQuiet = () => world.nowMs > run.activeAtMs + QUIET_MS || unfinished(run).length === 0;
    await run.until(isQuiet, `handlers come to rest ${when}`, BUSY_MS_MAX);
    const askedAtMs = world.nowMs;
    const objections = await run.settle(findObjections(run));
    if (objections.length === 0 && run.activeAtMs < askedAtMs) return;
    const isStuck = world.nowMs > Math.max(startMs, run.activeAtMs) + IDLE_MS_MAX;
    if (isStuck || world.nowMs > startMs + BUSY_MS_MAX) {
      throw new Error(`Calls stand still ${when}:\n  ${objections.join("\n  ")}`);
    }
    await run.settle(run.pause(delayMs));
  }
}

/** What a level has used of each budget, by the name of the budget. */
export async function readBudgets(run: Run) {
  const { rules } = await run.administer<LimitUsage>("GET /stet/limits/usage?levels=20");
  const levels = rules.flatMap((rule) => rule.levels);
  return new Map(
    levels.map(({ path, amounts }) => [path, amounts.filter(({ kind }) => kind === "budget")]),
  );
}

export async function readView(run: Run, id: string): Promise<InvocationView | undefined> {
  const { status, text } = await run.ask("admin", `GET /stet/invocations/${id}`);
  if (status !== 200 && status !== 404) throw new Error(`The view of ${id} is ${status} ${text}`);
  return status === 200 ? JSON.parse(text) : undefined;
}

async function findObjections(run: Run): Promise<string[]> {
  const views = new Map<Call, InvocationView | undefined>();
  for (const call of unfinished(run)) {
    if (call.id === undefined && call.isAwaited) await send(run, call);
    const view = call.id === undefined ? undefined : await readView(run, call.id);
    const isGone = call.id !== undefined && isPossible(run, call, { status: 404, text: "" });
    const hasEnded = view === undefined ? isGone : ENDED.has(view.state);
    // After a restore, a parent that stays suspended does not tell the id of its child again.
    for (const wait of view?.waiting_for ?? []) {
      if (wait.kind !== "call" || call.job.child === undefined) continue;
      run.callOf(call.job.child.name).id ??= wait.called.id as InvocationId;
    }
    if (!hasEnded || call.isAwaited) views.set(call, view);
    else if (call.outcome === undefined) noteEnd(run, call, view);
  }
  if (views.size === 0) return [];
  await addBatches(run, views);
  const judge = new Judge(run, views, await readBudgets(run));
  return [...views].flatMap(([call, view]) => {
    if (judge.isExcused(call)) return [];
    const { job, attempts, operations } = call;
    const limits = [...slotsOf(job), ...job.permits.map((each) => `permit ${pathOf(job, each)}`)];
    const facts = [routeOf(job), ...limits, ...job.features, ...operations, `${attempts} attempts`];
    const said = view?.sentence.map(({ text }) => text).join("") ?? "Stet does not know it";
    return [`${job.name} (${facts.join(", ")}): ${said}`];
  });
}

/** A batch is an invocation that no client has called. Those that views name are judged too. */
async function addBatches(run: Run, views: Map<Call, InvocationView | undefined>): Promise<void> {
  const seen = new Set<string | null | undefined>(Array.from(views.keys(), ({ id }) => id));
  for (const [call, view] of views) {
    for (const id of view?.waiting_for.flatMap(namedIn) ?? []) {
      const found = seen.has(id) ? undefined : await readView(run, id);
      seen.add(id);
      const member = [call, ...run.calls.values()].find(({ job }) => {
        const { handler, scope = null, key = null } = targetOf(job);
        const isTarget = handler === found?.handler && scope === found.scope && key === found.key;
        return job.group === "batch" && job.tenant === call.job.tenant && isTarget;
      });
      if (member === undefined) continue;
      const job = { ...member.job, name: `the batch ${id}` };
      const attempts = Number(found?.started_at !== null);
      views.set({ job, id: id as InvocationId, attempts, operations: new Set() }, found);
    }
  }
}

function namedIn(wait: WaitingFor): readonly string[] {
  if (wait.kind === "lock") return wait.holder ? [wait.holder.id] : [];
  if (wait.kind === "group") return wait.runner ? [wait.runner] : [];
  return wait.kind === "limit" ? (wait.holders ?? []).map(({ id }) => id) : [];
}

/** Notes the outcome of a call for which no client waits. */
function noteEnd(run: Run, call: Call, view: InvocationView | undefined): void {
  const { code: status = 404, message: text = "" } = view?.failure ?? {};
  const isSuccess = view?.state === "succeeded";
  // A call of a debounce or singleton may have the result of another call's run.
  const runId = call.job.group === "batch" ? undefined : view?.answered_by;
  const runner = runId && [...run.calls.values()].find(({ id }) => id === runId);
  const result = JSON.stringify({ name: (runner || call).job.name });
  noteOutcome(run, call, isSuccess ? { status: 200, text: result } : { status, text });
}

/** Decides which calls may wait, from one round of views. */
class Judge {
  readonly #run: Run;
  readonly #views: ReadonlyMap<Call, InvocationView | undefined>;
  readonly #budgets: Awaited<ReturnType<typeof readBudgets>>;
  readonly #excused = new Set<Call>();

  constructor(
    run: Run,
    views: ReadonlyMap<Call, InvocationView | undefined>,
    budgets: Awaited<ReturnType<typeof readBudgets>>,
  ) {
    [this.#run, this.#views, this.#budgets] = [run, views, budgets];
    // A call is excused only by calls that were excused before it, so no circle excuses itself.
    for (let count = -1; count < this.#excused.size;) {
      count = this.#excused.size;
      for (const [call, view] of views) {
        const waits = view?.waiting_for ?? [];
        const isTrue = waits.length > 0 && waits.every((wait) => this.#isTrue(call, wait));
        if (isTrue) this.#excused.add(call);
      }
    }
  }

  isExcused(call: Call): boolean {
    return this.#excused.has(call);
  }

  #isTrue(call: Call, wait: WaitingFor): boolean {
    const { job, isCancelled = false } = call;
    switch (wait.kind) {
      case "start":
        return job.delayMs === LONG_MS && !isCancelled;
      case "timer":
        return call.isAsleep === true && (job.lingers || !isCancelled);
      case "resume":
        return call.operations.has("pause");
      case "call":
        return !isCancelled && this.#some((it) => it.parent === call && it.id === wait.called.id);
      case "lock":
        return !isCancelled && this.#isKeyHeld(call, wait.holder?.id);
      case "group":
        return wait.mode === job.group && this.#some((other) => areMates(job, other.job));
      case "limit":
        if (wait.cause === "concurrency") return this.#isKept(call, wait);
        // A call that stays in its scope behind others that wait for its limit is told no cause.
        if (wait.cause !== "budget" && wait.held_in?.split("/")[0] !== job.tenant) return false;
        if (wait.path !== pathOf(job, MODEL)) return false;
        return !isCancelled && this.#lacksBudget(call);
      default:
        return false;
    }
  }

  #some(fits: (call: Call) => boolean): boolean {
    return [...this.#excused].some(fits);
  }

  #isKeyHeld({ job }: Call, holder: string | undefined): boolean {
    const object = objectOf(job);
    const isHolder = (other: Call) => other.id === holder && objectOf(other.job) === object;
    return object !== undefined && this.#some(isHolder);
  }

  /** Calls that have run, and may wait, keep all slots of a level of its scope until they end. */
  #isKept({ job }: Call, { path, holders = [] }: LimitWait): boolean {
    const { hold, concurrency = Number.POSITIVE_INFINITY } = this.#run.rules.get(path) ?? {};
    const keepers = [...this.#excused].filter(
      (other) => other.job.isScoped && other.job.tenant === path && this.#mayHaveRun(other),
    );
    const isFull = hold === "until-end" && keepers.length >= concurrency;
    const areNamed = holders.every(({ id }) => keepers.some((keeper) => keeper.id === id));
    return job.isScoped && path === job.tenant && isFull && areNamed;
  }

  /** A fault or an operator can end an attempt before it has reached its handler. */
  #mayHaveRun(call: Call): boolean {
    const isStarted = (this.#views.get(call)?.started_at ?? null) !== null;
    const mayBeUnseen = this.#run.isDisturbed || call.operations.size > 0;
    return call.attempts > 0 || (isStarted && (mayBeUnseen || mayBeStopped(this.#run, call)));
  }

  #lacksBudget(call: Call): boolean {
    if (!usesModel(call.job)) return false;
    const path = pathOf(call.job, MODEL);
    const waiting = [...this.#views.keys()].filter(
      ({ job }) => usesModel(job) && job.tenant === call.job.tenant,
    );
    return (this.#budgets.get(path) ?? []).some(({ name, count, used }) => {
      if (name.includes("credits")) return false;
      const costOf = (one: Call): number => {
        if (!name.includes("tokens")) return 1;
        const parts = one.job.group === "batch" ? matesOf(this.#run, one) : [one];
        return parts.reduce((sum, { job }) => sum + job.tokens, 0);
      };
      const left = count - used;
      // The last hundredth of a budget may be closed to all, once some call does not fit.
      const isClosed = left - costOf(call) < count / 100 && waiting.some((it) => costOf(it) > left);
      return costOf(call) > left || isClosed;
    });
  }
}
