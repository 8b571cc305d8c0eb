/** Scopes, limits, permits and the fields of their rules. */
import type { BudgetJson } from "#core/model/flow/budget-status";
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import { expectSuccess, startJob } from "../client.ts";
import type { Feature } from "../feature.ts";
import { isTerminal, use, valueOfCall } from "../handler.ts";
import { type Call, jobOf, MODEL, pathOf, RESERVED_CREDITS, resultOf, underModel } from "../job.ts";
import { CREDITS } from "../plan.ts";
import { awaitRest } from "../rest.ts";
import type { Run } from "../run.ts";

const TENANTS = ["a", "b", "c", "poor", "big"];
const POOR_CALLS = 2;
const BIG_TOKENS = 1_000_000;
const MAX_WAIT_MS = 1_000;
const DAY_MS = 86_400_000;
/** Handlers take this permit before they wait for the model, and never after they have that. */
const TOOL = "tool/{tenant}";
const LIMITS = "stet.limits";

export const LIMIT_FEATURES: readonly Feature[] = [
  {
    name: "scopes",
    prepare(plan, random) {
      const concurrency = random.pick([1, 2, 5]);
      for (const tenant of TENANTS) plan.addRule(tenant, { concurrency });
    },
    shape: { oneIn: 1.25, apply: (job) => (job.isScoped = true) },
  },
  {
    name: "limit keys",
    prepare(plan, random) {
      for (const each of TENANTS) plan.addRule(`${each}/*`, { concurrency: random.between(1, 2) });
    },
    shape: {
      oneIn: 3,
      on: "scopes",
      apply: (job, random) => (job.limitKey = random.pick(["x", "y"])),
    },
  },
  { name: "stet.limit", shape: { oneIn: 2, choice: "limit", apply: underModel } },
  {
    name: "short forms",
    shape: {
      oneIn: 3,
      choice: "limit",
      apply(job) {
        job.limit = "{handler}";
        job.metadata.set("short", { "stet.concurrency": "1", "stet.rate": "5/1s" });
      },
    },
    async check({ ledgers }) {
      for (const ledger of ledgers) {
        for (const { path } of ledger.uses.filter((each) => each.path.includes("short"))) {
          ledger.checkConcurrency(path, 1);
          ledger.checkRate(path, "5/1s");
        }
      }
    },
  },
  {
    name: "permits",
    prepare: (plan, random) => plan.addRule("tool", { concurrency: random.between(1, 2) }),
    shape: { oneIn: 2, apply: (job) => job.permits.push(job.limit === MODEL ? TOOL : MODEL) },
    step: useWithPermits,
  },
  {
    // A handler that has a permit while its tenant's budget is spent keeps others waiting.
    name: "two permits",
    shape: {
      ...{ oneIn: 3, on: "permits", excludes: ["stet.limit", "tenant"] },
      apply: (job) => job.permits.unshift(TOOL),
    },
  },
  { name: "max_wait", shape: { oneIn: 3, on: "permits" } },
  {
    name: "budgets",
    needs: ["stet.limit"],
    prepare: (plan) => plan.addRule("model/poor", { budgets: [CREDITS, `${POOR_CALLS}/1d`] }),
    shape: { oneIn: 3, choice: "tenant", apply: (job) => (job.tenant = "poor") },
    async probe(run) {
      for (const { uses } of run.ledgers) {
        // An attempt that follows an interrupted one may run into debt.
        const billed = uses.filter(({ path, words, isStart, isFirst }) => {
          return path === "model/poor" && isStart && words > 0 && (isFirst || !run.isDisturbed);
        });
        if (billed.length <= POOR_CALLS) continue;
        throw new Error(`A budget of ${POOR_CALLS} has paid for ${billed.map(({ name }) => name)}`);
      }
      const purchase = jobOf("purchase", { tenant: "poor", isScoped: true });
      // Slots under `until-end` may be kept by right, which the next rest judges.
      if (run.plan.has("until-end")) await run.settle(startJob(run, purchase));
      else
        await expectSuccess(run, purchase, "a tenant with a spent budget runs a call without it");
    },
  },
  {
    name: "large costs",
    needs: ["stet.limit"],
    prepare: (plan) => plan.addRule("model/big", { budgets: [CREDITS, `${BIG_TOKENS}tokens/1d`] }),
    shape: {
      oneIn: 3,
      choice: "tenant",
      apply(job, random) {
        job.tenant = "big";
        job.tokens = random.pick([100, 100, 0.6 * BIG_TOKENS, BIG_TOKENS]);
      },
    },
    async probe(run) {
      await run.settle(startJob(run, underModel(jobOf("small", { tenant: "big" }))));
    },
  },
  {
    name: "next period",
    needs: ["budgets", "stet.limit"],
    async probe(run) {
      await awaitRest(run, "before the next period");
      run.world.leap(DAY_MS - (run.world.wallMs % DAY_MS));
      // Nodes look at their wall clocks at least once a minute.
      await run.settle(run.pause(60_000));
      await awaitRest(run, "in the next period");
    },
  },
  {
    name: "until-end",
    needs: ["scopes"],
    prepare(plan) {
      for (const tenant of TENANTS) plan.addRule(tenant, { hold: "until-end" });
    },
  },
  {
    name: "rates",
    prepare(plan, random) {
      const count = random.pick([4, 8]);
      const rates = [`${count}/1s`];
      const burst = [`${random.pick([1, count])}`, "120words"];
      plan.addRule("model", { rates: [...rates, "120words/1s"], burst });
      plan.addRule(random.pick(["a", "a/*"]), { rates });
    },
  },
  {
    name: "caps",
    needs: ["scopes"],
    prepare(plan, random) {
      for (const tenant of ["a", "b", "big"]) {
        const cap = random.pick([{}, { drop: "oldest" }, { max_wait: "2s" }] as const);
        plan.addRule(tenant, { max_waiting: random.between(2, 4), ...cap });
      }
    },
  },
  {
    name: "back-off",
    needs: ["failures"],
    prepare: (plan) => plan.addRule("model", { back_off_on: ["429"] }),
  },
  {
    name: "priorities",
    shape: {
      ...{ oneIn: 2, excludes: ["way in"] },
      apply: (job, random) => (job.priority = random.between(1, 5)),
    },
  },
];

