import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SLOT_COUNT_LAYOUT } from "#runtime/partition-store/rows/flow-rows";
import {
  BLOCKED_LIMIT_LAYOUT,
  FAIR_QUEUE_NODE_LAYOUT,
  LIMIT_CLAIMS_LAYOUT,
  LIMIT_METER_LAYOUT,
  LIMIT_TICKET_LAYOUT,
  QUEUED_TICKET_LAYOUT,
} from "#runtime/partition-store/rows/limit-rows";
import type { RowLayout } from "#runtime/partition-store/tables/row-layout";
import { withSeededKeys } from "../features/seeded-crypto.ts";
import { findUnrest, leaderOf } from "../nodes/node-checks.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import { withVirtualRuntime } from "../nodes/sdk-endpoint.ts";
import { checkCharges } from "./charges.ts";
import { expectSuccess, start } from "./client.ts";
import { deleteAll } from "./delete-all.ts";
import { FEATURES } from "./features/index.ts";
import { jobOf, LONG_MS, underModel } from "./job.ts";
import { CREDITS, Plan } from "./plan.ts";
import { awaitRest, unfinished } from "./rest.ts";
import { BUSY_MS_MAX, RECOVERY_MS, Run } from "./run.ts";

/** What a run amounted to. */
export interface ProductReport {
  readonly seed: number;
  readonly features: string;
  readonly virtualMs: number;
  readonly events: number;
  readonly calls: number;
  readonly successes: number;
  /** Calls that had a reason to wait when the traffic came to rest. */
  readonly waiting: number;
  /** Equal for two runs of the same seed. */
  readonly trace: number;
}

const LEFT_OVER = [
  LIMIT_CLAIMS_LAYOUT,
  LIMIT_TICKET_LAYOUT,
  QUEUED_TICKET_LAYOUT,
  FAIR_QUEUE_NODE_LAYOUT,
  BLOCKED_LIMIT_LAYOUT,
  SLOT_COUNT_LAYOUT,
] as RowLayout<string, unknown>[];
/** In the end, an operator ends all that waits by design, in so many rounds at most. */
const ROUNDS_MAX = 40;
/** Shorter than the timeouts of an attempt, which would help a call along. */
const SILENCE_MS_MAX = 30_000;

/**
 * Whole nodes with about half of all features at once; `features/index.ts` has the table of them.
 * Tenants call, operators interfere and nodes fail. Then, before any rule is raised, each call that
 * has not ended needs a reason that the ledger bears out, and the calls of probes have to get
 * through. Then all limits are lifted and everything ends, also a last burst that silence follows.
 * Then the ledgers are checked. Clocks stay right, since a rate is only as true as they are.
 * At last everything is deleted, and only the rows that `row-ends.ts` names may stay.
 */
export class ProductSimulation {
  readonly plan: Plan;
  readonly #seed: number;
  readonly #options: NodeSimulationOptions;

