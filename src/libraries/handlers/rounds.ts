/** Runs operations on an attempt's loop, and decides when the handler sees the end of each. */
import { AsyncResource } from "node:async_hooks";
import type { Context, Duration } from "@restatedev/restate-sdk/fetch";
import { ORDER, ORDER_HEADER } from "#core/model/library-order";
import type { Operation } from "#libraries/client/operation";
import { warnOnce } from "#libraries/client/options";
import { Branches } from "./branches.ts";
import { CancelledError, TimeoutError } from "./errors.ts";
import { Loop, type LoopOwner } from "./loop.ts";
import { catchingRejections } from "./rejections.ts";
import type { SdkPromise } from "./sdk-internals.ts";

const UNAWAITED =
  "has ended before all of its steps. Unless a race or an error has left them behind, " +
  "await them: use map, not forEach";

type Outcome = { readonly value: unknown } | { readonly error: unknown };
type Awaitable = Promise<unknown> & SdkPromise;

/** The operations that a handler has begun together, in that order. */
interface Round {
  readonly tasks: readonly Task[];
  /** These have not ended. A failure of any task waits for them. */
  readonly steps: Set<Task>;
  hasReported: boolean;
}

/** An operation, from its creation to its report. */
export class Task {
  readonly operation: Operation<unknown>;
  readonly isStep: boolean;
  /** The type is spelled out, since users' projects may compile without ES2024. */
  readonly result: {
    readonly promise: Promise<unknown>;
    readonly resolve: (value: unknown) => void;
    readonly reject: (reason?: unknown) => void;
  } = Promise.withResolvers();
  /** The async context of the place where the handler has made the operation. */
  readonly scope = new AsyncResource("StetOperation");
  readonly timeout: Duration | number | undefined;
  deadline: Awaitable | undefined;
  round: Round | undefined;
  awaited: Awaitable | undefined;
  outcome: Outcome | undefined;
  isCancelled = false;
  isReported = false;

  constructor(operation: Operation<unknown>, isStep: boolean, timeout?: Duration | number) {
    this.operation = operation;
    this.timeout = timeout;
    this.isStep = isStep;
  }
}

/**
 * A success is reported at once. A failure waits for the steps of its round, so that the `catch`
 * around a `Promise.all` can undo them. In the old order, every outcome waits for its whole round.
 */
export class Rounds implements LoopOwner {
  readonly loop: Loop;
  readonly branches: Branches;
  readonly isOldOrder: boolean;
  isInOperation = false;
  /** Counts the cancellations that the handler has got. */
  cancellations = 0;
  /** These tasks have been made, and never awaited. */
  readonly unawaited = new Set<Task>();
  /** Counts the steps that the handler has begun. */
  stepCount = 0;
  readonly #context: Context;
  #collected: Task[] = [];
  /** These tasks wait for a promise, in the order in which they began to. */
  readonly #waiting = new Set<Task>();
  /** Is set once the handler has ended. */
  #onQuiet: (() => void) | undefined;

  constructor(context: Context) {
    const order = context.request().headers.get(ORDER_HEADER);
    if (![undefined, "2", ORDER].includes(order)) {
      throw new Error(`This call needs a newer stet-library: its journal has the order ${order}`);
    }
    this.isOldOrder = order === undefined;
    this.#context = context;
    this.loop = new Loop(context, this);
    this.branches = new Branches(this.loop);
  }