/** Takes the permits of a job in their order, works, and releases them also after an error. */
async function useWithPermits(run: Run, call: Call, attempt: SimAttempt): Promise<void> {
  const { job } = call;
  const mayGiveUp = job.features.has("max_wait");
  const held: { permit: unknown; used?: object }[] = [];
  let failure: unknown;
  try {
    for (const limit of job.permits) {
      const cost = { credits: RESERVED_CREDITS, tokens: job.tokens, words: job.words };
      const wanted = {
        ...{ limit: pathOf(job, limit), ...(limit === MODEL && { cost }) },
        // Half of the calls take their permits as the library does.
        free_on_backoff: job.name.charCodeAt(job.name.length - 1) % 2 === 0,
        ...(mayGiveUp && { max_wait: `${MAX_WAIT_MS}ms` }),
      };
      const asked = await attempt.call({ service: LIMITS, handler: "acquire" }, wanted);
      const { name: _, ...used } = resultOf(job);
      held.push({ permit: await valueOfCall(attempt, asked), ...(limit === MODEL && { used }) });
    }
    await use(run, call, attempt, job.permits);
  } catch (error) {
    if (!isTerminal(error, 409) && !(mayGiveUp && isTerminal(error, 429))) throw error;
    if (isTerminal(error, 409)) failure = error;
  }
  // A cancelled handler has no result that tells its use, so its reservation stays.
  if (failure !== undefined) for (const each of held) delete each.used;
  for (const each of held) await attempt.send({ service: LIMITS, handler: "release" }, each);
  if (failure === undefined && job.permits.includes(MODEL)) await checkOwnBudgets(call, attempt);
  if (failure !== undefined) throw failure;
}

/** Each tenant has a budget of credits, whatever faults strike while the handler asks for it. */
async function checkOwnBudgets({ job }: Call, attempt: SimAttempt): Promise<void> {
  const limit = pathOf(job, MODEL);
  const asked = await attempt.call({ service: LIMITS, handler: "budgets" }, { limit });
  const { budgets } = (await attempt.value(asked)) as { budgets: readonly BudgetJson[] };
  const own = budgets.filter(({ level }) => level === limit);
  const isSane = own.every(({ left, amount }) => left >= 0 && left <= amount);
  if (isSane && own.some(({ unit }) => unit === "credits")) return;
  throw new Error(`${job.name} gets the budgets ${JSON.stringify(budgets)}`);
}