  constructor(seed: number, options: NodeSimulationOptions = {}) {
    [this.#seed, this.#options, this.plan] = [seed, options, new Plan(seed, FEATURES)];
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<ProductReport> {
    const folder = mkdtempSync(join(tmpdir(), "stet-product-"));
    const run = new Run(this.#seed, this.plan, folder, this.#options);
    const features = this.plan.features.map(({ name }) => name).join(", ");
    const { world, calls } = run;
    try {
      const servers = () => run.bank.cluster.servers;
      const waiting = await withSeededKeys(world.random.fork(), () =>
        withVirtualRuntime(world, servers, () => play(run)),
      );
      return {
        ...{ seed: this.#seed, features, virtualMs: Math.round(world.nowMs) },
        ...{ events: world.eventCount, calls: calls.size, waiting, trace: world.trace },
        successes: [...calls.values()].filter(({ outcome }) => outcome?.status === 200).length,
      };
    } catch (error) {
      const place = `at ${world.nowMs.toFixed(1)} ms, with ${features}`;
      throw new Error(`${(error as Error).stack}\n    ${place}`, { cause: error });
    } finally {
      rmSync(folder, { recursive: true });
    }
  }
}

/** Resolves with the number of calls that waited when the traffic came to rest. */
async function play(run: Run): Promise<number> {
  const { features, jobs, rules } = run.plan;
  const calls = jobs.map((job) => run.add(job));
  await run.startCluster();
  await run.settle(run.putRules(rules));
  for (const feature of features) await run.settle(Promise.resolve(feature.setUp?.(run)));

  for (const call of calls) {
    run.beginTraffic(run.pause(call.job.startMs).then(() => start(run, call)));
  }
  for (const feature of features) run.beginTraffic(Promise.resolve(feature.traffic?.(run)));
  for (const feature of features) await feature.disturb?.(run);
  await run.awaitTraffic();
  await awaitRest(run, "after the traffic");
  const waiting = unfinished(run).length;

  const fresh = underModel(jobOf("fresh", { isScoped: true }));
  await expectSuccess(run, fresh, "a call of an uninvolved tenant ends");
  for (const feature of features) {
    if (feature.probe !== undefined) run.log(`the probe of ${feature.name} begins`);
    await feature.probe?.(run);
  }
  await awaitRest(run, "after the probes");

  await finishAll(run);
  await burstThenSilence(run);
  for (const feature of features) await feature.check?.(run);
  // Rules that change never allow more than those of the plan.
  for (const ledger of run.ledgers) ledger.checkRules(rules);
  await awaitEmptyTables(run);
  await checkCharges(run);
  await deleteAll(run);
  await run.bank.cluster.converge();
  run.bank.cluster.check();
  return waiting;
}

/** Raises the budgets, resumes what is paused, and stops what would sleep for long. */
async function finishAll(run: Run): Promise<void> {
  run.hasOutage = false;
  const tight = [...run.rules].filter(([, { budgets = [] }]) => budgets.length > 1);
  const raised = tight.map(([pattern]) => [pattern, { budgets: [CREDITS] }] as const);
  if (raised.length > 0) await run.settle(run.putRules(raised));
  for (let round = 0; unfinished(run).length > 0; round++) {
    if (round === ROUNDS_MAX) {
      throw new Error(`These never end: ${unfinished(run).map(({ job }) => job.name)}`);
    }
    for (const call of unfinished(run).filter(({ id }) => id !== undefined)) {
      if (call.operations.has("pause")) await run.settle(run.operate(call, "resume"));
      if (!call.isAsleep && call.job.delayMs !== LONG_MS) continue;
      const hasHeard = call.job.lingers || call.isCancelled;
      await run.settle(run.operate(call, hasHeard ? "kill" : "cancel"));
    }
    await awaitRest(run, "when the limits are lifted");
  }
}

/**
 * Steady load hides a lost wake-up, since the next request wakes what waits. So clients call at one
 * moment, and then nobody sends anything, not even a query, until every call has ended.
 */
async function burstThenSilence(run: Run): Promise<void> {
  const { world, plan } = run;
  run.log("a burst begins");
  const calls = plan.burst.map((job) => run.add(job));
  for (const call of calls) run.begin(start(run, call));
  const open = () => calls.filter(({ outcome }) => outcome === undefined);
  const startMs = world.nowMs;
  const isIdle = () => world.nowMs > Math.max(startMs, run.activeAtMs) + SILENCE_MS_MAX;
  await run.until(() => open().length === 0 || isIdle(), "a burst ends", BUSY_MS_MAX);
  if (open().length === 0) return;
  throw new Error(`In the silence after a burst, ${open().map(({ job }) => job.name)} never end`);
}

/** No invocation, message, lock, timer or row of a limit is left. This alone reads the tables. */
async function awaitEmptyTables(run: Run): Promise<void> {
  const { servers, partitionIds } = run.bank.cluster;
  const findRows = async (): Promise<string[]> => {
    const found: string[] = [];
    for (const partitionId of partitionIds) {
      // Streams have a timer for their retention.
      const unrest = await findUnrest(servers, partitionId, run.world.wallMs + LONG_MS / 2);
      if (unrest !== undefined) found.push(unrest.text);
      const tables = leaderOf(servers, partitionId)?.host?.tables(partitionId);
      for (const timer of (await tables?.timers(undefined, 1_000)) ?? []) {
        if (timer.kind !== "stream") found.push(`timer ${JSON.stringify(timer)}`);
      }
      for (const layout of LEFT_OVER) {
        for await (const row of tables?.scan(layout) ?? []) {
          found.push(`${layout.table} ${JSON.stringify(row)}`);
        }
      }
      for await (const [path, { pending }] of tables?.scan(LIMIT_METER_LAYOUT) ?? []) {
        if (pending.length > 0) found.push(`${path} waits for the start of ${pending}`);
      }
    }
    return found;
  };
  for (const endMs = run.world.nowMs + RECOVERY_MS; ; await run.settle(run.pause(1_000))) {
    const found = await run.settle(findRows());
    if (found.length === 0) return;
    if (run.world.nowMs > endMs) throw new Error(`Rows are left: ${found.join("\n")}`);
  }
}