  /** Runs a handler. Its end waits for what has to be recorded first. */
  async host<T>(handler: () => Promise<T>, isFinal: (error: unknown) => boolean): Promise<T> {
    let retried: Error | undefined;
    try {
      const result = await catchingRejections(handler, {
        isOwn: () => this.loop.action === undefined,
        warn: (error) => this.loop.log("A branch has failed unnoticed", error),
      });
      const open = [...this.#collected, ...this.#waiting];
      if (open.some(({ isStep, isReported }) => isStep && !isReported)) this.#warnOfUnawaited();
      return result;
    } catch (error) {
      if (!isFinal(error)) retried = new Error("The handler has failed");
      throw error;
    } finally {
      if (retried === undefined && !this.loop.hasFault) await this.#finishSteps();
      else await this.loop.drain(retried ?? new Error("The handler has ended"));
    }
  }

  /** Adds a task to the next round. */
  start(task: Task): Promise<unknown> {
    if (this.#onQuiet !== undefined) this.#warnOfUnawaited();
    else if (this.loop.admits()) this.#collected.push(task);
    return task.result.promise;
  }

  begin(): boolean {
    const tasks = this.#collected;
    if (tasks.length === 0 || this.#onQuiet !== undefined) return false;
    this.#collected = [];
    const steps = new Set(tasks.filter(({ isStep }) => isStep || this.isOldOrder));
    const round = { tasks, steps, hasReported: false };
    for (const task of tasks) task.round = round;
    this.stepCount += tasks.filter(({ isStep }) => isStep).length;
    for (const task of tasks) {
      if (task.timeout !== undefined) this.#limit(task, task.timeout);
      this.#resume(task, { value: undefined });
    }
    return true;
  }

  cancel(): void {
    this.cancellations++;
    const error = new CancelledError();
    const tasks = [...this.#waiting];
    for (const round of this.isOldOrder ? [] : new Set(tasks.map((task) => task.round))) {
      for (const held of round?.tasks ?? []) held.outcome &&= { error };
    }
    for (const task of tasks) {
      task.isCancelled = true;
      this.#resume(task, { error });
    }
  }

  /** Nothing tells a forgotten branch from the loser of a race, so this refuses neither. */
  #warnOfUnawaited(): void {
    const { service, handler } = this.#context.request().target;
    warnOnce(`${service}/${handler} ${UNAWAITED}`);
  }

  #limit(task: Task, timeout: Duration | number): void {
    task.deadline = this.#context.sleep(timeout) as unknown as Awaitable;
    // A cancellation rejects the sleep, and reaches the task by itself.
    task.deadline.then(
      () => this.#timeOut(task),
      () => undefined,
    );
  }

  #timeOut(task: Task): void {
    if (task.outcome !== undefined || task.isReported) return;
    const error = new TimeoutError();
    // The operation cleans up by itself, and nothing waits for that.
    this.#report(task, { error });
    this.#resume(task, { error });
    this.#release(task);
  }

  #resume(task: Task, outcome: Outcome): void {
    if (task.awaited !== undefined) this.loop.forget(task.awaited);
    task.awaited = undefined;
    this.#waiting.delete(task);
    const { operation, scope } = task;
    try {
      this.isInOperation = true;
      const next = scope.runInAsyncScope(() =>
        "error" in outcome ? operation.throw(outcome.error) : operation.next(outcome.value),
      );
      if (next.done) task.outcome = { value: next.value };
      else this.#await(task, next.value as Awaitable);
    } catch (error) {
      task.outcome = { error };
    } finally {
      this.isInOperation = false;
    }
    if (task.outcome !== undefined) this.#release(task);
  }

  #await(task: Task, promise: Awaitable): void {
    const resume = (outcome: Outcome) => {
      if (task.awaited === promise) this.#resume(task, outcome);
    };
    task.awaited = promise;
    this.#waiting.add(task);
    promise.then(
      (value) => resume({ value }),
      (error: unknown) => resume({ error }),
    );
    // The SDK names a promise only when it is first awaited.
    this.loop.onAwait(promise);
  }

  /** Reports the outcomes that are due, now that this task has ended or run out of time. */
  #release(task: Task): void {
    if (task.deadline !== undefined) this.loop.forget(task.deadline);
    const { tasks, steps } = task.round as Round;
    const wasLast = steps.delete(task) && steps.size === 0;
    const isEarly = ({ outcome }: Task) => !this.isOldOrder && outcome && "value" in outcome;
    // The failures that were held come before the success that they have waited for.
    const held = wasLast ? tasks.filter((each) => !isEarly(each)) : [];
    for (const each of steps.size === 0 || isEarly(task) ? [...held, task] : []) {
      if (each.outcome !== undefined) this.#report(each, each.outcome);
    }
    if (!this.#waiting.values().some((each) => !each.isReported)) this.#onQuiet?.();
  }

  #report(task: Task, outcome: Outcome): void {
    if (task.isReported) return;
    task.isReported = true;
    if (this.#onQuiet !== undefined) return;
    if ("error" in outcome) task.result.reject(outcome.error);
    else task.result.resolve(outcome.value);
    // A step that has run out of time is no winner of a race.
    if (task.outcome !== undefined) (task.round as Round).hasReported = true;
  }

  /**
   * Waits for the steps that have lost a race within their round, since those always finish, and
   * for the cancelled ones that still clean up. Those may need the permits of the other steps,
   * which therefore stop and clean up meanwhile. All else stops with the attempt.
   */
  #finishSteps(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onQuiet = resolve;
    if (this.unawaited.size > 0) this.#warnOfUnawaited();
    const finishes = ({ isStep, isReported, isCancelled, round }: Task) =>
      isStep && !isReported && (isCancelled || round?.hasReported === true);
    const hasToWait = this.#waiting.values().some(finishes);
    for (const task of this.#waiting) if (!hasToWait || !task.isStep) this.#waiting.delete(task);
    const steps = [...this.#waiting];
    this.loop.keep(new Set(steps.flatMap(({ awaited, deadline }) => [awaited, deadline])));
    for (const task of steps.filter((each) => !finishes(each))) this.#timeOut(task);
    if (!hasToWait) resolve();
    return promise;
  }
}
