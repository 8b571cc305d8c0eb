import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { note } from "../cluster/shell.ts";
import { until } from "../until.ts";
import { ask, type Port } from "./port.ts";

const COUNTERS = 24;
const PAUSE_MS = 3_000;

/**
 * Each client adds to a counter of its own, and repeats a failed request with its idempotency key.
 * So its nth call has to answer n: a lost call, a doubled one or a second cluster shows at once.
 */
export class Ledger {
  /** A new installation has another address. */
  ingress: Port;
  readonly #counters = Array.from({ length: COUNTERS }, (_, key) => ({ key, count: 0 }));

  constructor(ingress: Port) {
    this.ingress = ingress;
  }

  /**
   * Calls steadily during an action, and once more after it.
   *
   * @throws Error if an answer is wrong, or if a request fails and `mayFail` is not set
   */
  async during(what: string, action: () => Promise<unknown>, { mayFail = false } = {}) {
    note(what);
    const round: Round = { phase: "acting", waitsMs: [], failures: [], wrong: [] };
    const clients = Promise.all(this.#counters.map((counter) => this.#call(counter, round)));
    const startMs = performance.now();
    try {
      await action();
    } catch (error) {
      round.phase = "abandoned";
      if (round.wrong.length > 0) note(`  ${summarize(round.wrong)}`);
      throw error;
    }
    const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
    round.phase = "ending";
    await clients;
    const { waitsMs, failures, wrong } = round;
    const longest = `longest wait ${(Math.max(...waitsMs) / 1_000).toFixed(1)} s`;
    note(`  ${seconds} s, ${waitsMs.length} calls, ${failures.length} failed requests, ${longest}`);
    assert.ok(wrong.length === 0, `Calls were lost or doubled: ${summarize(wrong)}`);
    assert.ok(mayFail || failures.length === 0, `Requests have failed: ${summarize(failures)}`);
  }

  async #call(counter: { readonly key: number; count: number }, round: Round): Promise<void> {
    const path = `/Counter/${counter.key}/add`;
    const attempt = async () => {
      if (round.phase === "abandoned") return undefined;
      return await ask<number>(this.ingress, path, 1, `${counter.count}`).catch((error: Error) => {
        round.failures.push(`${new Date().toISOString()} ${error.message}`);
        throw error;
      });
    };
    await sleep((counter.key * PAUSE_MS) / COUNTERS);
    for (;;) {
      const isLast = round.phase !== "acting";
      const startMs = performance.now();
      counter.count += 1;
      const answer = await until("it answers", attempt).catch((error: Error) => error.message);
      round.waitsMs.push(performance.now() - startMs);
      if (answer !== counter.count) round.wrong.push(`call ${counter.count} of ${path}: ${answer}`);
      if (isLast) return;
      await sleep(PAUSE_MS);
    }
  }
}

interface Round {
  phase: "acting" | "ending" | "abandoned";
  readonly waitsMs: number[];
  readonly failures: string[];
  readonly wrong: string[];
}

export function summarize(findings: readonly string[]): string {
  return `${findings.length}, such as ${findings.slice(0, 3).join("; ")}`;
}
