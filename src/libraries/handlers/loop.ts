/** The one loop in which an attempt waits for all promises of its context. */
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import type { Context } from "@restatedev/restate-sdk/fetch";
import { shortScheduler } from "#async/timers";
import { rest } from "./rest.ts";
import {
  type Future,
  handlesOf,
  type Retry,
  type Sdk,
  type SdkListener,
  type SdkPromise,
  takeOver,
  type Use,
} from "./sdk-internals.ts";

/** A long replay lets the other calls of its process run this often. */
const TURN_MS_MAX = 50;
/** A retry waits this long for the actions beside it, since one of them may wait for that retry. */
const HOLD_MS_MAX = 60_000;
const UNBILLED = / stet\.unbilled=\S+/;
const BUSY = /^PROVIDER_BUSY: (?:.* retry-after-ms=(\d+))?/;
const FOREIGN_AWAIT =
  "The handler used its context after it had awaited a timer, a request or the like, while it " +
  "still awaited a step, a call or a sleep. A replay could not repeat that order. Move that " +
  "await into a step. To bound a wait, give it a timeout instead of a race with a sleep";
const USE_IN_RUN =
  "The action of context.run has used the context. A replay skips the action, and then fails";

/** The run whose action has started the present code. */
const actions = new AsyncLocalStorage<Run>();

interface Run {
  readonly loop: Loop;
  /** True for a run of the library's operations, and false for `context.run`. */
  readonly isStep: boolean;
  /** The async context of the place where the handler has made the run. */
  readonly scope: AsyncResource;
}

interface Wait {
  readonly promise: SdkPromise;
  readonly future: Future;
  readonly handles: readonly number[];
}

/** Why the loop takes no more results. It ends once the running actions are recorded. */
interface Fault {
  readonly error: Error;
  /** While this is true, the loop also waits for one result, so that the retry gets further. */
  awaitsResult: boolean;
  end(): void;
}

export interface LoopOwner {
  /** True for the order of version 0.5.0, in which a handler rests for a whole turn. */
  readonly isOldOrder: boolean;
  /** True while the library's code runs, and not the handler's. */
  readonly isInOperation: boolean;
  /** Begins the operations that the handler has awaited. Returns false if there were none. */
  begin(): boolean;
  /** Is called before any other promise learns of a cancellation. */
  cancel(): void;
}

/**
 * The core reads results in the journal's order, and stops at the first one that is awaited. The
 * loop gives the handler one result at a time, and lets it rest before it asks for the next. So the
 * journal alone decides what a handler sees when, and each replay repeats that.
 */
export class Loop implements SdkListener {
  readonly #context: Context;
  readonly #owner: LoopOwner;
  readonly #sdk: Sdk;
  /**
   * Every second attempt does all that helps a handler with foreign awaits to its end. The others
   * fail early, so that people see the cause.
   */
  readonly #isPatient: boolean;
  /** These promises are awaited, in this order. */
  readonly #awaited = new Set<SdkPromise>();
  /** A run moves from `#announced` through `#due` to `#running`. */
  readonly #announced = new Map<number, Run>();
  readonly #due = new Set<number>();
  readonly #running = new Map<number, Run>();
  /** A failure that ends the attempt waits here, or the actions beside it would run again. */
  readonly #retries = new Map<number, Retry & { isStep: boolean; untilMs: number }>();
  /** The handler may use its context in all states but `waiting` and `failed`. */
  #state: "idle" | "delivering" | "waiting" | "failed" | "ended" = "delivering";
  #isAfterIdle = false;
  #fault: Fault | undefined;
  #hasWarned = false;
  #strays = 0;

  constructor(context: Context, owner: LoopOwner) {
    this.#context = context;
    this.#owner = owner;
    this.#sdk = takeOver(context, this);
    const attempt = Number(context.request().attemptHeaders.get("stet-attempt"));
    this.#isPatient = owner.isOldOrder || attempt % 2 === 0;
    void this.#run();
  }

  /** Tells whether the present code belongs to an action of this attempt. */
  get action(): "step" | "run" | undefined {
    const run = actions.getStore();
    if (run?.loop !== this) return undefined;
    return run.isStep ? "step" : "run";
  }

  get isReplaying(): boolean {
    return this.#sdk.isReplaying();
  }

  /** Counts the foreign awaits after which the handler has used its context, or is about to. */
  get strays(): number {
    return this.#strays + Number(this.#state !== "delivering");
  }

