/** A model provider that keeps its own bills. It knows nothing of Stet's limits. */
import type { Run } from "../run.ts";
import { perRun } from "../scene.ts";

/** Each request reserves this many tokens, and one that breaks off is billed for all of them. */
export const COST = 100;
/** An answer is billed for this many. */
export const USED = 7;
/** Stet has reported the start of an attempt before this time, but not after 5 ms. */
export const ANSWER_MS_MAX = 300;

/**
 * - `broken`: the connection breaks after the provider has billed.
 * - `busy`, `a day`: a 429 with a delay of 200 ms, or of a day.
 * - `too large`: a 429 without a delay, which this request always gets.
 * - `no credit`: an operator has to help.
 * - `CRM`: a 429 of another API, in a step without a permit.
 */
export type Refusal = "broken" | "busy" | "a day" | "too large" | "no credit" | "CRM";

export interface Question {
  readonly name: string;
  readonly tenant: string;
  /**
   * What all its requests meet. With `changed code`, the first one breaks off and replays fail.
   * With `weather`, chance decides each time.
   */
  readonly fate: Refusal | "changed code" | "weather" | "answer";
}

interface ProviderRequest {
  readonly question: Question;
  readonly atMs: number;
  readonly billed: number;
  /** The position of the cluster in `Run.ledgers`, or undefined if every backup has the request. */
  readonly cluster: number | undefined;
}

const WEATHER = ["answer", "answer", "broken", "broken", "busy", "too large"] as const;
/** Chance alone could refuse a question for longer than any deadline. Retries wait up to 60 s. */
const BAD_WEATHER_MS_MAX = 90_000;

export const providerOf = perRun((run) => new Provider(run));

class Provider {
  readonly requests: ProviderRequest[] = [];
  /** An operator has bought credit, and has deployed the old code again. */
  isMended = false;
  /** The time at which each question's handler has last returned its usage. */
  readonly reportedAtMs = new Map<string, number>();
  readonly #run: Run;

  constructor(run: Run) {
    this.#run = run;
  }

  /** Resolves with undefined for an answer. */
  async ask(question: Question): Promise<Refusal | undefined> {
    const run = this.#run;
    const refusal = this.#decide(question);
    const billed = refusal === undefined ? USED : refusal === "broken" ? COST : 0;
    const cluster = run.hasBackupBegun ? run.ledgers.length - 1 : undefined;
    this.requests.push({ question, atMs: run.world.nowMs, billed, cluster });
    run.log(`the provider gives ${question.name} ${refusal ?? "an answer"}`);
    await run.pause(run.random.pick([5, ANSWER_MS_MAX]));
    return refusal;
  }

  requestsOf({ name }: Question): readonly ProviderRequest[] {
    return this.requests.filter(({ question }) => question.name === name);
  }

  /** Sums a tenant's bills, without those that a restore may have taken out of its budget. */
  billed(tenant: string, sinceMs = 0): number {
    const present = this.#run.ledgers.length - 1;
    return this.requests
      .filter(({ question, atMs }) => question.tenant === tenant && atMs >= sinceMs)
      .filter(({ cluster = present }) => cluster === present)
      .reduce((sum, { billed }) => sum + billed, 0);
  }

  /** Sums the answers that a tenant got before that time, and has reported only after it. */
  reportedLate(tenant: string, atMs: number): number {
    const late = [...this.reportedAtMs].filter(([name, reportedMs]) => {
      const last = this.requests.findLast(({ question }) => question.name === name);
      return last?.question.tenant === tenant && last.atMs < atMs && reportedMs >= atMs;
    });
    return late.length * USED;
  }

  #drawWeather(question: Question): (typeof WEATHER)[number] {
    const { world, random } = this.#run;
    const sinceMs = this.requestsOf(question)[0]?.atMs ?? world.nowMs;
    return world.nowMs - sinceMs > BAD_WEATHER_MS_MAX ? "answer" : random.pick(WEATHER);
  }

  #decide(question: Question): Refusal | undefined {
    const fate = question.fate === "weather" ? this.#drawWeather(question) : question.fate;
    if (fate === "changed code") return this.isMended ? undefined : "broken";
    return fate === "answer" || (fate === "no credit" && this.isMended) ? undefined : fate;
  }
}
