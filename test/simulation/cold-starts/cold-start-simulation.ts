import { findUnrest } from "../nodes/node-checks.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import { SimAttempt } from "../nodes/sim-attempt.ts";
import { SimCaller } from "../nodes/sim-caller.ts";
import { SimCluster } from "../nodes/sim-cluster.ts";
import { SimDeployment } from "../nodes/sim-deployment.ts";
import { manifestOf } from "../nodes/sim-handlers.ts";
import { SimLedger } from "../nodes/sim-ledger.ts";
import type { SimServer } from "../nodes/sim-server.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { drawPlan, FAULTS, PARTITION_IDS, type Plan } from "./faults.ts";
import { type Payment, Payments } from "./payments.ts";

const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];
const ACCOUNTS = 12;
const WAITING_CALLS = 300;
/** This is longer than any stop, and shorter than the error of a wrong clock. */
const DELAY_MS = 12 * HOUR_MS;
const FAULT_MS = 2 * MINUTE_MS;
/** A call that has lost its worker several times may wait for minutes. */
const AFTER_CRASHES_MS = 15 * MINUTE_MS;
/** Simulated nodes delete expired idempotency keys every 10 s. */
const CLEANUP_MS = 15_000;
/** The manual allows clocks to differ by this much. */
const CLOCK_TOLERANCE_MS = 1_000;
/** Simulated nodes retry without end, so the services ask for the default number of attempts. */
const OPTIONS = { retryPolicyMaxAttempts: 70 };

export interface ColdStartReport extends Plan {
  readonly seed: number;
  readonly events: number;
  readonly virtualMs: number;
  /** The accounts list this many payments in the end. */
  readonly paid: number;
}

/**
 * A cluster stops, and starts with one or two faults present. It has to serve all keys beside one
 * broken machine. Beside two faults calls may wait, but none is lost, doubled, early or paused.
 */
export class ColdStartSimulation {
  readonly #seed: number;
  readonly #plan: Plan;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #deployment: SimDeployment;
  readonly #cluster: SimCluster;
  readonly #caller: SimCaller;
  readonly #payments: Payments;
  readonly #absent = new Set<SimServer>();
  readonly #called: Payment[] = [];
  readonly #delayed: Payment[] = [];
  #waiting: readonly Payment[] = [];