  /**
   * Returns whether the handler may change what it has written or awaits, since a replay does that
   * at the same point. If it may not, the attempt fails.
   */
  admits(use: Use = {}): boolean {
    if (this.#state === "ended") return true;
    this.#strays = this.strays;
    if (this.#state === "idle") void this.#run();
    if (this.#state === "delivering") return this.#fault === undefined;
    this.#warn(this.action === undefined ? FOREIGN_AWAIT : USE_IN_RUN);
    // What the handler awaits may depend on a write, and the plain SDK would make that too.
    const mayDepend = () =>
      this.#owner.isOldOrder ||
      !this.#listWaits().every(({ handles }) => handles.every(this.#sdk.isSleep));
    const isTolerated =
      this.#isPatient && use.isOneWay === true && this.#running.size === 0 && mayDepend();
    if (this.action === undefined && !isTolerated) this.#noteForeignAwait();
    this.#sdk.wake();
    return this.#fault === undefined;
  }

  onAwait(promise: SdkPromise): void {
    if (promise.unresolvedFuture() !== null && this.admits()) this.#awaited.add(promise);
  }

  forget(promise: SdkPromise): void {
    this.#awaited.delete(promise);
  }

  /** Stops waiting for all other promises. */
  keep(promises: ReadonlySet<unknown>): void {
    for (const promise of this.#awaited) if (!promises.has(promise)) this.#awaited.delete(promise);
    this.#sdk.wake();
  }

  /**
   * Takes no more results, and resolves once the running actions are recorded. It never resolves if
   * the attempt fails for another cause.
   */
  drain(error: Error): Promise<void> {
    if (this.#fault === undefined && this.#running.size === 0) return Promise.resolve();
    if (this.#state === "idle") void this.#run();
    return new Promise((end) => this.#stop({ error, awaitsResult: false, end }));
  }

  /** Takes no more results, and admits the library's last write. */
  end(): void {
    if (!this.#isOver) this.#state = "ended";
  }

  get hasFault(): boolean {
    return this.#fault !== undefined;
  }

  refuseWrite(use: Use): Error | undefined {
    if (use.isEnd !== true) return this.admits(use) ? undefined : this.#fault?.error;
    if (this.#fault !== undefined && !this.#isOver) return this.#fault.error;
    this.#state = "ended";
    return undefined;
  }

  onRun(handle: number): void {
    const scope = new AsyncResource("StetRun");
    this.#announced.set(handle, { loop: this, isStep: this.#owner.isInOperation, scope });
  }

  onRunEnd(handle: number, retry?: Retry): void {
    const isStep = this.#running.get(handle)?.isStep === true;
    this.#running.delete(handle);
    if (retry === undefined) return;
    this.#retries.set(handle, { ...retry, isStep, untilMs: Date.now() + HOLD_MS_MAX });
    // The SDK wakes a loop that runs. An idle one has to report the failure too.
    if (this.#state === "idle") this.#retry();
  }

  get #isOver(): boolean {
    return this.#state === "ended" || this.#state === "failed";
  }

  async #run(): Promise<void> {
    try {
      await this.#deliver();
      this.#isAfterIdle = false;
      for (let turnMs = Date.now(); !this.#isOver;) {
        const waits = this.#listWaits();
        if (waits.length === 0 && this.#fault === undefined) return this.#idle();
        if (!(await this.#advance(waits))) await this.#wait(waits);
        else if (this.#isPatient || Date.now() - turnMs < TURN_MS_MAX) continue;
        else await setImmediate();
        turnMs = Date.now();
      }
    } catch (error) {
      this.fail(error);
    }
  }

  #listWaits(): Wait[] {
    const waits: Wait[] = [];
    for (const promise of this.#awaited) {
      const future = promise.unresolvedFuture();
      if (future === null) this.#awaited.delete(promise);
      else waits.push({ promise, future, handles: handlesOf(future) });
    }
    return waits;
  }

  /** Gives the handler the next results or a cancellation. Returns false if there is neither. */
  async #advance(waits: readonly Wait[]): Promise<boolean> {
    const fault = this.#fault;
    if (fault !== undefined && waits.length === 0) fault.awaitsResult = false;
    if (fault?.awaitsResult === false) return false;
    const futures = waits.map(({ future }) => future);
    const progress = this.#sdk.progress(futures, this.#due);
    if (progress === "waiting") return false;
    if (fault !== undefined) fault.awaitsResult = false;
    else if (progress === "cancelled") await this.#deliver(() => this.#cancel());
    else {
      for (const { promise, handles } of waits) {
        if (this.#isOver || this.#fault !== undefined) break;
        if (this.#awaited.has(promise) && handles.some(this.#sdk.isCompleted))
          await this.#deliver(() => promise.tryComplete());
      }
    }
    return true;
  }

  #cancel(): void {
    const before = [...this.#awaited];
    this.#owner.cancel();
    for (const promise of before) if (this.#awaited.delete(promise)) promise.tryCancel();
  }

  /** Lets the handler run until it rests, and begins the operations that it has awaited. */
  async #deliver(action?: () => unknown): Promise<void> {
    this.#state = "delivering";
    await action?.();
    // The branches whose foreign awaits end in one turn go on together.
    do await (this.#owner.isOldOrder || this.#isAfterIdle ? setImmediate() : rest());
    while (!this.#isOver && this.#fault === undefined && this.#owner.begin());
    if (!this.#isOver) this.#state = "waiting";
  }

  async #wait(waits: readonly Wait[]): Promise<void> {
    const handles = new Set(waits.flatMap((wait) => wait.handles));
    const isAwaited = (handle: number) => handles.has(handle);
    this.#giveUpRetries(isAwaited);
    const isBusy = this.#running.keys().some(isAwaited);
    const [held] = this.#retries.values();
    if (held !== undefined && (!isBusy || Date.now() >= held.untilMs)) return this.#retry();
    if (!isBusy && this.#fault?.awaitsResult === false) {
      this.#state = "failed";
      return this.#fault.end();
    }
    await this.#sdk.flush();
    const due = this.#retries.size > 0 ? [] : [...this.#due].filter(isAwaited);
    // The core names due runs in an order that varies. Their handles have the order of the code.
    due.sort((a, b) => a - b);
    // The announcements leave the process first, since an action may block it.
    if (due.length > 0) await setImmediate();
    if (!this.#isOver) for (const handle of due) this.#start(handle);
    const timer = held && shortScheduler.after(held.untilMs - Date.now(), this.#sdk.wake);
    await this.#sdk.nextEvent();
    timer?.cancel();
    await rest();
  }

  #start(handle: number): void {
    // The handler may have made the run before it called `extend`.
    const run = this.#announced.get(handle) ?? {
      loop: this,
      isStep: false,
      scope: new AsyncResource("StetRun"),
    };
    this.#announced.delete(handle);
    this.#due.delete(handle);
    this.#running.set(handle, run);
    run.scope.runInAsyncScope(() => actions.run(run, this.#sdk.startRun, handle));
  }

  #idle(): void {
    this.#state = "idle";
    this.#isAfterIdle = true;
    this.#retry();
    this.#sdk.flush().catch((error: unknown) => this.fail(error));
  }

  #retry(): void {
    if (this.#state === "idle") this.#giveUpRetries(() => false);
    // Stet hears only of the first failure, so that has the longest delay, and names all permits.
    const retries = [...this.#retries.values()].sort((a, b) => waitOf(b) - waitOf(a));
    this.#retries.clear();
    const unbilled = retries.flatMap(({ message }) => UNBILLED.exec(message) ?? []);
    for (const { message, report } of retries) {
      report(unbilled.filter((token) => !message.includes(`${token} `)).join(""));
    }
  }

  /** A step that was cancelled or has run out of time needs no retry. */
  #giveUpRetries(isAwaited: (handle: number) => boolean): void {
    for (const [handle, { isStep, giveUp }] of this.#retries) {
      if (isStep && !isAwaited(handle) && this.#retries.delete(handle)) giveUp();
    }
  }

  #noteForeignAwait(): void {
    const error = new Error(FOREIGN_AWAIT);
    this.#stop({ error, awaitsResult: this.#isPatient, end: () => this.#sdk.failAttempt(error) });
  }

  #stop(fault: Fault): void {
    this.#fault ??= fault;
    this.#sdk.wake();
  }

  fail(error: unknown): void {
    if (this.#isOver) return;
    this.#state = "failed";
    this.#sdk.failAttempt(error);
  }

  #warn(problem: string): void {
    if (!this.#hasWarned) this.log(problem);
    this.#hasWarned = true;
  }

  /** The context's own console says nothing during a replay, or after a suspension. */
  log(problem: string, ...details: unknown[]): void {
    const { id, target } = this.#context.request();
    // biome-ignore lint/suspicious/noConsole: the library has no other log here
    console.warn("%s", `[stet] ${target} ${id}: ${problem}`, ...details);
  }
}

/** Returns the delay that a busy provider has asked for, and -1 for any other failure. */
function waitOf({ message }: Retry): number {
  const found = BUSY.exec(message);
  return found === null ? -1 : Number(found[1] ?? 0);
}
