import { sleep } from "#async/sleep";
import type { ScheduledCall } from "#base/clock";
import { flowForCallWithoutInput } from "#core/model/flow/flow-metadata";
import { splitServiceInstanceKey } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import type { Effect } from "#core/state-machine/index";
import type {
  CataloguedService,
  CatalogueStep,
  DueExpiryEntry,
} from "#core/state-machine/objects/catalogue";
import { EXPIRY_HANDLERS_MAX, runningExpiryHandlers } from "#core/state-machine/objects/expiry";
import { findUnappliedRules } from "#core/state-machine/objects/follow-rules";
import { buildCall } from "#runtime/calls/build-call";
import { findHandler, type HandlerEntry } from "#runtime/calls/handler-cache";
import { preloadObjectRows } from "../../read-ahead.ts";
import { ExpiryQueueCache } from "../expiry-window.ts";
import type { ObjectExpiryProgress } from "../leader-statistics.ts";
import type { LeaderTask, LeaderTaskContext } from "../leader-task.ts";

/** Most objects that one log record of a walk visits. */
const STEP_OBJECTS = 32;
/** Most objects that one log record expires. Calls wait while it is applied. */
const EXPIRED_OBJECTS = 64;
/**
 * When prefetching for a log record, the rows of this many objects are read per event loop
 * iteration.
 */
const READ_OBJECTS = 8;
/** Number of object names that a scan of a service's objects reads at a time. */
const WALK_PAGE = 1_000;
const RETRY_MS = 100;
/** Longest delay of a system timer. For later due times, the timer is re-armed. */
const DELAY_MAX_MS = 60_000;
/**
 * Expiry counts as stuck when objects have waited this long for running expiry handlers, and none
 * of those has ended.
 */
const STUCK_MS = 5 * 60_000;
const NEVER = Number.POSITIVE_INFINITY;
const EXPIRY_CALL = {
  wayIn: "expiry",
  headers: [],
  payload: new Uint8Array(0),
  limitKey: undefined,
  idempotencyKey: undefined,
  mayMissOutcome: false,
} as const;

/** The leader's in-memory state for one service, in addition to its stored catalogue row. */
class ServiceState {
  window = new ExpiryQueueCache();
  /**
   * Monotonic time since which expiry has been blocked, because the maximum number of expiry
   * handlers is running. Undefined if it is not blocked.
   */
  blockedAtMs: number | undefined;
  /**
   * The current scan of the service's objects, with the names to process next. The store was
   * flushed before it began.
   */
  walk: { readonly number: number; names: string[]; end: string | undefined } | undefined;
}

/**
 * Maintains a partition's objects in the background. It walks all objects of a service whose rules
 * have changed, and expires objects that have been idle for too long.
 */
export class ObjectMaintenanceTask implements LeaderTask {
  readonly effectKinds = ["objects-due", "object-expired"] as const;
  readonly #context: LeaderTaskContext;
  readonly #tended = new Map<string, ServiceState>();
  readonly #closed = new AbortController();
  #timer: ScheduledCall | undefined;
  #armedForMs = NEVER;
  #isWorking = false;
  #doneCount = 0;
  #refreshed: Promise<boolean> | undefined;

  constructor(context: LeaderTaskContext) {
    this.#context = context;
  }

