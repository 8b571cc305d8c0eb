/** The workloads that are compared. */
import { SERVICES } from "./deployment/services.ts";
import type { Job, Requests } from "./load/jobs.ts";

/** A closed loop: every client sends its next request when the last one is answered. */
export interface Workload {
  readonly name: string;
  readonly title: string;
  /** One call can take as long as a round. */
  readonly isSlow?: boolean;
  /** Makes the requests; `ledger` names the counts of this server and deployment. */
  readonly requests: (ledger: string) => Requests;
}

/** The part of a job in which answers count. */
export type Window = Pick<Job, "warmupMs" | "durationMs" | "countsDrain">;

/** Name of the workload that is not a closed loop. */
export const TIMERS = "timers";

/** Name of the counter workload in which each call goes to the node that leads its key. */
export const AT_LEADER = "at-leader";

/** The load runs for this long before a round begins to count. */
const RAMP_MS = 500;

export const WORKLOADS: readonly Workload[] = [
  { name: "plain", title: "plain call", requests: () => call("plain") },
  {
    name: "counter",
    title: "object counter, 10,000 keys",
    requests: (ledger) => ({ kind: "count", ledger }),
  },
  { name: "steps", title: "three durable steps", requests: () => call("steps") },
  { name: "calls", title: "three calls to another service", requests: () => call("calls") },
];

/** Slow calls end in waves, so a round counts them from the first request to the last answer. */
export function windowOf({ isSlow = false }: Workload, durationMs: number): Window {
  return { warmupMs: isSlow ? 0 : RAMP_MS, durationMs, countsDrain: isSlow };
}

function call(handler: string): Requests {
  return { kind: "call", path: `/${SERVICES.bench}/${handler}`, body: "null" };
}
