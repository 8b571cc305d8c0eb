/** The steps that an attempt is running: their heartbeats, and their end when Stet asks for it. */
import { errorMessage } from "#base/error-message";
import { findIngressUrl } from "./ingress-url.ts";
import type { StepRun, StreamContext } from "./stream-types.ts";

/** The header with which Stet answers a heartbeat or an append. */
export const STATE_HEADER = "stet-attempt-state";
const TOKEN_HEADER = "stet-heartbeat";
const NUMBER_HEADER = "stet-attempt";
/** A heartbeat repeats these headers of its attempt. */
const HEADERS = [TOKEN_HEADER, NUMBER_HEADER, "x-restate-invocation-id"];
/** This is below the five seconds that an attempt gets after even the shortest timeouts. */
const INTERVAL_MS = 2_000;
/** A request gets this many seconds. A longer block of the event loop counts as one. */
const REQUEST_SECONDS_MAX = 4;
/** A step that blocks its event loop would otherwise pile up requests. */
const REQUESTS_MAX = 3;

/** Stet has told the step of a cancellation that the SDK will see only in the next replay. */
export class StepCancelled extends Error {
  override readonly name = "CancelledError";
}

/** What the steps of one attempt share. */
interface RunningSteps {
  /** Each function ends one run. */
  readonly stops: Set<(reason: Error) => void>;
  stopReason?: Error;
  /** `Date` follows the time of a test server, and so do heartbeats. */
  heartbeatAtMs: number;
  requests: number;
  hasWarned?: boolean;
}

const attempts = new WeakMap<StreamContext, RunningSteps>();

/** Gives the runs of one step their signal, their heartbeat and their number. */
export class StepControl {
  /** Aborts with the attempt, or by `abort`. The SDK's own signal misses a cancellation. */
  readonly signal: AbortSignal;
  readonly #ending = new AbortController();
  readonly #context: StreamContext;
  readonly #url: string | undefined;

  /** @param url the address of Stet, if the code gives one */
  constructor(context: StreamContext, url?: string) {
    this.#context = context;
    this.#url = url;
    this.signal = AbortSignal.any([this.#ending.signal, context.request().attemptCompletedSignal]);
  }

  abort(reason: unknown): void {
    this.#ending.abort(reason);
  }

  /**
   * Runs the action once. If Stet stops the attempt's steps, it rejects without waiting for the
   * action, as the SDK does when a cancellation reaches it.
   *
   * @param failures the step's failures in the journal, which Stet does not count as attempts
   */
  async run<T>(failures: number, action: (run: Required<StepRun>) => Promise<T>): Promise<T> {
    const { stops, stopReason } = this.#steps;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const stop = (reason: Error): void => {
      this.abort(reason);
      reject(reason);
    };
    const heartbeat = (): void => {
      if (stops.has(stop) && !this.signal.aborted) this.#beat();
    };
    const attempt = Number(this.#header(NUMBER_HEADER) ?? 1) + failures;
    try {
      stops.add(stop);
      if (stopReason !== undefined) stop(stopReason);
      else
        Promise.resolve(action({ signal: this.signal, heartbeat, attempt })).then(resolve, reject);
      return await promise;
    } finally {
      stops.delete(stop);
    }
  }

  /** Stops all steps of the attempt if an answer says so, since the SDK waits for each of them. */
  readonly onState = (state: string | null): void => {
    if (state !== "cancelled" && state !== "ended") return;
    const steps = this.#steps;
    steps.stopReason ??=
      state === "cancelled" ? new StepCancelled("Cancelled") : new Error("The attempt has ended");
    for (const stop of steps.stops) stop(steps.stopReason);
  };

  get #steps(): RunningSteps {
    let steps = attempts.get(this.#context);
    if (steps === undefined) {
      steps = { stops: new Set(), heartbeatAtMs: Date.now(), requests: 0 };
      attempts.set(this.#context, steps);
    }
    return steps;
  }

  #header(name: string): string | undefined {
    const value = this.#context.request().attemptHeaders?.get(name);
    return typeof value === "string" ? value : undefined;
  }

  #beat(): void {
    const [steps, nowMs] = [this.#steps, Date.now()];
    if (steps.requests >= REQUESTS_MAX || Math.abs(nowMs - steps.heartbeatAtMs) < INTERVAL_MS)
      return;
    steps.heartbeatAtMs = nowMs;
    // Nodes before version 0.6.0 send no token, and take no heartbeats.
    if (this.#header(TOKEN_HEADER) === undefined) return;
    steps.requests++;
    void this.#send()
      .catch((error: unknown) => {
        if (steps.hasWarned || steps.stops.size === 0) return;
        steps.hasWarned = true;
        const problem = "A heartbeat has failed, and the step times out unless a later one arrives";
        this.#context.console?.warn(`${problem}: ${errorMessage(error)}`);
      })
      .finally(() => steps.requests--);
  }

  async #send(): Promise<void> {
    const { url, remedy } = findIngressUrl(this.#context, this.#url);
    const headers = new Headers();
    for (const name of HEADERS) {
      const value = this.#header(name);
      if (value !== undefined) headers.set(name, value);
    }
    const late = new AbortController();
    let seconds = 0;
    const timer = setInterval(() => {
      if (++seconds === REQUEST_SECONDS_MAX) late.abort(new Error("no answer"));
    }, 1_000);
    try {
      const request = { method: "POST", headers, signal: late.signal };
      const response = await fetch(`${url}/stet.heartbeat`, request);
      const state = response.headers.get(STATE_HEADER);
      await response.body?.cancel();
      if (state === null) throw new Error(`status ${response.status}`);
      this.onState(state);
    } catch (error) {
      throw new Error(`${url}: ${errorMessage((error as Error).cause ?? error)}. ${remedy}`);
    } finally {
      clearInterval(timer);
    }
  }
}
