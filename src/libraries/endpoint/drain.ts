/** The end of `stet connect`: it waits for the calls of its handlers, and reports on them. */
import { sleep } from "#async/sleep";
import { systemScheduler } from "#async/timers";
import { formatDuration } from "#base/format-duration";
import type { DialIn } from "./dial-in.ts";
import type { ForwardedCall } from "./offered-streams.ts";

const PROGRESS_MS = 10_000;
const NAMED_MAX = 10;

export interface DrainOptions {
  readonly shutdownTimeoutMs: number;
  /** Aborts when the user does not want to wait any longer. */
  readonly hurry?: AbortSignal;
  readonly print: (line: string) => void;
  readonly warn: (line: string) => void;
}

/** Closes the connection, and resolves with true if no call was cut off. */
export async function drain(connection: DialIn, options: DrainOptions): Promise<boolean> {
  const { shutdownTimeoutMs, hurry, print, warn } = options;
  const { calls } = connection;
  const having = (state: ForwardedCall["state"]) => calls.filter((call) => call.state === state);
  const closed = new AbortController();
  void connection.close().then(() => closed.abort());
  const over = AbortSignal.any([closed.signal, hurry ?? closed.signal]);
  const endMs = performance.now() + shutdownTimeoutMs;
  for (let leftMs = shutdownTimeoutMs; leftMs > 0 && !over.aborted;) {
    const running = having("running");
    if (running.length > 0) {
      const left = formatDuration(leftMs < 1_000 ? leftMs : Math.round(leftMs / 1_000) * 1_000);
      print(`Stopping. Waiting up to ${left}, or for a second signal, for ${describe(running)}`);
    }
    const isLast = leftMs <= PROGRESS_MS;
    await sleep(systemScheduler, Math.min(leftMs, PROGRESS_MS), over);
    leftMs = isLast ? 0 : Math.round(endMs - performance.now());
  }
  const [running, broken] = [having("running"), having("broken")];
  const advice = "Stet retries them, so their running steps run again";
  if (broken.length > 0) {
    warn(`The handlers or a node went away during ${describe(broken)}. ${advice}`);
  }
  if (running.length > 0) {
    const cause = hurry?.aborted === true ? "The second signal" : "--shutdown-timeout";
    warn(`${cause} has cut off ${describe(running)}. ${advice}`);
  }
  const isClean = running.length + broken.length === 0;
  if (isClean && calls.length > 0) print("Stopped. All calls have ended or suspended.");
  return isClean;
}

function describe(calls: readonly ForwardedCall[]): string {
  const names = calls.slice(0, NAMED_MAX).map(({ name }) => name);
  if (calls.length > NAMED_MAX) names.push("...");
  return `${calls.length} ${calls.length === 1 ? "call" : "calls"}: ${names.join(", ")}`;
}