  get progress(): ObjectExpiryProgress | undefined {
    if (this.#tended.size === 0 && !this.#isWorking) return undefined;
    const nextMs = this.#isWorking ? 0 : this.#armedForMs;
    return { nextMs: nextMs === NEVER ? undefined : nextMs, doneCount: this.#doneCount };
  }

  /**
   * Describes each service whose expiry is stuck, naming one of the invocations that it waits for.
   */
  findStuck(): readonly string[] {
    const { store, services } = this.#context;
    return [...this.#tended].flatMap(([name, { blockedAtMs = NEVER }]) => {
      if (services.clock.monotonicMs() - blockedAtMs < STUCK_MS) return [];
      const { handler, running = [] } = store.catalogue.services().get(name) ?? {};
      return handler === undefined ? [] : `${name}/${handler}, such as ${running[0]}`;
    });
  }

  start(): void {
    const { store } = this.#context;
    if (store.catalogue.services().size > 0 || findUnappliedRules(store).length > 0) this.#work();
  }

  onEffect(effect: Effect): void {
    if (effect.kind === "object-expired") {
      this.#doneCount++;
      this.#context.services.metrics.onExpired(effect.service);
    }
    if (effect.kind !== "objects-due") return;
    const tended = this.#tendedOf(effect.service);
    if (effect.timeMs !== undefined) tended.window.note(effect.timeMs);
    // An effect without a time means that an expiry handler has ended or the expiry rule has
    // changed, so expiry may be unblocked.
    if (!effect.timeMs) tended.blockedAtMs = undefined;
    this.#arm();
  }

  onResume(): void {
    this.#arm();
  }

  close(): void {
    this.#closed.abort();
    this.#timer?.cancel();
  }

  #tendedOf(name: string): ServiceState {
    const tended = this.#tended.get(name) ?? new ServiceState();
    this.#tended.set(name, tended);
    return tended;
  }

