import type { InvocationId } from "#core/model/index";
import { SLOTS } from "#runtime/partition-store/flow-rows";
import {
  BLOCKS,
  CLAIMS,
  METERS,
  NODES,
  QUEUED,
  TICKETS,
} from "#runtime/partition-store/limit-rows";
import type { RowLayout } from "#runtime/partition-store/row-layout";
import { findUnrest, leaderOf } from "../nodes/node-checks.ts";
import type { FaultKind } from "../nodes/node-faults.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import { SimAttempt } from "../nodes/sim-attempt.ts";
import { SimCaller } from "../nodes/sim-caller.ts";
import { SimCluster } from "../nodes/sim-cluster.ts";
import { SimDeployment } from "../nodes/sim-deployment.ts";
import { SimLedger } from "../nodes/sim-ledger.ts";
import type { SimServer } from "../nodes/sim-server.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { handlersOf, type Job, manifestOf, RESERVED_TOKENS } from "./limit-handlers.ts";
import { LimitLedger } from "./limit-ledger.ts";

/** What a run amounted to. */
export interface LimitReport {
  readonly seed: number;
  readonly plot: Plot;
  readonly virtualMs: number;
  readonly events: number;
  readonly answers: number;
  readonly uses: number;
  readonly leaderships: number;
  readonly faults: string;
}

/** `calm` has only failing handlers, so that budgets have exactly one right value. */
type Plot = "calm" | "turns" | "thaws" | "crowd" | "faults";

/** A call as its caller knows it. */
interface Call {
  readonly handler: string;
  readonly job: Job;
  readonly headers: Readonly<Record<string, string>>;
  status?: number;
}

const PLOTS = ["calm", "turns", "thaws", "thaws"] as const;
const START_MS = 60_000;
const REST_MS = 180_000;
const PERIOD_MS = 1_000;
const TENANTS = ["a", "b", "c"];
const WEIGHTS = { "fair/a": 2, "fair/b": 3, "fair/c": 4 };
/** Calls for each unit of weight, and the turns of all in which no tenant runs out of them. */
const TURNS = { each: 32, contested: 270, background: 36 };
const POOR_CALLS = 3;
const MANY_TOKENS = "1000000000000tokens/1d";
const LEADER_FAULTS: readonly FaultKind[] = ["crash", "freeze", "freeze", "transfer", "partition"];
const LEFT_OVER = [CLAIMS, TICKETS, QUEUED, NODES, BLOCKS, SLOTS] as RowLayout<string, unknown>[];

/**
 * Limits by scope, by metadata and by permits on whole nodes, with faults. The handlers say what
 * has happened, and not the product. Clocks stay right, since a rate is only as true as they are.
 */
export class LimitSimulation {
  readonly #seed: number;
  readonly #plot: Plot;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #ledger: SimLedger;
  readonly #limits: LimitLedger;
  readonly #cluster: SimCluster;
  readonly #caller: SimCaller;
  readonly #calls: Call[] = [];
  /** Invocations that an operator has cancelled or killed, or has tried to. */
  readonly #ended = new Set<InvocationId>();
  #pendingCount = 0;