  constructor(seed: number, options: NodeSimulationOptions & { readonly plan?: Plan } = {}) {
    const { onLine, threads = 1, plan = drawPlan(seed) } = options;
    const world = new SimWorld(seed);
    const [random, ledger] = [world.random.fork(), new SimLedger(world)];
    ledger.clockAheadMs = CLOCK_TOLERANCE_MS;
    const choices = { protocolMax: 7, options: OPTIONS, workflowCompletionRetentionMs: 0 };
    const deployment = new SimDeployment(world, manifestOf(choices), (own) => (connection) => {
      return new SimAttempt(own, connection, { ledger, handlers: this.#payments.handlers });
    });
    const settings = {
      threads,
      partitionCount: PARTITION_IDS.length,
      nodeCopies: plan.machines === 5 ? random.pick([2, 3]) : 2,
      concurrentAttemptsMax: 1_000,
      digestIntervalMs: 0,
      compactionBytes: 16 * 1024,
      groupLimits: { keptTailBytes: random.pick([0, 2 ** 20]) },
      timing: { provisionWaitMs: 2_000 },
    };
    this.#seed = seed;
    this.#plan = plan;
    this.#world = world;
    this.#random = random;
    this.#deployment = deployment;
    this.#cluster = new SimCluster({ world, random, ledger, deployment, settings, onLine });
    const servers = () => this.#cluster.servers;
    this.#caller = new SimCaller({ world, ledger, servers }, random.fork());
    this.#payments = new Payments(ledger, this.#caller);
    world.afterEvent = () => this.#cluster.check();
  }

  /** Runs to the end, and throws on the first violation. */
  async run(): Promise<ColdStartReport> {
    const [seed, plan, world] = [this.#seed, this.#plan, this.#world];
    try {
      await this.#begin();
      if (plan.stop === "power-cut") await this.#cutPower();
      if (plan.stop === "long") await this.#stopForHours();
      await this.#runWithFaults();
      await this.#recover();
      const paid = await this.#audit();
      return { seed, ...plan, paid, events: world.eventCount, virtualMs: Math.round(world.nowMs) };
    } catch (cause) {
      const where = `${JSON.stringify(plan)} at ${world.nowMs.toFixed(1)} ms`;
      throw new Error(`${where}: ${(cause as Error).message}`, { cause });
    }
  }

  async #begin(): Promise<void> {
    const [world, cluster] = [this.#world, this.#cluster];
    await cluster.start(this.#plan.machines);
    await world.settle(this.#caller.register("handlers"));
    await world.settle(cluster.offer("Ledger"));
    // The replicas and voters of a new cluster move for a moment.
    await world.runFor(10_000);
    this.#pay("before");
    await this.#requireAnswers("before any fault");
  }

  async #cutPower(): Promise<void> {
    this.#pay("interrupted");
    await this.#world.runFor(this.#random.nextBelow(50));
    for (const server of this.#cluster.servers) server.crash();
    await this.#world.runFor(5_000);
  }

  /** The worker stops first. The stop outlasts the default retry policy, which takes an hour. */
  async #stopForHours(): Promise<void> {
    const [world, random, { servers }] = [this.#world, this.#random, this.#cluster];
    this.#deployment.faults.isDown = true;
    this.#waiting = Array.from({ length: WAITING_CALLS }, (_, index) => ({
      name: `waiting-${index}`,
      account: `w${index}`,
    }));
    this.#payments.send(this.#waiting);
    await this.#requireAnswers("without a worker");
    await world.runFor(random.between(5_000, 30_000));
    if (random.oneIn(2)) for (const server of servers) server.crash();
    else await world.settle(Promise.all(servers.map((server) => server.stop())), FAULT_MS);
    world.leap(random.between(2 * HOUR_MS, 8 * HOUR_MS));
    world.after(random.between(8_000, 20_000), () => {
      this.#deployment.faults.isDown = false;
    });
  }

  async #runWithFaults(): Promise<void> {
    const [cluster, absent, { faults }] = [this.#cluster, this.#absent, this.#plan];
    const machines = [...Map.groupBy(cluster.servers, ({ firstName }) => firstName).values()];
    const scene = { cluster, absent, payments: this.#payments };
    cluster.log(`the faults begin: ${faults.join(" ")}`);
    for (const [name, index] of faults) {
      for (const server of machines[index] ?? []) FAULTS[name].strike(server, scene);
    }
    // Clients are already waiting when the machines boot, in any order and seconds apart.
    this.#pay("at-start");
    const spreadMs = this.#random.pick([10, 5_000]);
    for (const machine of machines) {
      this.#world.after(this.#random.nextBelow(spreadMs), () => this.#start(machine));
    }
    await this.#world.runFor(CLEANUP_MS);
    this.#pay("under-faults");
    const mayWait = faults.length > 1 || faults.some(([name]) => FAULTS[name].stopsCalls);
    if (mayWait) await this.#awaitAnswers(this.#random.pick([FAULT_MS / 4, FAULT_MS]));
    else await this.#requireAnswers("beside one broken machine");
  }

  /** Ends the faults. Damaged files stay, since only their node can replace them. */
  async #recover(): Promise<void> {
    const cluster = this.#cluster;
    if (this.#absent.size > 0) {
      cluster.log("the late machine boots");
      this.#absent.clear();
      cluster.startAll();
      await this.#world.runFor(CLEANUP_MS);
    }
    cluster.log("the faults end");
    cluster.faults.heal();
    const limitMs = this.#payments.isDatabaseDown ? AFTER_CRASHES_MS : FAULT_MS;
    this.#payments.isDatabaseDown = false;
    // Nobody resumes a call, so one that is paused never answers.
    this.#payments.attach(this.#waiting);
    await this.#requireAnswers("after the faults", limitMs);
    await this.#world.runFor(CLEANUP_MS);
    this.#payments.call(this.#called);
    await this.#requireAnswers("when clients repeat their calls");
  }

  /** Lets the delayed payments become due, and reads all accounts. */
  async #audit(): Promise<number> {
    const all = [...this.#called, ...this.#delayed, ...this.#waiting];
    await this.#cluster.recover();
    this.#cluster.log("the delayed calls are due");
    this.#world.leap(DELAY_MS);
    this.#payments.attach(this.#delayed);
    await this.#requireAnswers("when they are due");
    this.#payments.audit(all);
    await this.#requireAnswers("in the audit");
    await this.#cluster.converge();
    this.#cluster.check();
    return all.length;
  }

  /** Gives each account one payment now, and a delayed one. */
  #pay(label: string): void {
    const dueMs = this.#world.wallMs + DELAY_MS;
    const accounts = Array.from({ length: ACCOUNTS }, (_, index) => `a${index}`);
    const called = accounts.map((account) => ({ name: `${label}-${account}`, account }));
    const delayed = called.map(({ name, account }) => ({
      name: `delayed-${name}`,
      account,
      dueMs,
    }));
    this.#called.push(...called);
    this.#delayed.push(...delayed);
    this.#payments.call(called);
    this.#payments.send(delayed);
  }

  #start(servers: readonly SimServer[]): void {
    for (const server of servers) {
      if (server.run === undefined && !this.#absent.has(server)) server.start();
    }
  }

  /** Waits for the open requests, and restarts the nodes that end, as a supervisor does. */
  async #awaitAnswers(limitMs: number): Promise<void> {
    const endMs = this.#world.nowMs + limitMs;
    do {
      this.#start(this.#cluster.servers);
      await this.#world.runFor(1_000);
    } while (this.#payments.open.size > 0 && this.#world.nowMs < endMs);
  }

  async #requireAnswers(when: string, limitMs = FAULT_MS): Promise<void> {
    await this.#awaitAnswers(limitMs);
    const open = [...this.#payments.open];
    if (open.length === 0) return;
    const { servers } = this.#cluster;
    const lines = [
      `${open.length} requests have no answer ${when}, such as ${open[0]}`,
      ...servers.flatMap(({ name, problems }) => problems.map((text) => `${name}: ${text}`)),
    ];
    for (const id of PARTITION_IDS) {
      const unrest = await this.#world.settle(findUnrest(servers, id)).catch(() => undefined);
      if (unrest?.paused.length) lines.push(`partition ${id}: ${unrest.paused.length} are paused`);
    }
    throw new Error(lines.join("\n  "));
  }
}