  #dueMs(name: string, { pass, expiresAfterMs = NEVER }: CataloguedService): number {
    if (pass !== undefined) return 0;
    const { window, blockedAtMs } = this.#tendedOf(name);
    const isHeld = this.#context.paused()?.released.has(name) === false;
    return blockedAtMs !== undefined || isHeld ? NEVER : window.firstMs + expiresAfterMs;
  }

  #arm(): void {
    if (this.#isWorking || this.#closed.signal.aborted) return;
    const { store, services } = this.#context;
    let dueMs = NEVER;
    for (const [name, row] of store.catalogue.services()) {
      dueMs = Math.min(dueMs, this.#dueMs(name, row));
    }
    if (dueMs === this.#armedForMs) return;
    this.#timer?.cancel();
    this.#armedForMs = dueMs;
    const delayMs = Math.min(dueMs - services.clock.nowMs(), DELAY_MAX_MS);
    if (delayMs <= 0) this.#work();
    else if (dueMs !== NEVER) this.#timer = services.scheduler.after(delayMs, () => this.#work());
  }

  #work(): void {
    this.#isWorking = true;
    this.#armedForMs = NEVER;
    // Defer the work: effects arrive while records are being applied, when proposing is not
    // allowed.
    Promise.resolve()
      .then(() => this.#takeTurns())
      .then(() => {
        this.#isWorking = false;
        this.#arm();
      }, this.#context.onError);
  }

  /** Runs one step for each service that has work due. */
  async #takeTurns(): Promise<void> {
    const { store, services } = this.#context;
    while (findUnappliedRules(store).length > 0) await this.#apply({ kind: "follow-rules" }, 0);
    for (const name of [...store.catalogue.services().keys()]) {
      const row = store.catalogue.services().get(name);
      if (row === undefined || this.#dueMs(name, row) > services.clock.nowMs()) continue;
      if (row.pass === undefined) await this.#expire(name, row);
      else await this.#walk(name, row.pass);
    }
  }

  async #walk(service: string, { number, after }: NonNullable<CataloguedService["pass"]>) {
    const { services, partitionId } = this.#context;
    const tended = this.#tendedOf(service);
    if (tended.walk?.number !== number) {
      await services.flush();
      tended.walk = { number, names: [], end: undefined };
    }
    const { walk } = tended;
    if (walk.names.length === 0) {
      const page = await services.tables(partitionId).instancePage(after, WALK_PAGE);
      walk.names = page.filter((instance) => splitServiceInstanceKey(instance).service === service);
      walk.end = page.length < WALK_PAGE ? undefined : page.at(-1);
    }
    const instances = walk.names.slice(0, STEP_OBJECTS);
    const next = walk.names.length > STEP_OBJECTS ? instances.at(-1) : walk.end;
    const step = { kind: "pass", service, number, instances, after: next } as const;
    if (await this.#apply(step, instances.length)) walk.names.splice(0, STEP_OBJECTS);
  }

  async #expire(service: string, row: CataloguedService): Promise<void> {
    const { store, services } = this.#context;
    const tended = this.#tendedOf(service);
    const isCurrent = await this.#isCurrent(service, row);
    const entry =
      row.handler === undefined
        ? undefined
        : findHandler(services.schema(), { service, handler: row.handler });
    const callee = entry && { handler: entry.plainTarget.handler, retention: entry.retention };
    if (!isCurrent || (callee === undefined && row.handler !== undefined)) {
      // This node's service registry does not match the stored expiry rule. That is transient, so
      // try again after a pause.
      await this.#pause();
      return;
    }
    // Mark expiry as blocked before the read, since a handler that ends during the read must be
    // able to clear the mark.
    tended.blockedAtMs = services.clock.monotonicMs();
    const running = await store.readStored((state) => runningExpiryHandlers(state, row).length);
    const countMax = callee === undefined ? EXPIRED_OBJECTS : EXPIRY_HANDLERS_MAX - running;
    if (countMax <= 0) return;
    tended.blockedAtMs = undefined;
    const upToMs = services.clock.nowMs() - (row.expiresAfterMs ?? NEVER);
    const taken = await tended.window.take(
      { upToMs, countMax },
      {
        flush: () => services.flush(),
        read: (after, limit) => store.catalogue.readQueue(service, after, limit),
      },
    );
    if (taken[0] === undefined) return;
    const due = taken.map((each) => ({ ...each, ...this.#callOf(entry, each.instance) }));
    const isApplied = await this.#apply({ kind: "expire", service, due, callee }, due.length);
    const { handler, running: called = [] } = store.catalogue.services().get(service) ?? {};
    this.#doneCount += due.filter(({ callId }) => callId && called.includes(callId)).length;
    if (!isApplied || handler !== row.handler) tended.window.note(taken[0].timeMs);
  }

  /**
   * Returns true if the registry still configures this expiry. The partition may have missed a
   * change while it had no leader, and a lagging node may have proposed an older rule.
   */
  async #isCurrent(service: string, row: CataloguedService): Promise<boolean> {
    const { rules } = this.#context.services;
    this.#refreshed ??= rules.refresh();
    if (!(await this.#refreshed)) return false;
    this.#closed.signal.throwIfAborted();
    return (rules.known ?? []).some(
      (rule) =>
        rule.kind === "objects" &&
        rule.service === service &&
        rule.expiresAfterMs === row.expiresAfterMs &&
        rule.handler === row.handler,
    );
  }

  /**
   * Builds the call of the expiry handler. If the object's encryption key is destroyed, the object
   * expires without its handler, which could only fail.
   */
  #callOf(
    entry: HandlerEntry | undefined,
    instance: string,
  ): Pick<DueExpiryEntry, "callId" | "flow"> {
    const { services } = this.#context;
    const { scope, key } = splitServiceInstanceKey(instance);
    if (entry === undefined || services.encryption?.()?.problemOf(scope)) {
      return { callId: undefined };
    }
    const { clock, random } = services;
    const call = { ...EXPIRY_CALL, target: { ...entry.plainTarget, key, scope } };
    const inputless = { ...entry, flow: entry.flow && flowForCallWithoutInput(entry.flow) };
    const { id, flow } = buildCall(inputless, call, { clock, random });
    return {
      callId: id,
      flow: formatAllows(services.format(), "limited-expiry") ? flow : undefined,
    };
  }

  /**
   * Proposes one step of background work on objects, and waits until it is applied. Resolves with
   * false, after a pause, if the log does not accept it.
   */
  async #apply(step: CatalogueStep, objectCount: number): Promise<boolean> {
    const { signal } = this.#closed;
    signal.throwIfAborted();
    const apply = async () => {
      // Prefetch the objects' rows before proposing. Once the record is in the log, later calls
      // would have to wait for these reads.
      await preloadObjectRows(step, this.#context.store, READ_OBJECTS);
      signal.throwIfAborted();
      return this.#context.apply({ kind: "tend-objects", step });
    };
    const isApplied = await (objectCount === 0
      ? apply()
      : this.#context.services.pace.run(apply, signal));
    if (!isApplied) await this.#pause();
    return isApplied;
  }

  #pause(): Promise<void> {
    return sleep(this.#context.services.scheduler, RETRY_MS, this.#closed.signal);
  }
}
