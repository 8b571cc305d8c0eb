/** Sends calls on a schedule, so that a stalled server meets as many calls as a quick one. */
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { LoadConnection } from "./http-client.ts";
import type { NextRequest, PacedJob, PacedResult, Traffic } from "./jobs.ts";
import { nextRealRequestOf } from "./real-requests.ts";

const DRAIN_TIMEOUT_MS = 60_000;

export async function runPaced(job: PacedJob): Promise<PacedResult> {
  const { ports, measured, beside, durationMs } = job;
  const errors: string[] = [];
  const latenciesMs: number[] = [];
  const pools = ports.map((port) => new Pool(port, errors));
  // Making the payloads takes time, so the schedule is complete before the first timer starts.
  const schedule = [measured, ...beside].flatMap((traffic) => {
    const next = nextRealRequestOf(traffic.requests);
    return timesOf(traffic, durationMs).map((atMs, index) => ({ traffic, next, atMs, index }));
  });
  await sleep(0);
  const calls = schedule.map(async ({ traffic, next, atMs, index }) => {
    await sleep(atMs);
    const startMs = performance.now();
    await (pools[index % pools.length] as Pool).call(next());
    if (traffic === measured) latenciesMs.push(performance.now() - startMs);
  });
  const timeout = sleep(durationMs + DRAIN_TIMEOUT_MS, "timeout");
  const end = await Promise.race([Promise.all(calls), timeout]);
  if (end === "timeout") errors.push("Some requests were never answered");
  for (const pool of pools) pool.close();
  return { latenciesMs, errors: errors.length, firstError: errors[0] };
}

/** Each turn has the same number of calls, also if their times are random. */
function timesOf({ perSecond, isEven }: Traffic, durationMs: number): readonly number[] {
  const length = Math.ceil((perSecond * durationMs) / 1_000);
  return Array.from({ length }, (_, at) => durationMs * (isEven ? at / length : Math.random()));
}

/** Opens another connection to its port whenever all are busy. */
class Pool {
  readonly #port: number;
  readonly #errors: string[];
  readonly #idle: LoadConnection[] = [];

  constructor(port: number, errors: string[]) {
    this.#port = port;
    this.#errors = errors;
  }

  async call({ bytes, findError, onAnswered }: NextRequest): Promise<void> {
    const onFailure = ({ message }: Error) => this.#errors.push(message);
    const connection = this.#idle.shift() ?? (await LoadConnection.open(this.#port, onFailure));
    const error = await new Promise<string | undefined>((resolve) =>
      connection.send(bytes, (status, body) =>
        resolve(status < 300 ? findError?.(body.toString()) : `HTTP ${status}: ${body}`),
      ),
    );
    this.#idle.push(connection);
    if (error === undefined) onAnswered?.();
    else this.#errors.push(error);
  }

  close(): void {
    for (const connection of this.#idle) connection.close();
  }
}
