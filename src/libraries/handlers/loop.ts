/** The one loop in which an attempt waits for all promises of its context. */
import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { type Context, TerminalError } from "@restatedev/restate-sdk/fetch";
import { rest } from "./rest.ts";
import {
  type Future,
  handlesOf,
  type Sdk,
  type SdkListener,
  type SdkPromise,
  takeOver,
} from "./sdk-internals.ts";

/** A long replay lets the other calls of its process run this often. */
const TURN_MS_MAX = 50;
const FOREIGN_AWAIT =
  "The handler used its context after it had awaited a timer, a request or the like, while it " +
  "still awaited a step, a call or a sleep. A replay could not repeat that order. Move that " +
  "await into a step. To bound a wait, use orTimeout instead of a race with a sleep";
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
  readonly #running = new Set<number>();
  /** A failure that ends the attempt waits here, or the actions beside it would run again. */
  readonly #retries: (() => void)[] = [];
  /** The handler may use its context in all states but `waiting` and `failed`. */
  #state: "idle" | "delivering" | "waiting" | "failed" | "ended" = "delivering";
  /** The names of the steps that followed the last foreign await directly. */
  readonly #namesAfterIdle = new Set<string>();
  #isAfterIdle = false;
  #fault: Fault | undefined;
  #hasWarned = false;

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

  /**
   * Returns whether the handler may change what it has written or awaits, since a replay does that
   * at the same point. If it may not, the attempt fails.
   *
   * @param name the name of the step that it begins
   */
  admits(name?: string): boolean {
    if (this.#state === "ended") return true;
    if (this.#state === "idle") void this.#run();
    if (this.#state === "delivering") {
      if (this.#isAfterIdle && name !== undefined) this.#namesAfterIdle.add(name);
    } else if (this.action === undefined) this.#noteForeignAwait(name);
    else {
      this.#warn(USE_IN_RUN);
      this.#sdk.wake();
    }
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

  get hasFault(): boolean {
    return this.#fault !== undefined;
  }

  refuseWrite({ runName, isEnd }: Parameters<SdkListener["refuseWrite"]>[0]): Error | undefined {
    if (!isEnd) return this.admits(runName) ? undefined : this.#fault?.error;
    if (this.#fault !== undefined && !this.#isOver) return this.#fault.error;
    this.#state = "ended";
    return undefined;
  }

  onRun(handle: number): void {
    const scope = new AsyncResource("StetRun");
    this.#announced.set(handle, { loop: this, isStep: this.#owner.isInOperation, scope });
  }

  onRunEnd(handle: number, retry?: () => void): void {
    this.#running.delete(handle);
    if (retry === undefined) return;
    this.#retries.push(retry);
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
      for (let turnMs = Date.now(); !this.#isOver; ) {
        const waits = this.#listWaits();
        if (waits.length === 0 && this.#fault === undefined) return this.#idle();
        if (!(await this.#advance(waits))) await this.#wait(waits);
        else if (this.#isPatient || Date.now() - turnMs < TURN_MS_MAX) continue;
        else await setImmediate();
        turnMs = Date.now();
      }
    } catch (error) {
      this.#fail(error);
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
    do await (this.#owner.isOldOrder ? setImmediate() : rest());
    while (!this.#isOver && this.#fault === undefined && this.#owner.begin());
    if (!this.#isOver) this.#state = "waiting";
  }

  async #wait(waits: readonly Wait[]): Promise<void> {
    const handles = new Set(waits.flatMap((wait) => wait.handles));
    const isAwaited = (handle: number) => handles.has(handle);
    if (!this.#running.values().some(isAwaited)) {
      if (this.#retries.length > 0) return this.#retry();
      if (this.#fault?.awaitsResult === false) {
        this.#state = "failed";
        return this.#fault.end();
      }
    }
    await this.#sdk.flush();
    const due = this.#retries.length > 0 ? [] : [...this.#due].filter(isAwaited);
    // The announcements leave the process first, since an action may block it.
    if (due.length > 0) await setImmediate();
    if (!this.#isOver) for (const handle of due) this.#start(handle);
    await this.#sdk.nextEvent();
    await rest();
  }

  #start(handle: number): void {
    const run = this.#announced.get(handle) as Run;
    this.#announced.delete(handle);
    this.#due.delete(handle);
    this.#running.add(handle);
    run.scope.runInAsyncScope(() => actions.run(run, this.#sdk.startRun, handle));
  }

  #idle(): void {
    this.#state = "idle";
    this.#isAfterIdle = true;
    this.#namesAfterIdle.clear();
    this.#retry();
    this.#sdk.flush().catch((error: unknown) => this.#fail(error));
  }

  #retry(): void {
    for (const report of this.#retries.splice(0)) report();
  }

  #noteForeignAwait(name: string | undefined): void {
    if (this.#fault !== undefined) return;
    this.#warn(FOREIGN_AWAIT);
    // Two steps of one name have raced for their place in the journal, and could swap in a retry.
    const error =
      name !== undefined && this.#namesAfterIdle.has(name)
        ? new TerminalError(`Two steps "${name}" could get each other's result. ${FOREIGN_AWAIT}`)
        : new Error(FOREIGN_AWAIT);
    this.#stop({ error, awaitsResult: this.#isPatient, end: () => this.#sdk.failAttempt(error) });
  }

  #stop(fault: Fault): void {
    this.#fault ??= fault;
    this.#sdk.wake();
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#state = "failed";
    this.#sdk.failAttempt(error);
  }

  /** The context's own console says nothing during a replay, or after a suspension. */
  #warn(problem: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const { id, target } = this.#context.request();
    // biome-ignore lint/suspicious/noConsole: the library has no other log here
    console.warn(`[stet] ${target} ${id}: ${problem}`);
  }
}
