/** Keys, children, time, failures and repeats. */
import type { ObjectList } from "#core/api-types/views";
import { type SimAttempt, TerminalError } from "../../nodes/sim-attempt.ts";
import { noteId, noteOutcome, request } from "../client.ts";
import type { Feature } from "../feature.ts";
import { CANCELLED, sleep, valueOfCall } from "../handler.ts";
import { type Call, inputOf, LONG_MS, objectOf, targetOf, usesModel } from "../job.ts";
import { RECOVERY_MS, type Run } from "../run.ts";
import { GROUP_FEATURES } from "./groups.ts";

/** The features that also shape children. */
const OF_CHILDREN = ["stet.limit", "short forms", "permits", "max_wait", "failures"];

export const CALL_FEATURES: readonly Feature[] = [
  {
    name: "keys",
    prepare: (plan) => plan.addRule("key/*", { concurrency: 1 }),
    shape: { oneIn: 3, apply: (job, random) => (job.key = random.pick(["k0", "k0", "k1"])) },
    step: noteInState,
  },
  {
    name: "expiry",
    needs: ["keys"],
    prepare(plan) {
      plan.addMetadata("Carts", { "stet.expires-after": "1s", "stet.on-expiry": "archive" });
      plan.addHandler("Carts", "archive", { "stet.limit": "model/archive" });
    },
    handlers: () => ({
      "Carts/archive": async (attempt) => {
        const state = (await attempt.get("calls")) ?? (await attempt.get("history"));
        if (state === undefined) throw new Error("The state is gone early");
      },
    }),
    async check(run) {
      const endMs = run.world.nowMs + RECOVERY_MS;
      for (let seconds = 0; ; seconds++) {
        // An object that was in use after the clocks leapt is looked at again within an hour. That
        // use may be its own handler, which a limit then refuses.
        if (run.plan.has("next period") && seconds % 90 === 0) run.world.leap(3_600_000);
        const { objects } = await run.settle(run.administer<ObjectList>("GET /stet/objects/Carts"));
        if (objects.length === 0) return;
        if (run.world.nowMs > endMs) throw new Error(`These stay: ${JSON.stringify(objects)}`);
        await run.settle(run.pause(1_000));
      }
    },
  },
  {
    name: "children",
    shape: {
      oneIn: 4,
      apply(job, random, plan) {
        // Under `until-end`, a parent would wait for ever for a child in its own full scope.
        const isScoped = job.isScoped && !plan.has("until-end") && random.oneIn(2);
        const features = plan.features.filter(({ name }) => OF_CHILDREN.includes(name));
        job.child = plan.draw(`${job.name}-child`, features, { tenant: job.tenant, isScoped });
      },
    },
    step: callChild,
  },
  {
    name: "delays",
    shape: {
      oneIn: 4,
      excludes: ["way in"],
      apply(job, random) {
        [job.mode, job.delayMs] = ["send", random.pick([300, 2_000, 2_000, LONG_MS])];
      },
    },
  },
  {
    name: "sleeps",
    shape: { oneIn: 3, apply: (job, random) => (job.sleepMs = random.pick([400, 400, LONG_MS])) },
    step: (_run, call, attempt) => sleep(call, attempt, call.job.sleepMs),
  },
  {
    name: "failures",
    shape: {
      oneIn: 2,
      apply(job, random) {
        // An outage comes to rest only when it has spent a budget.
        const isOutage = job.tenant === "poor" && usesModel(job) && random.oneIn(2);
        const kinds = ["sometimes", "sometimes", "sometimes", "terminal"] as const;
        job.failure = isOutage ? "outage" : random.pick(kinds);
      },
    },
    async step(_run, { job }) {
      if (job.failure === "terminal") throw new TerminalError(422, `${job.name} is declined`);
    },
  },
  ...GROUP_FEATURES,
  {
    name: "repeats",
    shape: { oneIn: 2, excludes: ["way in", "restart"] },
    async probe(run) {
      // A refusal uses up no key, and a call without a group leaves nothing if it never starts.
      const ended = run.callsWith("repeats").filter(({ job: { group }, outcome }) => {
        const isStopped = outcome?.status === CANCELLED && !outcome.text.includes("unfinished");
        return outcome?.status === 200 || (isStopped && group !== undefined);
      });
      for (const { job, outcome } of ended) {
        const { text } = await run.settle(request(run, job, "call"));
        if (text !== outcome?.text)
          throw new Error(`${job.name} got ${outcome?.text}, now ${text}`);
      }
    },
  },
];

/** The state of an object lists its own calls, each once, and stays while a call has the key. */
async function noteInState(run: Run, { job }: Call, attempt: SimAttempt): Promise<void> {
  const read = async () => ((await attempt.get("calls")) ?? []) as string[];
  const [before, own] = [await read(), `${job.name} ${attempt.invocationId}`];
  const isForeign = (entry: string) =>
    objectOf(run.callOf(entry.split(" ")[0] as string).job) !== objectOf(job);
  if (before.includes(own) || before.some(isForeign)) {
    throw new Error(`${own} finds ${before} in its object`);
  }
  await attempt.set("calls", [...before, own]);
  if (!run.plan.has("expiry")) return;
  await attempt.value(await attempt.sleep(job.takesMs * 4));
  if (!(await read()).includes(own)) throw new Error(`The object of ${own} has expired under it`);
}

async function callChild(run: Run, { job }: Call, attempt: SimAttempt): Promise<void> {
  const child = run.callOf(`${job.child?.name}`);
  const called = await attempt.call(targetOf(child.job), inputOf(child.job));
  const noting = attempt.idOf(called).then((id) => {
    // A parent that is restarted or restored calls anew.
    if (child.id !== id) child.outcome = undefined;
    noteId(run, child, id);
  });
  try {
    await noting.catch(async (error: unknown) => {
      if (error instanceof TerminalError) await attempt.cancel(await attempt.idOf(called));
      throw error;
    });
    const text = JSON.stringify(await valueOfCall(attempt, called));
    noteOutcome(run, child, { status: 200, text });
  } catch (error) {
    if (!(error instanceof TerminalError) || error.code === CANCELLED) throw error;
    noteOutcome(run, child, { status: error.code, text: error.message });
  }
}
