/** Each way in which a limit refuses a call. */
import type { Handler } from "../../nodes/sim-attempt.ts";
import type { Feature } from "../feature.ts";
import type { Rule } from "../plan.ts";
import type { Run } from "../run.ts";
import { ARRIVAL_MS, expectEqual, perRun, playScenes, post, sendCall, waitFor } from "../scene.ts";

const HOLD_MS = 3_000;
const TOKENS = 100;
/** For each bound of a queue: the statuses of three calls, of which the first holds the slot. */
const QUEUES: Readonly<Record<string, readonly [Rule, readonly number[]]>> = {
  newest: [{ max_waiting: 1 }, [200, 200, 429]],
  oldest: [{ max_waiting: 1, drop: "oldest" }, [200, 429, 200]],
  slow: [{ max_wait: "1s" }, [200, 429, 429]],
};
const METERED = { "stet.limit": "quota/{$.tenant}", "stet.cost": "tokens={$.tokens}" };

/** The names of the calls that have reached a handler. */
const startedIn = perRun(() => new Set<string>());

export const REFUSALS: Feature = {
  name: "refusals",
  oneIn: 4,
  prepare(plan) {
    for (const [name, [bound]] of Object.entries(QUEUES)) {
      plan.addRule(`queue-${name}`, { concurrency: 1, ...bound });
      plan.addHandler("Refusals", name, { "stet.limit": `queue-${name}` });
    }
    plan.addRule("quota/*", { budgets: [`${TOKENS}tokens/1mo`], when_spent: "refuse" });
    plan.addHandler("Refusals", "spend", METERED);
    plan.addHandler("Refusals", "debounced", { ...METERED, "stet.debounce": "quiet=1s" });
  },
  handlers(run) {
    const working = (takesMs: number): Handler => {
      return async (attempt, input) => {
        startedIn(run).add((input as { name: string }).name);
        await attempt.run("work", () => run.pause(takesMs));
      };
    };
    return {
      ...Object.fromEntries(Object.keys(QUEUES).map((it) => [`Refusals/${it}`, working(HOLD_MS)])),
      "Refusals/spend": working(1),
      "Refusals/debounced": working(1),
    };
  },
  probe: (run) =>
    playScenes(run, [
      ...Object.entries(QUEUES).map(([name, [, statuses]]) => overfill(run, name, statuses)),
      overspend(run),
      refuseGroup(run),
    ]),
};

async function overfill(run: Run, handler: string, statuses: readonly number[]): Promise<void> {
  const names = statuses.map((_, at) => `${handler}${at}`);
  const asked = [];
  for (const name of names) {
    asked.push(post(run, `call/Refusals/${handler}`, { name }));
    await waitFor(run, () => startedIn(run).has(`${handler}0`), "a call takes a free slot");
    await run.pause(2 * ARRIVAL_MS);
  }
  const answers = await Promise.all(asked);
  expectEqual(
    `Status, retry-after and start of the calls in the queue "${handler}"`,
    answers.map(({ status, headers }, at) => {
      return [status, headers.has("retry-after"), startedIn(run).has(`${names[at]}`)];
    }),
    statuses.map((status) => [status, status === 429, status === 200]),
  );
}

/** A refused call costs nothing, and a caller without the scope does not hear what is left. */
async function overspend(run: Run): Promise<void> {
  const answers = [];
  for (const tokens of [60, TOKENS + 1, "many", 41, 40, 1]) {
    const json = { name: `spend ${tokens}`, tenant: "spender", tokens };
    const { status, text } = await post(run, "call/Refusals/spend", json);
    const { budget } = JSON.parse(text) ?? {};
    answers.push(budget ? [status, budget.level, budget.amount, budget.left] : status);
  }
  const spent = [429, "quota/spender", TOKENS, undefined];
  expectEqual("The answers of a budget", answers, [200, 400, 400, spent, 200, spent]);
}

/** If a limit refuses the run of a debounce, all its calls fail, also those that would fit. */
async function refuseGroup(run: Run): Promise<void> {
  const inputOf = (tokens: number) => ({ name: `group ${tokens}`, tenant: "group", tokens });
  await post(run, "call/Refusals/spend", inputOf(60));
  const cheap = await sendCall(run, "Refusals/debounced", inputOf(1));
  await run.pause(ARRIVAL_MS);
  const costly = await sendCall(run, "Refusals/debounced", inputOf(50));
  const statuses = [(await cheap.ended).status, (await costly.ended).status];
  expectEqual("The calls of a refused debounce", statuses, [429, 429]);
}
