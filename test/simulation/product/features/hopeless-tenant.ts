/**
 * The requests of one tenant can never succeed, and others share its provider. Their calls live
 * through the faults of the traffic. The provider's bills then judge the budgets.
 */
import type { LimitUsage } from "#core/api-types/limit-usage";
import type { Feature } from "../feature.ts";
import { TRAFFIC_MS } from "../plan.ts";
import { RECOVERY_MS, type Run } from "../run.ts";
import { expectEqual, perRun, post } from "../scene.ts";
import { ANSWER_MS_MAX, COST, providerOf, type Question } from "./provider.ts";
import { askingHandlers, STYLES, type Style } from "./provider-handlers.ts";

type Asked = Question & { readonly style: Style };

const ALL_STYLES = Object.keys(STYLES) as Style[];
const CLOSED_MS_MAX = 60_000;
/** A call that has waited for longer than this was held back. */
const PROMPT_MS = 1_000;
const ROUNDS = 20;
const SMALL_BUDGET = 3 * COST;

function askedBy(tenant: (style: Style) => string, fates: readonly Question["fate"][]): Asked[] {
  return ALL_STYLES.flatMap((style) =>
    fates.map((fate, at) => {
      return { name: `${tenant(style)} ${style} ${at}`, tenant: tenant(style), style, fate };
    }),
  );
}

const QUESTIONS: readonly Asked[] = [
  ...askedBy(() => "hopeless", ["a day", "too large", "no credit", "changed code"]),
  // The CRM's step has no permit, so only the handler's own limit could be blamed for it.
  { name: "hopeless CRM", tenant: "hopeless", style: "limited", fate: "CRM" },
  ...askedBy((style) => `steady-${style}`, ["weather", "weather"]),
  ...askedBy((style) => `spent-${style}`, ["broken", "broken"]),
];

const sceneOf = perRun((run) => new Scene(run));

export const HOPELESS_TENANT: Feature = {
  name: "hopeless tenant",
  oneIn: 6,
  prepare(plan) {
    const refusing = (tokens: number) =>
      ({ budgets: [`${tokens}tokens/1mo`], when_spent: "refuse" }) as const;
    plan.addRule("provider", { concurrency: 8, back_off_on: ["429"] });
    plan.addRule("provider/*", refusing(1_000 * COST));
    for (const style of ALL_STYLES) {
      plan.addRule(`provider/spent-${style}`, refusing(SMALL_BUDGET));
      plan.addHandler("Asks", style, STYLES[style], { retryPolicyMaxAttempts: 10_000 });
    }
  },
  handlers: askingHandlers,
  traffic: (run) => sceneOf(run).begin(),
  probe: (run) => sceneOf(run).finish(),
};

class Scene {
  readonly #run: Run;
  readonly #asked = [...QUESTIONS];
  #isOver = false;

  constructor(run: Run) {
    this.#run = run;
  }

