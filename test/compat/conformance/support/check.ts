/**
 * What a check is: one observable fact, executed against a running server.
 *
 * A check uses names of its own (keys, services, scopes), so that all checks of a run can share one
 * server and run side by side in any order. It waits for conditions with a deadline and never
 * asserts how long something took.
 */

import type { CheckContext } from "./context.ts";
import type { Way } from "./way.ts";

/** One fact, checked against every target. */
export interface Check {
  /** Short name, such as `LC-1`; unique in the suite, and never given to another check. */
  readonly id: string;
  /** The part of the server that it is about. */
  readonly topic: string;
  /** The fact, as a sentence without a period. */
  readonly name: string;
  /** Why Stet answers differently on purpose; the check then expects each target's own answer. */
  readonly differs?: string;
  /** The ways that it speaks of; it runs in no other column. */
  readonly only?: WayLimits;
  /** Why Stet does not do it yet; the check then says what is missing, and is expected to fail. */
  readonly missing?: string;
  /** Starts early because it waits for timers or for a server of its own. */
  readonly slow?: boolean;
  run(context: CheckContext): Promise<void>;
}

/** What a way has to be like. */
export type WayLimits = {
  readonly [Part in "target" | "calls" | "serves"]?: Way[Part] | readonly Way[Part][];
};

/** For what HTTP clients and operators see, whichever way attempts take. */
export const USUAL_WAY: WayLimits = { calls: "http", serves: "http2" };

/** For what answers say over HTTP alone: statuses, expiry, stack traces. */
export const OVER_HTTP: WayLimits = { calls: "http" };

/** For what deployments say of HTTP/2. */
export const OVER_HTTP_2: WayLimits = { serves: "http2" };

/** For handlers that go on in one attempt; over HTTP/1.1 each result needs another one. */
export const ONE_ATTEMPT: WayLimits = { serves: ["http2", "grpc", "dial-in"] };

/** For attempts that are seen or reset while they run; Lambda answers only at their end. */
export const WHILE_RUNNING: WayLimits = { serves: ["http2", "http1", "grpc", "dial-in"] };

/** Options of a check besides its identity. */
export type CheckOptions = Pick<Check, "differs" | "only" | "missing" | "slow">;

/** Tells whether a check has something to say about a column. */
export function appliesTo({ only = {} }: Check, way: Way): boolean {
  return Object.entries(only).every(([part, wanted]) => {
    return [wanted].flat().includes(way[part as keyof WayLimits]);
  });
}

/** Collects the checks of one topic. */
export class CheckList {
  readonly checks: Check[] = [];
  readonly #topic: string;
  readonly #only: WayLimits | undefined;

  /** @param only what holds for all of them */
  constructor(topic: string, only?: WayLimits) {
    this.#topic = topic;
    this.#only = only;
  }

  /** Adds a check. */
  add(id: string, name: string, run: (context: CheckContext) => Promise<void>): void {
    this.addWith(id, name, {}, run);
  }

  /** Adds a check that is slow or on which the targets differ on purpose. */
  addWith(
    id: string,
    name: string,
    options: CheckOptions,
    run: (context: CheckContext) => Promise<void>,
  ): void {
    const only = { ...this.#only, ...options.only };
    this.checks.push({ id, topic: this.#topic, name, ...options, only, run });
  }
}