  constructor(seed: number, { onLine, threads = 1 }: NodeSimulationOptions = {}) {
    this.#seed = seed;
    this.#plot = seed % 16 === 7 ? "crowd" : (PLOTS[seed % 8] ?? "faults");
    const world = new SimWorld(seed);
    const random = world.random.fork();
    const ledger = new SimLedger(world);
    [this.#world, this.#random, this.#ledger] = [world, random, ledger];
    if (onLine !== undefined) ledger.onLine = (line) => this.#cluster.log(line);
    this.#limits = new LimitLedger(ledger);
    const handlers = handlersOf(this.#limits);
    const manifest = manifestOf(random.pick([50, 50, 2_000]));
    const deployment = new SimDeployment(world, manifest, (self) => (connection) => {
      return new SimAttempt(self, connection, { ledger, handlers });
    });
    const settings = { threads, partitionCount: random.pick([1, 3, 4]), nodeCopies: 2 };
    this.#cluster = new SimCluster({ world, ledger, random, deployment, settings, onLine });
    const servers = () => this.#cluster.servers;
    this.#caller = new SimCaller({ world, ledger, servers }, world.random.fork());
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<LimitReport> {
    this.#world.afterEvent = () => this.#cluster.check();
    try {
      await this.#cluster.start(3);
      await this.#world.settle(this.#caller.register("handlers"), START_MS);
      await this.#world.settle(this.#cluster.offer("Jobs"), START_MS);
      if (this.#plot === "turns") await this.#takeTurns();
      else if (this.#plot === "thaws") await this.#thawLeaders();
      else if (this.#plot === "crowd") await this.#crowdScope();
      else await this.#mixLimits();
      await this.#cluster.converge();
      this.#cluster.check();
    } catch (error) {
      const place = `seed ${this.#seed} at ${this.#world.nowMs.toFixed(1)} ms`;
      throw new Error(`${place}: ${(error as Error).stack}`, { cause: error });
    }
    return {
      seed: this.#seed,
      plot: this.#plot,
      virtualMs: Math.round(this.#world.nowMs),
      events: this.#world.eventCount,
      answers: this.#calls.filter(({ status }) => status !== undefined).length,
      uses: this.#limits.uses.length,
      leaderships: this.#cluster.leadershipCount,
      faults: [...this.#cluster.faults.counts].map((count) => count.join(" ")).join(", "),
    };
  }

  /** Three tenants and a lower priority all have a backlog when their limit opens. */
  async #takeTurns(): Promise<void> {
    const weights = Object.entries(WEIGHTS).map(([path, weight]) => [path, { weight }]);
    await this.#putRules({ fair: { rates: ["1/1h"] }, ...Object.fromEntries(weights) });
    const add = (tenant: string, count: number, headers = {}): void => {
      const job = { ...this.#drawJob("fair"), tenant };
      for (let i = 0; i < count; i++) this.#calls.push({ handler: "turn", job, headers });
    };
    for (const [path, weight] of Object.entries(WEIGHTS)) add(path.slice(-1), weight * TURNS.each);
    add("low", TURNS.background, { "stet-priority": "4" });
    await this.#world.settle(Promise.all(this.#calls.map((call) => this.#ask(call, "send"))));
    await this.#world.runFor(PERIOD_MS);
    const before = this.#limits.uses.length;
    await this.#putRules({ fair: { concurrency: 2, rates: ["60/1s"] } });
    this.#cluster.faults.kinds = LEADER_FAULTS;
    await this.#disturb(5_000);
    await this.#rest();
    for (const call of this.#calls) this.#watch(this.#ask(call, "call"));
    await this.#awaitAnswers();

    const uses = this.#limits.under("fair").slice(before, before + TURNS.contested);
    this.#limits.checkShares(uses, WEIGHTS);
    this.#limits.checkRate("fair", { count: 60, periodMs: PERIOD_MS });
    const low = uses.filter(({ path }) => path === "fair/low").length;
    if (Math.abs(low - uses.length / 11) > 3) {
      this.#ledger.violate(`The lower priority had ${low} of ${uses.length} turns`);
    }
  }

  /** A rate stays full while leaders freeze and thaw, so that each late start is one too many. */
  async #thawLeaders(): Promise<void> {
    await this.#putRules({ fair: { rates: ["3/1s"], burst: ["3"] } });
    const handler = this.#seed % 2 === 0 ? "turn" : "permit";
    for (let i = 0; i < 45; i++) {
      const call = { handler, job: { ...this.#drawJob("fair"), sleepMs: 0 }, headers: {} };
      this.#calls.push(call);
      this.#watch(this.#ask(call, "call"));
    }
    for (let i = 0; i < 4; i++) {
      await this.#world.runFor(this.#random.between(500, 1_500));
      await this.#world.runFor(await this.#freezeAtWork());
    }
    await this.#awaitAnswers();
    await this.#rest();
    this.#limits.checkRate("fair", { count: 3, periodMs: PERIOD_MS });
  }

  /** Calls that wait for their scope leave the limit that they share with others to those. */
  async #crowdScope(): Promise<void> {
    const model = { concurrency: 3, rates: ["3/1s"] };
    await this.#putRules({ model, pool: { rates: ["1/1d"] } });
    for (const handler of ["both", "both", "both", "both", "both", "ask"]) {
      const job = this.#drawJob(handler === "both" ? "pool" : "model");
      const call = { handler, job, headers: {} };
      this.#calls.push(call);
      this.#watch(this.#ask(call, handler === "both" ? "send" : "call"));
      await this.#awaitAnswers();
    }
    await this.#putRules({ pool: { rates: ["100/1s"] } });
    await this.#rest();
  }

  async #mixLimits(): Promise<void> {
    const random = this.#random;
    const [count, concurrency] = [random.pick([2, 4, 8]), random.pick([1, 3, 20])];
    const rates = [`${count}/1s`];
    const caps = random.pick([{}, { max_waiting: 4 }, { max_waiting: 3, drop: "oldest" }]);
    await this.#putRules({
      model: {
        concurrency,
        rates: [...rates, "120words/1s"],
        burst: [`${random.pick([1, count])}`, "120words"],
        budgets: [MANY_TOKENS],
        back_off_on: ["429"],
      },
      "model/poor": { budgets: [`${POOR_CALLS}/1d`] },
      pool: { concurrency, ...random.pick([{}, { hold: "until-end" }]), ...caps },
      "pool/*": { concurrency: 2, rates, ...random.pick([{}, { max_wait: "2s" }]) },
    });
    const { faults } = this.#cluster;
    const drawn = faults.kinds.filter((kind) => kind !== "clock" && random.oneIn(2));
    faults.kinds = this.#plot === "calm" ? [] : [...drawn, ...LEADER_FAULTS, "deployment-down"];
    for (let i = 0; i < 40; i++) this.#watch(this.#callLater(random.nextBelow(4_000)));
    await this.#disturb(random.between(5_000, 15_000));
    await this.#world.runFor(3 * PERIOD_MS);
    const poorCount = this.#limits.under("model/poor").filter(({ words }) => words > 0).length;
    if (poorCount > POOR_CALLS) this.#ledger.violate(`${poorCount} calls went beyond a budget`);
    await this.#putRules({ "model/poor": { budgets: ["1000/1d"] } });
    await this.#awaitAnswers();
    await this.#rest();

    this.#limits.checkRate("model", { count, periodMs: PERIOD_MS });
    this.#limits.checkRate("model", { count: 120, periodMs: PERIOD_MS, unit: "words" });
    for (const level of ["model", "pool"]) this.#limits.checkConcurrency(level, concurrency);
    for (const tenant of TENANTS) {
      this.#limits.checkRate(`pool/${tenant}`, { count, periodMs: PERIOD_MS });
      this.#limits.checkConcurrency(`pool/${tenant}`, 2);
    }
    await this.#checkBudget();
  }

  #drawJob(limit: string): Job {
    const random = this.#random;
    return {
      limit,
      tenant: random.pick(limit === "model" ? [...TENANTS, "poor"] : TENANTS),
      words: random.pick([2, 20, 80]),
      tokens: random.between(1, 1_000),
      takesMs: random.pick([1, 30, 300]),
      sleepMs: random.pick([0, 0, 0, 400]),
      isCut: this.#plot === "faults" && random.oneIn(10),
    };
  }

  async #callLater(delayMs: number): Promise<void> {
    const random = this.#random;
    const handler = random.pick(["ask", "ask", "work", "both", "permit", "permit"]);
    const job = this.#drawJob(handler === "work" || handler === "both" ? "pool" : "model");
    const headers = {
      "stet-priority": `${random.between(1, 5)}`,
      ...(job.limit === "pool" && { "x-restate-limit-key": job.tenant }),
    };
    const call: Call = { handler, job, headers };
    this.#calls.push(call);
    await this.#caller.pause(delayMs);
    if (this.#plot === "faults" && random.oneIn(5)) await this.#meddle(call);
    await this.#ask(call, "call");
  }

  /** An operator pauses and resumes a call, or ends it. */
  async #meddle(call: Call): Promise<void> {
    const id = await this.#ask(call, "send");
    await this.#caller.pause(this.#random.nextBelow(2_000));
    // A permit that was released before a kill has settled a use that no result tells of.
    const kills = call.handler === "permit" ? [] : ["kill"];
    const operation = this.#random.pick(["pause", "pause", "cancel", ...kills]);
    if (operation !== "pause") this.#ended.add(id);
    await this.#caller.operate(id, operation);
    await this.#caller.pause(this.#random.nextBelow(2_000));
    if (operation === "pause") await this.#caller.operate(id, "resume");
  }

  /** The caller asks again after a refusal, with the same idempotency key. */
  async #ask(call: Call, mode: "call" | "send"): Promise<InvocationId> {
    const scope = call.job.limit === "pool" ? "/scope/pool" : "";
    const answer = await this.#caller.request({
      port: "ingress",
      method: "POST",
      path: `/restate${scope}/${mode}/Jobs/${call.handler}`,
      headers: { ...call.headers, "idempotency-key": `${this.#calls.indexOf(call)}` },
      json: call.job,
    });
    const id = answer.headers.get("x-restate-id") as InvocationId;
    if (mode === "call") call.status = answer.status;
    if (answer.status > 299 && !this.#ended.has(id)) {
      this.#ledger.violate(`${id} got ${answer.status} ${new TextDecoder().decode(answer.body)}`);
    }
    return id;
  }

  #watch(work: Promise<unknown>): void {
    this.#pendingCount++;
    work.then(
      () => this.#pendingCount--,
      (error: Error) => this.#ledger.violate(`A caller broke: ${error.stack}`),
    );
  }