  async begin(): Promise<void> {
    const run = this.#run;
    run.begin(this.#watch());
    const send = (asked: Asked) =>
      run.pause(run.random.nextBelow(TRAFFIC_MS)).then(() => this.#post(asked, "send"));
    await Promise.all(QUESTIONS.map(send));
  }

  /** No fault strikes any more. Clients repeat their calls, since a restore may have lost them. */
  async finish(): Promise<void> {
    const run = this.#run;
    const provider = providerOf(run);
    if (run.isRestored) run.begin(this.#watch());
    // A restored call may still be charged for the attempt that it has lost.
    await run.settle(run.pause(1_000));
    const calm = { sinceMs: run.world.nowMs, counts: await run.settle(this.#readCounts()) };
    const [hopeless, others] = [true, false].map((is) =>
      QUESTIONS.filter(({ tenant }) => (tenant === "hopeless") === is),
    ) as [Asked[], Asked[]];
    await run.settle(Promise.all(hopeless.map((asked) => this.#post(asked, "send"))));
    await this.#expectEnds(others, "the other tenants are served or refused");
    await this.#serveBeside();
    provider.isMended = true;
    const killed = this.#asked.filter(isEndless);
    const killedAtMs = run.world.nowMs;
    await run.settle(Promise.all(killed.map((asked) => this.#kill(asked))));
    const rest = this.#asked.filter(({ tenant }) => tenant === "hopeless");
    await this.#expectEnds(rest, "the hopeless calls end");
    // The report of a call's end reaches its limit after its caller.
    await run.settle(run.pause(1_000));
    this.#isOver = true;
    // The manual names two attempts that are charged without a bill: one that a kill cuts off, and
    // the cleanup of a cancelled call with a plain permit.
    const isCut = (asked: Asked) =>
      provider.requestsOf(asked).some(({ atMs }) => atMs > killedAtMs - ANSWER_MS_MAX - 100);
    const cancelled = QUESTIONS.filter(({ tenant }) => tenant === "spent-permit");
    await this.#checkCounts(calm, [...killed.filter(isCut), ...cancelled]);
  }

  /** A tenant asks once a second, and the hopeless one sends a new call before each question. */
  async #serveBeside(): Promise<void> {
    const run = this.#run;
    const waitsMs: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      const style = run.random.pick(ALL_STYLES);
      const fate = run.random.pick(["a day", "too large"] as const);
      const hopeless = { name: `hopeless ${round}`, tenant: "hopeless", style, fate };
      this.#asked.push(hopeless);
      await run.settle(this.#post(hopeless, "send").then(() => run.pause(500)));
      const asked = { name: `beside ${round}`, tenant: "beside", style, fate: "answer" } as const;
      const sentMs = run.world.nowMs;
      await this.#expectEnds([asked], "a tenant is served beside the hopeless one");
      waitsMs.push(Math.round((providerOf(run).requestsOf(asked)[0]?.atMs as number) - sentMs));
    }
    run.log(`beside the hopeless tenant, calls have waited ${waitsMs} ms`);
    if (waitsMs.filter((ms) => ms > PROMPT_MS).length <= ROUNDS / 10) return;
    throw new Error(`Beside the hopeless tenant, the calls of another wait ${waitsMs} ms`);
  }

  async #expectEnds(questions: readonly Asked[], what: string): Promise<void> {
    const open = new Set(questions);
    const end = async (asked: Asked): Promise<void> => {
      const { status, text } = await this.#post(asked, "call");
      if (statusesOf(asked).includes(status)) open.delete(asked);
      else throw new Error(`${asked.name} (${asked.fate}) gets ${status} ${text}`);
    };
    for (const asked of questions) this.#run.begin(end(asked));
    await this.#run
      .until(() => open.size === 0, what, RECOVERY_MS)
      .catch((error: Error) => {
        error.stack = `With ${Array.from(open, ({ name }) => name)} open: ${error.stack}`;
        throw error;
      });
  }

  /** Ends with its cluster, or with the probe. */
  async #watch(): Promise<void> {
    const run = this.#run;
    for (const { bank } = run; bank === run.bank && !this.#isOver; await run.pause(2_000)) {
      for (const { path, cause, back_off } of await this.#readLevels()) {
        if (cause === "budget") throw new Error(`A call waits for the refusing budget of ${path}`);
        const closedMs = back_off === null ? 0 : Date.parse(back_off.until) - run.world.wallMs;
        if (closedMs > CLOSED_MS_MAX) throw new Error(`${path} is closed for ${closedMs} ms`);
      }
    }
  }

  /**
   * A budget never counts less than the provider has billed. It counts more only for attempts that
   * faults have cut off, so the upper bound begins when those are over.
   */
  async #checkCounts(
    calm: { sinceMs: number; counts: Counts },
    excused: readonly Asked[],
  ): Promise<void> {
    const run = this.#run;
    const provider = providerOf(run);
    const counts = await run.settle(this.#readCounts());
    for (const tenant of new Set(provider.requests.map(({ question }) => question.tenant))) {
      const [count = 0, billed] = [counts.get(tenant), provider.billed(tenant)];
      const since =
        provider.billed(tenant, calm.sinceMs) + provider.reportedLate(tenant, calm.sinceMs);
      const known = run.isDisturbed ? (calm.counts.get(tenant) ?? 0) + since : billed;
      const most = known + COST * excused.filter((it) => it.tenant === tenant).length;
      run.log(`${tenant} is charged ${count} tokens, and billed ${billed}`);
      if (count < billed || count > most) {
        throw new Error(`${tenant} is charged ${count} tokens, and not ${billed} to ${most}`);
      }
      if (tenant.startsWith("spent") && !run.isDisturbed) {
        expectEqual(`The bill of ${tenant}`, billed, SMALL_BUDGET);
      }
    }
  }

  async #readLevels() {
    const { rules } = await this.#run.administer<LimitUsage>("GET /stet/limits/usage?levels=20");
    return rules.flatMap(({ levels }) => levels).filter(({ path }) => path.startsWith("provider"));
  }

  async #readCounts(): Promise<Counts> {
    const levels = await this.#readLevels();
    return new Map(levels.map(({ path, amounts }) => [path.split("/")[1], amounts[0]?.used]));
  }

  async #kill(asked: Asked): Promise<void> {
    const { invocationId } = JSON.parse((await this.#post(asked, "send")).text);
    await this.#run.administer(`PATCH /invocations/${invocationId}/kill`);
  }

  #post(asked: Asked, mode: "call" | "send") {
    return post(this.#run, `${mode}/Asks/${asked.style}`, asked);
  }
}

/** The tokens that the budget of each tenant has counted. */
type Counts = ReadonlyMap<string | undefined, number | undefined>;

/** Only the library ends a step whose request is too large. */
function endsHopeless({ style }: Asked): boolean {
  return style === "step" || style === "counted";
}

function isEndless(asked: Asked): boolean {
  const { fate } = asked;
  return fate === "a day" || fate === "CRM" || (fate === "too large" && !endsHopeless(asked));
}

function statusesOf(asked: Asked): readonly number[] {
  if (isEndless(asked)) return [409];
  if (asked.fate === "weather" && endsHopeless(asked)) return [200, 400];
  return asked.fate === "too large" ? [400] : asked.fate === "broken" ? [429] : [200];
}
