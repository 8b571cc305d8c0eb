/** Runs the programs of some seeds on one node, many at a time, and returns those that go wrong. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { JournalView } from "#core/api-types/views";
import { findFreePorts } from "#fixtures/free-ports";
import type { NodeProcess } from "#fixtures/node-process";
import { HandlerProcess, type Language, type Mode } from "./handler-process.ts";
import { judge } from "./judge.ts";
import { KNOWN_PROGRAMS } from "./known-programs.ts";
import { Ledger } from "./ledger.ts";
import { generateProgram, printProgram } from "./program.ts";

/** The last digit of a seed selects the mode, and whether the service is a plain one. */
const WAYS: readonly (readonly [mode: Mode, isOldOrder?: true])[] = [
  ["Streaming"],
  ["Suspending"],
  ["Killed"],
  ["Streaming"],
  ["RequestResponse"],
  ["Killed"],
  ["Streaming"],
  ["Suspending"],
  ["Streaming", true],
  ["RequestResponse", true],
];
/** So many calls run at a time in each process, and a kill hits so many. */
const CALLS_MAX = 12;
const LOOK_MS = 1_000;
const JOURNAL_MISMATCH = 570;
const CODES: Readonly<Record<string, string>> = { timeout: '"code":408', cancelled: '"code":409' };

export interface CampaignOptions {
  readonly node: NodeProcess;
  readonly language: Language;
  readonly seeds: readonly number[];
  /** A call hangs if it has not ended after this time. */
  readonly patienceMs: number;
  onVerdict?(verdict: Verdict): void;
}

export interface Verdict {
  readonly seed: number;
  readonly faults: readonly string[];
  readonly ledger: Ledger;
  /** Has the seed, the faults and the program. */
  readonly description: string;
}

export async function runCampaign(options: CampaignOptions): Promise<Verdict[]> {
  const { node, language, seeds } = options;
  const [first = 0, second = 0] = await findFreePorts(2);
  const steady = new HandlerProcess(language, first, [
    "Streaming",
    "Suspending",
    "RequestResponse",
  ]);
  const killed = new HandlerProcess(language, second, ["Killed"]);
  const campaign = new Campaign(options);
  const seedsOf = ({ modes }: HandlerProcess) => seeds.filter((it) => modes.includes(wayOf(it)[0]));
  try {
    await Promise.all([steady.start(), killed.start()]);
    for (const { url, modes } of [steady, killed])
      for (const mode of modes) await register(node, `${url}/${mode}`);
    await Promise.all([
      campaign.runSteadily(steady, seedsOf(steady)),
      campaign.runWithKills(killed, seedsOf(killed)),
    ]);
    await requireNoPermits(options);
    return campaign.verdicts;
  } finally {
    await Promise.all([steady.kill(), killed.kill()]);
  }
}

function wayOf(seed: number) {
  return WAYS[seed % WAYS.length] as (typeof WAYS)[number];
}

