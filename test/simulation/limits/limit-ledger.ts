import type { SimLedger } from "../nodes/sim-ledger.ts";

/** One use of what a limit protects, such as a request to a model. */
export interface Use {
  readonly invocationId: string;
  /** The limit, with its key. */
  readonly path: string;
  /** When the handler was free to begin it. */
  readonly startMs: number;
  readonly words: number;
  endMs?: number;
  /** Its result is in the journal, so its attempt held a slot from its start to its end. */
  isRecorded?: boolean;
}

/** What handlers have really done under each limit, and what must hold of it. */
export class LimitLedger {
  readonly uses: Use[] = [];
  readonly #ledger: SimLedger;

  constructor(ledger: SimLedger) {
    this.#ledger = ledger;
  }

  /** The uses at or below a level, in the order of their starts. */
  under(level: string): readonly Use[] {
    const uses = this.uses.filter(({ path }) => `${path}/`.startsWith(`${level}/`));
    return uses.sort((left, right) => left.startMs - right.startMs);
  }

  /** No span of one period holds more than a rate allows. */
  checkRate(level: string, rate: { count: number; periodMs: number; unit?: "words" }): void {
    const uses = this.under(level);
    for (const [index, { startMs }] of uses.entries()) {
      const within = uses.slice(index).filter((use) => use.startMs < startMs + rate.periodMs);
      const count = within.reduce((sum, { words }) => sum + (rate.unit ? words : 1), 0);
      if (count <= rate.count) continue;
      const what = `${count} ${rate.unit ?? "calls"} within ${rate.periodMs} ms`;
      this.#ledger.violate(`${level} allows ${rate.count}, and had ${what}: ${listOf(within)}`);
      return;
    }
  }

  /** An attempt that a lost node leaves behind may run on, so only recorded uses count. */
  checkConcurrency(level: string, concurrency: number): void {
    const uses = this.under(level).filter(({ isRecorded }) => isRecorded);
    for (const { startMs: atMs } of uses) {
      const running = uses.filter(({ startMs, endMs = 0 }) => startMs <= atMs && atMs < endMs);
      if (running.length <= concurrency) continue;
      this.#ledger.violate(`${level} has ${concurrency} slots, and ran ${listOf(running)}`);
      return;
    }
  }

  /** Each path has its share of some uses, within 5 % of that share. */
  checkShares(uses: readonly Use[], weights: Readonly<Record<string, number>>): void {
    const counted = uses.filter(({ path }) => path in weights);
    const whole = Object.values(weights).reduce((sum, weight) => sum + weight);
    for (const [path, weight] of Object.entries(weights)) {
      const due = (counted.length * weight) / whole;
      const count = counted.filter((use) => use.path === path).length;
      if (Math.abs(count - due) <= 0.05 * due) continue;
      this.#ledger.violate(`${path} had ${count} of ${counted.length} turns, and not ${due}`);
    }
  }
}

function listOf(uses: readonly Use[]): string {
  return uses.map(({ invocationId, startMs }) => `${invocationId} at ${startMs.toFixed(1)}`).join();
}
