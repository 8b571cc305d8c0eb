/** Helpers for probes that have handlers and ledgers of their own, beside the planned calls. */
import { isDeepStrictEqual } from "node:util";
import type { Answer, Run } from "./run.ts";

/** After this time, a call has reached its group or limit, so the next one cannot overtake it. */
export const ARRIVAL_MS = 200;

/** A call that a probe has sent. */
export interface SentCall {
  readonly id: string;
  /** Resolves when the call ends. */
  readonly ended: Promise<Answer>;
}

/** Returns a function that gives each run a value of its own. */
export function perRun<T>(create: (run: Run) => T): (run: Run) => T {
  const values = new WeakMap<Run, T>();
  return (run) => {
    if (!values.has(run)) values.set(run, create(run));
    return values.get(run) as T;
  };
}

/** Calls or sends, as the path says. The input is also the idempotency key. */
export function post(run: Run, path: string, json: unknown, more = {}): Promise<Answer> {
  const headers = { "idempotency-key": JSON.stringify(json), ...more };
  return run.ask("ingress", `POST /restate/${path}`, { json, headers });
}

/** Sends a call to `Service/handler` or `Service/key/handler`, and lets a client wait for it. */
export async function sendCall(run: Run, route: string, json: unknown): Promise<SentCall> {
  const { status, text } = await post(run, `send/${route}`, json);
  if (status !== 202) throw new Error(`A send to ${route} gets ${status} ${text}`);
  const id = JSON.parse(text).invocationId;
  return { id, ended: run.ask("ingress", `GET /restate/attach/${id}`) };
}

/** Waits beside other scenes until something holds. `run.until` would drive the time itself. */
export async function waitFor(run: Run, isMet: () => boolean, what: string): Promise<void> {
  for (const endMs = run.world.nowMs + 30_000; !isMet(); await run.pause(50)) {
    if (run.world.nowMs > endMs) throw new Error(`It is not true after 30 s that ${what}`);
  }
}

/** Plays scenes side by side, since idle time is what a run of three machines costs. */
export async function playScenes(run: Run, scenes: readonly Promise<void>[]): Promise<void> {
  await run.settle(Promise.all(scenes), "the scenes of a probe end");
}

export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  if (isDeepStrictEqual(actual, expected)) return;
  throw new Error(`${what}: ${JSON.stringify(actual)}, and not ${JSON.stringify(expected)}`);
}
