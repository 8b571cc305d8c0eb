/** Turns the library's operations into the promises that a handler gets. */
import type { RestatePromise } from "@restatedev/restate-sdk/fetch";
import { type Operation, runAlone, wait } from "#libraries/client/operation";
import { durationMs, UseInStepError } from "./checks.ts";
import type { Job } from "./job.ts";
import { type Rounds, Task } from "./rounds.ts";
import type { Timed } from "./steps.ts";

/** Each context has one: that of the handler, and that of each `stoppable` block. */
export class Scheduler {
  /** A mocked context has none, so each of its operations runs by itself. */
  readonly job: Job | undefined;
  readonly rounds: Rounds | undefined;
  /** Throws if a cancellation has stopped the context's block. */
  readonly requireGoing: () => void;

  constructor(job?: Job, requireGoing: () => void = () => undefined) {
    this.job = job;
    this.rounds = job?.rounds;
    this.requireGoing = requireGoing;
  }

  /** Returns a promise that starts the operation when it is awaited, as the SDK's `run` does. */
  schedule<T>(operation: Operation<T>): Promise<T> {
    const task = new Task(operation, false);
    return this.#whenAwaited(task, () => this.#start<T>(task, "An approval or a read"));
  }

  step<T>(operation: Operation<unknown>, { timeout }: Timed = {}): Promise<T> {
    const task = new Task(operation, true, timeout);
    return this.#whenAwaited(task, async () => {
      const ms = timeout === undefined ? 0 : durationMs(timeout ?? Number.NaN);
      if (ms >= 0 && Number.isFinite(ms)) return this.#start(task, "A step");
      throw new TypeError("A step has no valid timeout. Give it a time such as { seconds: 5 }");
    });
  }

  around<Run, T>(name: string, action: (run: Run) => T | Promise<T>) {
    return (run: Run) => this.job?.around<T>(name, () => action(run)) ?? action(run);
  }

  /** Lets the handler await a call that it has made, beside operations or not at all. */
  track<T>(call: RestatePromise<T>): Promise<T> {
    return lazy(() => {
      if (this.rounds?.loop.action !== undefined) return call;
      return this.#start<T>(new Task(wait(call), false), "A call");
    });
  }

  /**
   * @param isNested true for a use that not even the action of `context.run` may make
   * @throws TypeError inside an action, which a replay skips
   */
  requireUsable(use: string, isNested = false): void {
    const action = this.rounds?.loop.action;
    if (action === "step" || (action === "run" && isNested)) {
      const remedy = "A replay skips its action, so use the context before or after it";
      throw new UseInStepError(`${use} cannot be used inside a step. ${remedy}`);
    }
    this.requireGoing();
  }

  #whenAwaited<T>(task: Task, start: () => Promise<T>): Promise<T> {
    this.rounds?.unawaited.add(task);
    return lazy(() => {
      this.rounds?.unawaited.delete(task);
      return start();
    });
  }

  async #start<T>(task: Task, use: string): Promise<T> {
    this.requireUsable(use, true);
    return (await (this.rounds?.start(task) ?? runAlone(task.operation))) as T;
  }
}

/** Returns a promise that calls `start` when it is first awaited. */
function lazy<T>(start: () => Promise<T>): Promise<T> {
  let started: Promise<T> | undefined;
  const get = () => (started ??= start());
  return {
    // biome-ignore lint/suspicious/noThenProperty: it is a promise
    then: (onValue, onError) => get().then(onValue, onError),
    catch: (onError) => get().catch(onError),
    finally: (onEnd) => get().finally(onEnd),
    [Symbol.toStringTag]: "Promise",
  };
}