  async #putRules(rules: Readonly<Record<string, object>>): Promise<void> {
    const json = Object.entries(rules).map(([pattern, limits]) => ({ pattern, limits }));
    let isPut = false;
    const putting = this.#caller.administer("PUT /limits/rules", json);
    this.#watch(putting.then(() => (isPut = true)));
    await this.#cluster.until(
      () => isPut,
      REST_MS,
      () => "rules are not written",
    );
  }

  async #disturb(durationMs: number): Promise<void> {
    const endMs = this.#world.nowMs + durationMs;
    while (this.#world.nowMs < endMs) {
      await this.#world.runFor(this.#random.between(1, 1_000));
      if (this.#plot === "faults" && this.#random.oneIn(3)) await this.#freezeAtWork();
      else this.#cluster.faults.act();
    }
    this.#cluster.log("faults stop");
    this.#cluster.faults.heal();
    this.#cluster.startAll();
  }

  /**
   * A leader freezes for longer than an election, while a record is on its way that may grant.
   *
   * @returns the time until it thaws
   */
  async #freezeAtWork(): Promise<number> {
    const { servers } = this.#cluster;
    const isAtWork = ({ cluster }: SimServer): boolean =>
      (cluster?.groups() ?? []).some(
        ({ role, lastIndex, commit }) => role === "leader" && commit < lastIndex,
      );
    const endMs = this.#world.nowMs + PERIOD_MS;
    await this.#world.runUntil(() => this.#world.nowMs > endMs || servers.some(isAtWork), REST_MS);
    const server = servers.find(isAtWork);
    if (server === undefined) return 0;
    await this.#world.runFor(this.#random.nextBelow(15) / 10);
    const [{ run }, frozenMs] = [server, this.#random.between(1_500, 3_000)];
    this.#cluster.log(`${server.name} freezes at work`);
    server.freeze();
    this.#world.after(frozenMs, () => {
      if (server.run === run) server.thaw();
    });
    return frozenMs;
  }

  async #awaitAnswers(): Promise<void> {
    await this.#until(async () => {
      if (this.#pendingCount === 0) return undefined;
      return `${this.#pendingCount} callers have no answer: ${await this.#findWork()}`;
    });
  }

  async #rest(): Promise<void> {
    await this.#until(() => this.#findWork());
  }

  async #until(findLack: () => Promise<string | undefined>): Promise<void> {
    const endMs = this.#world.nowMs + REST_MS;
    for (;;) {
      const lack = await this.#world.settle(findLack(), REST_MS);
      if (lack === undefined) return;
      if (this.#world.nowMs > endMs) throw new Error(`Without faults for long: ${lack}`);
      this.#cluster.startAll();
      await this.#world.runFor(2_000);
    }
  }

  /** What is not at rest in the partitions. It resumes what a late pause has stopped. */
  async #findWork(): Promise<string | undefined> {
    const { servers, partitionIds } = this.#cluster;
    const found = partitionIds.length === 0 ? ["no node runs"] : [];
    for (const partitionId of partitionIds) {
      const unrest = await findUnrest(servers, partitionId);
      if (unrest !== undefined) found.push(unrest.text);
      for (const id of unrest?.paused ?? []) this.#watch(this.#caller.operate(id, "resume"));
      const tables = leaderOf(servers, partitionId)?.host?.tables(partitionId);
      for (const layout of LEFT_OVER) {
        for await (const row of tables?.scan(layout) ?? []) {
          found.push(`${layout.table} ${JSON.stringify(row)}`);
        }
      }
      for await (const [path, { pending }] of tables?.scan(METERS) ?? []) {
        if (pending.length > 0) found.push(`${path} waits for the start of ${pending}`);
      }
    }
    return found.length === 0 ? undefined : found.join("\n");
  }

  /** The budget has what the results say, and one reservation for each use without a result. */
  async #checkBudget(): Promise<void> {
    let spent = 0;
    await this.#until(async () => {
      const { servers, partitionIds } = this.#cluster;
      for (const id of partitionIds) {
        for await (const [path, meter] of leaderOf(servers, id)?.host?.tables(id).scan(METERS) ??
          []) {
          if (path === "model") spent = meter.budgets[0]?.spent ?? 0;
        }
      }
      return spent === 0 ? "the budget has counted nothing" : undefined;
    });
    const settled = this.#calls.filter(
      ({ handler, status }) => handler !== "work" && status === 200,
    );
    const used = settled.reduce((sum, { job }) => sum + job.tokens, 0);
    const billed = this.#limits.under("model").filter(({ words }) => words > 0);
    const unsettled = (spent - used) / RESERVED_TOKENS;
    const least = billed.length - settled.length;
    const isRight = this.#plot === "calm" ? unsettled === least : unsettled >= least;
    if (isRight && Number.isInteger(unsettled)) return;
    this.#ledger.violate(`The budget has ${spent} for ${used} tokens and ${least} lost uses`);
  }
}
