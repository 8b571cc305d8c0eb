/** Runs a handler's operations side by side, in an order that each replay repeats. */
import { setImmediate } from "node:timers/promises";
import { RestatePromise } from "@restatedev/restate-sdk/fetch";
import { type Operation, wait } from "#libraries/client/operation";

/** An operation that has begun. */
interface Task {
  readonly operation: Operation<unknown>;
  readonly result: PromiseWithResolvers<unknown>;
  /** Whether the operation may still write journal entries. */
  readonly writes: boolean;
}

type Outcome = { readonly value: unknown } | { readonly error: unknown };

/**
 * An operation has several journal entries, so `Promise.all` over async functions would write them
 * in the order in which they happen to finish, and a replay would differ. The scheduler instead
 * collects the operations that a handler awaits together, and always waits for all of them with one
 * race of the SDK, whose winner the journal determines. It reports their results only when the last
 * has ended, so the handler never writes entries between theirs.
 */
export class Scheduler {
  #collected: Task[] = [];
  #isBusy = false;

  /** Returns a promise that starts the operation when it is awaited, as the SDK's `run` does. */
  schedule<T>(operation: Operation<T>): Promise<T> {
    return lazy(() => this.#start(operation, true));
  }

  /**
   * Lets the handler await a call that it has made, beside operations or not at all. The call
   * writes no further entries, so the handler may use its context meanwhile.
   */
  track<T>(call: RestatePromise<T>): Promise<T> {
    return lazy(() => (this.#isBusy ? call : this.#start(wait(call), false)));
  }

  /** @throws TypeError if the handler uses its context while operations are running */
  requireIdle(use: string): void {
    if (!this.#isBusy) return;
    throw new TypeError(
      `${use} cannot be used inside a step, or beside a step or an approval that has not ended. ` +
        "Await those first; Promise.all may combine them only with each other",
    );
  }

  /** Calls back the handler's code in the middle of an operation, and lets it use the context. */
  callHandler(callback: () => unknown): unknown {
    this.#isBusy = false;
    try {
      return callback();
    } finally {
      this.#isBusy = true;
    }
  }

  async #start<T>(operation: Operation<T>, writes: boolean): Promise<T> {
    this.requireIdle("A step or an approval");
    const result = Promise.withResolvers();
    if (this.#collected.push({ operation, result, writes }) === 1) void this.#runCollected();
    return (await result.promise) as T;
  }

  async #runCollected(): Promise<void> {
    // The other operations of a `Promise.all` join in later microtasks.
    await setImmediate();
    const tasks = this.#collected.splice(0);
    const writes = tasks.some((task) => task.writes);
    if (writes) this.#isBusy = true;
    const outcomes = await runTogether(tasks.map(({ operation }) => operation));
    if (writes) this.#isBusy = false;
    for (const { operation, result } of tasks) {
      const outcome = outcomes.get(operation) as Outcome;
      if ("error" in outcome) result.reject(outcome.error);
      else result.resolve(outcome.value);
    }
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

async function runTogether(operations: readonly Operation<unknown>[]) {
  const ended = new Map<Operation<unknown>, Outcome>();
  const waiting = new Map<Operation<unknown>, RestatePromise<[Operation<unknown>, Outcome]>>();
  const resume = (operation: Operation<unknown>, outcome: Outcome): void => {
    waiting.delete(operation);
    try {
      const next =
        "error" in outcome ? operation.throw(outcome.error) : operation.next(outcome.value);
      if (next.done) return void ended.set(operation, { value: next.value });
      const awaited = next.value as RestatePromise<unknown>;
      waiting.set(
        operation,
        awaited.map((value, error) => [operation, error === undefined ? { value } : { error }]),
      );
    } catch (error) {
      ended.set(operation, { error });
    }
  };
  for (const operation of operations) resume(operation, { value: undefined });
  while (waiting.size > 0) {
    try {
      resume(...(await RestatePromise.race([...waiting.values()])));
    } catch (error) {
      // The invocation was cancelled. The SDK says so once, and each operation has to clean up.
      for (const operation of [...waiting.keys()]) resume(operation, { error });
    }
  }
  return ended;
}
