/** What operators do to calls and rules. */
import type { InvocationId } from "#core/model/index";
import type { SimAttempt } from "../../nodes/sim-attempt.ts";
import { expectSuccess, startJob } from "../client.ts";
import type { Feature } from "../feature.ts";
import { type Call, jobOf, type Operation } from "../job.ts";
import { TRAFFIC_MS } from "../plan.ts";
import { awaitRest, unfinished } from "../rest.ts";
import type { Run } from "../run.ts";
import { playReruns, prepareReruns, rerunHandlers } from "./reruns.ts";

const INCIDENT_RATE = "2/1s";

export const OPERATOR_FEATURES: readonly Feature[] = [
  {
    name: "cancel",
    prepare: (plan) => plan.addRule("gate", { concurrency: 1 }),
    shape: {
      ...{ oneIn: 4, choice: "operation" },
      apply(job, random) {
        [job.mode, job.lingers] = ["send", job.group !== "batch" && random.oneIn(2)];
      },
    },
    onAccepted: (run, call) => operateSoon(run, call, "cancel"),
    async probe(run) {
      // These wait for a budget, a key, a child or a time. The next rest needs them to have heard.
      for (const call of unfinished(run).filter(({ operations }) => operations.size === 0)) {
        if (call.id === undefined || call.parent !== undefined || !run.random.oneIn(2)) continue;
        await run.settle(run.operate(call, "cancel"));
      }
      if (run.plan.has("permits")) await cancelInAcquire(run);
    },
  },
  {
    name: "kill",
    shape: { oneIn: 5, choice: "operation", apply: (job) => (job.mode = "send") },
    onAccepted: (run, call) => operateSoon(run, call, "kill"),
  },
  {
    name: "pause",
    shape: { oneIn: 3, choice: "operation", apply: (job) => (job.mode = "send") },
    async onAccepted(run, call) {
      await operateSoon(run, call, "pause");
      if (run.random.oneIn(2)) await operateSoon(run, call, "resume");
    },
    async probe(run) {
      const paused = unfinished(run).filter(({ operations }) => operations.has("pause"));
      await run.settle(Promise.all(paused.map((call) => run.operate(call, "resume"))));
    },
  },
  {
    name: "restart",
    needs: ["failures"],
    shape: { oneIn: 2 },
    prepare: prepareReruns,
    handlers: rerunHandlers,
    async probe(run) {
      await playReruns(run);
      await awaitRest(run, "before restarts");
      for (const call of run.callsWith("restart")) {
        const hasFailed = call.outcome?.status === 422 || call.outcome?.status === 409;
        if (!hasFailed || call.attempts === 0) continue;
        const { status, text } = await run.settle(run.operate(call, "restart-as-new"));
        // A call that was killed may have no journal to start from.
        if (status !== 200 && call.outcome?.status === 409) continue;
        if (status !== 200) throw new Error(`${call.job.name} is not restarted: ${text}`);
        const id = JSON.parse(text).new_invocation_id as InvocationId;
        Object.assign(call, { id, outcome: undefined, isCancelled: false });
      }
    },
  },
  {
    name: "changed rules",
    prepare: (plan) => plan.addHandler("Flaky", "run"),
    handlers: (run) => ({ "Flaky/run": (attempt) => failInIncident(run, attempt) }),
    async traffic(run) {
      const patterns = ["model", "a", "poor", "tool"].filter((each) => run.plan.rules.has(each));
      for (let i = 0; i < 2; i++) {
        const pattern = run.random.pick(patterns);
        const planned = run.plan.rules.get(pattern) ?? {};
        await run.pause(run.random.nextBelow(TRAFFIC_MS / 2));
        await run.putRules([[pattern, { ...planned, concurrency: 1 }]]);
        await run.pause(run.random.nextBelow(TRAFFIC_MS / 2));
        await run.putRules([[pattern, planned]]);
      }
    },
    probe: addRateInIncident,
  },
];

async function operateSoon(run: Run, call: Call, operation: Operation): Promise<void> {
  await run.pause(run.random.nextBelow(run.random.pick([100, 2_000])));
  await run.operate(call, operation);
}

/** A handler that is cancelled in `acquire` lives on. The permit goes to the next one. */
async function cancelInAcquire(run: Run): Promise<void> {
  const jobAtGate = (name: string, more = {}) =>
    jobOf(name, { features: new Set(["permits"]), permits: ["gate/{tenant}"], ...more });
  const holder = await run.settle(startJob(run, jobAtGate("gate-holder", { takesMs: 1_000 })));
  const isHeld = () => run.ledger.under("gate").some(({ name }) => name === holder.job.name);
  await run.until(isHeld, "a handler gets a free permit");
  const waiter = await run.settle(startJob(run, jobAtGate("gate-waiter", { lingers: true })));
  await run.settle(run.pause(500));
  await run.settle(run.operate(waiter, "cancel"));
  await expectSuccess(run, jobAtGate("gate-next"), "a cancelled request for a permit frees it");
}

async function failInIncident(run: Run, attempt: SimAttempt): Promise<never> {
  const start = { name: attempt.invocationId, startMs: run.world.nowMs, isStart: true };
  run.ledger.uses.push({ ...start, path: "Flaky", words: 0, isFirst: false });
  return attempt.fail();
}

/** A rate that an operator adds to a service holds for the calls that retry already. */
async function addRateInIncident(run: Run): Promise<void> {
  const ids: string[] = [];
  for (let i = 0; i < 8; i++) {
    const { text } = await run.settle(run.ask("ingress", "POST /restate/send/Flaky/run"));
    ids.push(JSON.parse(text).invocationId);
  }
  await run.settle(run.pause(200));
  await run.settle(run.administer("PATCH /services/Flaky", { rate: INCIDENT_RATE }));
  // Retries that were on their way have begun by then.
  const sinceMs = run.world.nowMs + 500;
  const count = () => run.ledger.under("Flaky").filter(({ startMs }) => startMs >= sinceMs).length;
  await run.until(() => count() >= ids.length, "calls retry under a new rate");
  run.ledger.checkRate("Flaky", INCIDENT_RATE, sinceMs);
  for (const id of ids) await run.settle(run.administer(`PATCH /invocations/${id}/kill`));
}
