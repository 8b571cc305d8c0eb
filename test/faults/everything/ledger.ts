/** What the sources have ordered and were told, kept outside of Stet to check its state. */
import { isDeepStrictEqual } from "node:util";
import { Checks } from "../crash/checks.ts";
import type { SeededRandom } from "../crash/seeded-random.ts";
import { type Order, type Runs, withNumber } from "./bank.ts";

const ACCOUNTS = 50;
/** Some transfers take so long that they are under way at every fault. */
const LONG_WAIT_MS = 8_000;
/** A moment reaches all partitions within this time, also while one has no leader. */
const CUT_MS_MAX = 10_000;

export interface Entry extends Order {
  readonly teller: string;
  readonly askedMs: number;
  /** When an answer or an event first showed that Stet had it. */
  acknowledgedMs?: number;
  /** It is repeated after a restore without an idempotency key. */
  mayGetNewIds?: true;
}

/** The values of one service, by key. */
export type Values<Value> = ReadonlyMap<string, Value>;

export interface Books {
  readonly taken: Values<Runs>;
  readonly balances: Values<number>;
}

export class Ledger extends Checks {
  /** By teller, in the order of their numbers. */
  readonly entries = new Map<string, Entry[]>();
  readonly transfers = new Map<string, Entry>();
  /** The orders that each teller has to take; a restore changes that for outboxes. */
  readonly expected = new Map<string, Runs>();
  readonly #random: SeededRandom;
  readonly #reportTo: string;

  constructor(random: SeededRandom, reportTo: string) {
    super();
    this.#random = random;
    this.#reportTo = reportTo;
  }

  same(name: string, found: unknown, expected: unknown, subject = ""): void {
    this.check(name, isDeepStrictEqual(found, expected), () =>
      `${subject} has ${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`.trim(),
    );
  }

  /** The next order of a teller. */
  order(teller: string, movesMoney: boolean): Entry {
    const entries = this.entries.get(teller) ?? [];
    const number = entries.length + 1;
    const name = `${teller}/${number}`;
    const transfer = movesMoney && { transfer: this.#transfer(name) };
    const entry = { teller, number, askedMs: Date.now(), ...transfer };
    entries.push(entry);
    this.entries.set(teller, entries);
    if (movesMoney) this.transfers.set(name, entry);
    this.expected.set(teller, withNumber(this.expected.get(teller) ?? [], number));
    return entry;
  }

  /** The books of a restored cluster that has finished its work, and has taken no new one. */
  checkMoment(books: Books, momentMs: number): void {
    for (const [teller, entries] of this.entries) {
      const runs = books.taken.get(teller) ?? [];
      const last = runs.at(-1)?.[1] ?? 0;
      const least =
        entries.findLastIndex(({ acknowledgedMs = Infinity }) => acknowledgedMs < momentMs) + 1;
      const most = entries.findLastIndex(({ askedMs }) => askedMs < momentMs + CUT_MS_MAX) + 1;
      const has = () => `${teller} has ${JSON.stringify(runs)}, and not 1 to ${least}…${most}`;
      const isWhole = last === 0 || isDeepStrictEqual(runs, [[1, last]]);
      this.check("a restore has all that was acknowledged, once", isWhole && last >= least, has);
      this.check("a restore has no call from after its moment", last <= most, has);
    }
    this.#checkBalances("the accounts of a restore agree with its orders", books);
  }

  checkEnd(books: Books): void {
    for (const [teller, runs] of this.expected) {
      const name = `each order of ${teller.split("-")[0]} takes effect once, in order`;
      this.same(name, books.taken.get(teller), runs, teller);
    }
    this.#checkBalances("the accounts agree with the orders", books);
  }

  #checkBalances(name: string, { taken, balances }: Books): void {
    const sums = new Map<string, number>();
    for (const { teller, number, transfer } of this.transfers.values()) {
      const isTaken = taken.get(teller)?.some(([first, last]) => first <= number && number <= last);
      if (transfer === undefined || !isTaken) continue;
      sums.set(transfer.from, (sums.get(transfer.from) ?? 0) - transfer.amount);
      sums.set(transfer.to, (sums.get(transfer.to) ?? 0) + transfer.amount);
    }
    for (const key of new Set([...sums.keys(), ...balances.keys()])) {
      this.same(name, balances.get(key), sums.get(key), key);
    }
  }

  #transfer(name: string) {
    const random = this.#random;
    const account = () => `a${random.between(1, ACCOUNTS)}`;
    const waitMs = random.chance(0.1) ? LONG_WAIT_MS : random.between(1, 200);
    const amount = random.between(1, 1_000);
    return { name, from: account(), to: account(), amount, waitMs, reportTo: this.#reportTo };
  }
}