async function register(node: NodeProcess, uri: string): Promise<void> {
  const response = await fetch(`${node.admin}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ uri, apply_rules: true }),
  });
  const answer = await response.text();
  if (!response.ok) throw new Error(`The node has refused ${uri}: ${answer}`);
}

class Campaign {
  readonly verdicts: Verdict[] = [];
  readonly #options: CampaignOptions;

  constructor(options: CampaignOptions) {
    this.#options = options;
  }

  async runSteadily(handlers: HandlerProcess, seeds: readonly number[]): Promise<void> {
    const queue = seeds.values();
    const work = async () => {
      for (const seed of queue) await this.#run(handlers, seed);
    };
    await Promise.all(Array.from({ length: CALLS_MAX }, work));
  }

  /** Kills the process when half of its calls wait for that. The others are anywhere by then. */
  async runWithKills(handlers: HandlerProcess, seeds: readonly number[]): Promise<void> {
    for (let start = 0; start < seeds.length; start += CALLS_MAX) {
      const batch = seeds.slice(start, start + CALLS_MAX);
      const ready = new Set<number>();
      const due = Promise.withResolvers<void>();
      const arrive = (seed: number): boolean => {
        if (ready.size >= batch.length / 2) return false;
        if (ready.add(seed).size >= batch.length / 2) due.resolve();
        return true;
      };
      await Promise.all([
        due.promise.then(() => handlers.kill()).then(() => handlers.start()),
        ...batch.map((seed) =>
          this.#run(handlers, seed, () => arrive(seed)).then(() => arrive(seed)),
        ),
      ]);
    }
  }

  async #run(handlers: HandlerProcess, seed: number, onKillPoint?: () => boolean): Promise<void> {
    const { node, language, onVerdict } = this.#options;
    const [mode, isOldOrder = false] = wayOf(seed);
    const program = KNOWN_PROGRAMS[Math.floor(seed / WAYS.length)] ?? generateProgram(seed);
    const canHold = !isOldOrder && (mode === "Streaming" || mode === "Killed");
    const ledger = new Ledger({ node, program, isOldOrder, canHold, onKillPoint });
    const service = `${language}${mode}${isOldOrder ? "Old" : ""}`;
    const key = `${language}-${seed}`;
    handlers.ledgers.set(key, ledger);
    const answered = fetch(`${node.ingress}/${service}/${key}/run`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(program),
    }).then((response) => response.text());
    const problems = await this.#watch(ledger, answered);
    if (handlers.hasCrashed) throw new Error(`The handlers' process has ended: ${handlers.log}`);
    if (problems.length === 0) problems.push(...(await this.#checkEnd(ledger, await answered)));
    else await fetch(`${node.admin}/invocations/${ledger.invocation}/kill`, { method: "PATCH" });
    const faults = [...new Set([...problems, ...judge(ledger)])];
    handlers.ledgers.delete(key);
    await ledger.close();
    const description = [`Seed ${seed}, in ${service}`, ...faults, printProgram(program)].join(
      "\n",
    );
    const verdict = { seed, faults, ledger, description };
    this.verdicts.push(verdict);
    onVerdict?.(verdict);
  }

  /** Waits for the end of a call, or until it is known to be wrong. */
  async #watch(ledger: Ledger, answered: Promise<string>): Promise<string[]> {
    const { node, patienceMs } = this.#options;
    const ended = new AbortController();
    void answered.catch(() => {}).then(() => ended.abort());
    for (let waitedMs = 0; waitedMs < patienceMs; waitedMs += LOOK_MS) {
      await sleep(LOOK_MS, undefined, { signal: ended.signal }).catch(() => {});
      if (ended.signal.aborted) return [];
      const faults = [...(await this.#findFailures(ledger)), ...judge(ledger)];
      if (faults.length > 0) return faults;
    }
    const state = await (await fetch(`${node.admin}/stet/invocations/${ledger.invocation}`)).text();
    const held = ledger.heldFor.map((id) => `fast branch: #${id} has not ended beside a held step`);
    return [...held, `no end: ${state}`];
  }

  /** Returns the failed attempts that neither the program nor a kill has caused. */
  async #findFailures({ invocation, entries }: Ledger): Promise<string[]> {
    if (invocation === undefined) return [];
    const url = `${this.#options.node.admin}/stet/invocations/${invocation}/journal`;
    const { attempts } = (await (await fetch(url)).json()) as JournalView;
    const isKilled = entries.some(({ type }) => type === "kill");
    return attempts.flatMap(({ code, message, cause }) => {
      if (code === JOURNAL_MISMATCH) return `journal mismatch: ${message}`;
      if (/failure \d+|fails once/.test(message) || (isKilled && cause !== "error")) return [];
      return `failed attempt: ${message}`;
    });
  }

  async #checkEnd(ledger: Ledger, answer: string): Promise<string[]> {
    const faults = await this.#findFailures(ledger);
    const { root } = ledger.program;
    const end = ledger.entries.findLast((it) => it.type === "end" && it.id === root.id);
    const expected = end?.type === "end" ? end.outcome : "an outcome";
    if (!answer.includes(CODES[expected] ?? expected))
      faults.push(`result: the caller has got ${answer} instead of ${expected}`);
    return faults;
  }
}

/** @throws Error if a call that has ended still has a permit, or waits for one */
async function requireNoPermits({ node, language, patienceMs }: CampaignOptions): Promise<void> {
  const query = new URLSearchParams({ rule: `${language.toLowerCase()}/*` });
  for (let waitedMs = 0; ; waitedMs += LOOK_MS) {
    const response = await fetch(`${node.admin}/stet/limits/usage?${query}`);
    const { rules } = (await response.json()) as LimitUsage;
    if (rules.every(({ running, waiting }) => running + waiting === 0)) return;
    if (waitedMs >= patienceMs) throw new Error(`Permits are left: ${JSON.stringify(rules)}`);
    await sleep(LOOK_MS);
  }
}
