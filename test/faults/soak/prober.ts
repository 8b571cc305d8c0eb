// Makes small calls all the time, in a process of its own: what it measures is the server, not the
// load that is made beside it. Answers each message of its parent with what it saw since the last.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { NodesClient } from "./nodes-client.ts";

/** What small calls took in one period, in milliseconds. */
export interface Pulse {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  readonly errors: readonly string[];
}

const PROBERS = 4;
const PAUSE_MS = 80;

let times: number[] = [];
let errors: string[] = [];

const client = new NodesClient(process.argv.slice(2));

async function probe(): Promise<never> {
  for (;;) {
    const startedMs = performance.now();
    await client.call("Small/echo", "small").catch((error: Error) => errors.push(error.message));
    times.push(performance.now() - startedMs);
    await sleep(PAUSE_MS);
  }
}

process.on("message", () => {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number): number => sorted[Math.floor(sorted.length * share)] ?? 0;
  const pulse: Pulse = {
    count: sorted.length,
    p50: at(0.5),
    p99: at(0.99),
    max: sorted.at(-1) ?? 0,
    errors,
  };
  times = [];
  errors = [];
  process.send?.(pulse);
});
process.on("disconnect", () => process.exit());
await Promise.all(Array.from({ length: PROBERS }, probe));
