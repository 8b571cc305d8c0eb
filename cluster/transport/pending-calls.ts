import { ChurningMap } from "#base/churning-map";
import type { ScheduledCall, Scheduler } from "#base/clock";
import { ClusterError } from "#base/cluster-error";
import type { NodeCallOptions } from "./node-calls.ts";

/** The service and node of a call, for error messages. */
export interface CallTarget {
  readonly service: string;
  /** The name by which error messages refer to the called node. */
  readonly node: string;
}

interface PendingCall {
  resolve(payload: Uint8Array): void;
  reject(error: Error): void;
  timer: ScheduledCall | undefined;
  /** Removes the abort listener from the call's signal. */
  stopListening: (() => void) | undefined;
}

/**
 * Tracks outgoing calls that wait for a response. Each call ends exactly once: by its response, its
 * timeout, its abort signal or the loss of the connection.
 */
export class PendingCalls {
  readonly #scheduler: Scheduler;
  /** Notifies the remote node that the caller has stopped waiting. */
  readonly #onGivenUp: (id: number) => void;
  readonly #calls = new ChurningMap<number, PendingCall>();
  #lastId = 0;

  constructor(scheduler: Scheduler, onGivenUp: (id: number) => void) {
    this.#scheduler = scheduler;
    this.#onGivenUp = onGivenUp;
  }

  get count(): number {
    return this.#calls.size;
  }

  /** Registers a call, and passes its id to `send` synchronously. */
  add(
    target: CallTarget,
    { timeoutMs, signal, caller }: NodeCallOptions,
    send: (id: number) => void,
  ): Promise<Uint8Array> {
    if (signal?.aborted) return Promise.reject(abandoned(target));
    const id = ++this.#lastId;
    const result = new Promise<Uint8Array>((resolve, reject) => {
      this.#calls.set(id, { resolve, reject, timer: undefined, stopListening: undefined });
    });
    const call = this.#calls.get(id) as PendingCall;
    if (timeoutMs !== undefined) {
      call.timer = this.#scheduler.after(timeoutMs, () => {
        this.#giveUp(id, timedOut(target, timeoutMs));
      });
    }
    if (signal !== undefined) {
      const abandon = () => this.#giveUp(id, abandoned(target));
      signal.addEventListener("abort", abandon, { once: true });
      call.stopListening = () => signal.removeEventListener("abort", abandon);
    }
    send(id);
    caller?.onAbandoned(() => this.#giveUp(id, abandoned(target)));
    return result;
  }

  /** Resolves a call with its response. Does nothing if the call has already ended. */
  resolve(id: number, payload: Uint8Array): void {
    this.#take(id)?.resolve(payload);
  }

  /** Rejects a call with an error. Does nothing if the call has already ended. */
  reject(id: number, error: Error): void {
    this.#take(id)?.reject(error);
  }

  /** Rejects all pending calls, each with a newly created error. */
  rejectAll(makeError: () => Error): void {
    for (const id of this.#calls.keys()) this.#take(id)?.reject(makeError());
  }

  #giveUp(id: number, error: ClusterError): void {
    const call = this.#take(id);
    if (call === undefined) return;
    call.reject(error);
    this.#onGivenUp(id);
  }

  #take(id: number): PendingCall | undefined {
    const call = this.#calls.take(id);
    if (call === undefined) return undefined;
    call.timer?.cancel();
    call.stopListening?.();
    return call;
  }
}

function timedOut({ service, node }: CallTarget, timeoutMs: number): ClusterError {
  const text = `Call of "${service}" on ${node} took longer than ${timeoutMs} ms`;
  return new ClusterError("CALL_TIMED_OUT", text, { details: { service, node } });
}

function abandoned({ service, node }: CallTarget): ClusterError {
  const text = `Call of "${service}" on ${node} was given up by its caller`;
  return new ClusterError("CALL_ABANDONED", text, { details: { service, node } });
}
