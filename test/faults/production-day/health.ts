/** Reads what `stet cluster health` says every two seconds, and compares it with the truth. */
import { setTimeout as sleep } from "node:timers/promises";
import { findNotices, findProblems } from "#core/cluster-status/index";
import { readStatus } from "../failover/leaders.ts";
import { poll } from "../harness.ts";
import type { Site } from "./site.ts";

const PAUSE_MS = 2_000;
/** Health has this long to name a cause, and as long to be healthy after the repair. */
const NOTICE_MS_MAX = 60_000;
/** One question may time out on busy cores, but not all of them for this long. */
const SILENCE_MS_MAX = 20_000;
/** Health gives a node one second to report, which busy cores can miss once or twice. */
const UNTRUE_IN_A_ROW_MIN = 3;

const messageOf = ({ message }: { readonly message: string }): string => message;

/** Returns the problems and notices that health has now, or the error if no node answers. */
export async function readHealth({ cluster }: Site): Promise<readonly string[]> {
  try {
    const status = await readStatus(cluster);
    const { outages, weaknesses } = findProblems(status);
    return [...outages, ...weaknesses, ...findNotices(status)].map(messageOf);
  } catch (error) {
    return [String(error)];
  }
}

/** A fault as health has to report it. */
export interface Diagnosis {
  /** One problem or notice has to match this. A planned event needs none. */
  readonly cause?: RegExp;
  /** Other problems that are true during the fault match this. */
  readonly effects?: RegExp;
  /** The node stays on probation for this long after the repair, and health says so. */
  readonly probationMs?: number;
  /** All nodes are down at times, so health need not answer. */
  readonly mayBeSilent?: true;
}

/** Watches health during one event. Unless a fault is expected, any problem is untrue. */
export class HealthWatch {
  readonly mistakes = new Set<string>();
  /** Health has begun to say these untrue things. Only those that last are mistakes. */
  readonly falseAlarms: string[] = [];
  /** The time from the fault until health named its cause. */
  namedAfterMs: number | undefined;
  #expected: (Diagnosis & { readonly sinceMs: number }) | undefined;
  /** The last answer was `healthy` if this is set. It is the time of its question. */
  #healthyAtMs: number | undefined;
  #lastProblems: readonly string[] = [];
  #untrueInARow = 0;
  #isStopped = false;
  readonly #watching: Promise<void>;

  constructor(site: Site) {
    this.#watching = this.#watch(site);
  }

  /** Call this before the fault begins. */
  expect(diagnosis: Diagnosis): void {
    this.#expected = { ...diagnosis, sinceMs: Date.now() };
  }

  async whenNamed(): Promise<void> {
    const cause = this.#expected?.cause;
    if (cause === undefined) return;
    await this.#await(() => this.namedAfterMs === undefined && `it never said ${cause}`);
  }

  /** Call this after the repair. */
  async whenHealthyAgain(): Promise<void> {
    if (this.#expected === undefined) return;
    const repairedMs = Date.now();
    await this.#await(
      () =>
        (this.#healthyAtMs ?? 0) < repairedMs &&
        `it was not healthy a minute after the repair: ${this.#lastProblems.join("; ")}`,
      this.#expected.probationMs,
    );
    this.#expected = undefined;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#watching;
  }

  async #await(find: () => string | false, extraMs = 0): Promise<void> {
    const mistake = await poll(find, { pauseMs: 200, timeoutMs: NOTICE_MS_MAX + extraMs });
    if (mistake !== false) this.mistakes.add(mistake);
  }

  async #watch({ cluster }: Site): Promise<void> {
    for (let [dueMs, answeredMs] = [0, Date.now()]; !this.#isStopped; await sleep(100)) {
      if (Date.now() < dueMs) continue;
      const askedMs = Date.now();
      try {
        // The command does just this, but its start takes half a second of CPU time.
        const status = await readStatus(cluster);
        const { outages, weaknesses } = findProblems(status);
        const problems = [...outages, ...weaknesses];
        answeredMs = Date.now();
        this.#healthyAtMs = problems.length === 0 ? askedMs : undefined;
        this.#judge(problems.map(messageOf), findNotices(status).map(messageOf));
      } catch (error) {
        const isSilent = Date.now() - answeredMs > SILENCE_MS_MAX;
        if (isSilent && !this.#expected?.mayBeSilent) {
          this.mistakes.add(`it did not answer: ${(error as Error).message}`);
        }
      }
      dueMs = Date.now() + PAUSE_MS;
    }
  }

  #judge(problems: readonly string[], notices: readonly string[]): void {
    this.#lastProblems = problems;
    const expected = this.#expected;
    const isCause = (problem: string) => expected?.cause?.test(problem);
    const isNamed = expected !== undefined && [...problems, ...notices].some(isCause);
    if (isNamed) this.namedAfterMs ??= Date.now() - expected.sinceMs;
    const untrue = problems.filter((each) => !isCause(each) && !expected?.effects?.test(each));
    this.#untrueInARow = untrue.length === 0 ? 0 : this.#untrueInARow + 1;
    if (this.#untrueInARow === 1) this.falseAlarms.push(untrue.join("; "));
    if (this.#untrueInARow < UNTRUE_IN_A_ROW_MIN) return;
    for (const problem of untrue) this.mistakes.add(`it said: ${problem}`);
  }
}
