import type { InvocationId } from "#core/model/index";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { checkEnd, findUnrest } from "./node-checks.ts";
import { SimAttempt } from "./sim-attempt.ts";
import { drawBudgets, SimBurst } from "./sim-burst.ts";
import { SimClient } from "./sim-client.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { HANDLERS, manifestOf } from "./sim-handlers.ts";
import { SimLedger } from "./sim-ledger.ts";

/** What a run amounted to, to see that runs are worth something. */
export interface NodeReport {
  readonly seed: number;
  readonly virtualMs: number;
  readonly events: number;
  readonly requests: number;
  readonly invocations: number;
  readonly attempts: number;
  readonly replays: number;
  readonly timers: number;
  /** Results and reruns by hand. */
  readonly entered: number;
  readonly leaderships: number;
  readonly digestChecks: number;
  /** Snapshots that replicas took over. */
  readonly snapshots: number;
  readonly faults: string;
  /** Equal for two runs of the same seed. */
  readonly trace: number;
}

/** How a run is followed. */
export interface NodeSimulationOptions {
  /** Hears of everything that nodes log, with virtual time. */
  readonly onLine?: (line: string) => void;
  /** Nodes per machine, which fail together or one by one; one if missing. */
  readonly threads?: number;
}

/** Seeds in which operators also enter inputs and results by hand. */
const REPAIRS_ONE_IN = 3;
const START_MS = 60_000;
const DAY_MS = 86_400_000;
const CLIENTS_SETTLE_MS = 150_000;
const REST_MS = 150_000;
/** Many times what any run needs: nodes that go on without getting anywhere are found. */
const EVENTS_MAX = 400_000;

/**
 * A random run of whole nodes: cluster, partitions, invoker and deployment in one process under
 * virtual time, from one seed. Faults strike while clients work; then they stop, and everything
 * that was begun has to end. So does a last burst of calls, which silence follows.
 */
export class NodeSimulation {
  readonly #seed: number;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #ledger: SimLedger;
  readonly #deployment: SimDeployment;
  readonly #cluster: SimCluster;
  readonly #known: InvocationId[] = [];
  readonly #flows: readonly string[];
  readonly #clients: SimClient[] = [];
  readonly #isLong: boolean;
  #tasksDone = 0;

  constructor(seed: number, { onLine, threads = 1 }: NodeSimulationOptions = {}) {
    this.#seed = seed;
    const world = new SimWorld(seed);
    this.#world = world;
    this.#random = world.random.fork();
    this.#isLong = this.#random.oneIn(5);
    this.#ledger = new SimLedger(world);
    if (onLine !== undefined) this.#ledger.onLine = (line) => this.#cluster.log(line);
    const manifest = this.#drawManifest();
    this.#deployment = new SimDeployment(world, manifest, (deployment) => (connection) => {
      return new SimAttempt(deployment, connection, { ledger: this.#ledger, handlers: HANDLERS });
    });
    const { pendingLimits = {}, settings } = drawBudgets(this.#random);
    this.#cluster = new SimCluster({
      world,
      random: this.#random,
      ledger: this.#ledger,
      deployment: this.#deployment,
      settings: { ...settings, threads },
      pendingLimits,
      onLine,
    });
    this.#flows = Array.from({ length: this.#random.between(1, 6) }, (_, i) => `flow-${i}`);
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<NodeReport> {
    const onRejection = (error: unknown): void => {
      this.#ledger.violate(`Nobody heard of ${(error as Error).stack ?? String(error)}`);
    };
    process.on("unhandledRejection", onRejection);
    this.#world.afterEvent = () => this.#check();
    try {
      await this.#begin();
      await this.#disturb();
      await this.#settle();
      return await this.#report();
    } catch (error) {
      throw new Error(
        `seed ${this.#seed} at ${this.#world.nowMs.toFixed(1)} ms: ${(error as Error).stack}`,
        {
          cause: error,
        },
      );
    } finally {
      process.off("unhandledRejection", onRejection);
    }
  }

  async #begin(): Promise<void> {
    await this.#cluster.start(this.#random.pick([1, 2, 3, 3, 3, 4]));
    await this.#world.settle(new SimClient(this.#lastEnvironment(), "first").register(), START_MS);
    await this.#world.settle(this.#cluster.offer("Ledger"), START_MS);
    const keys = Array.from({ length: this.#random.between(1, 8) }, (_, i) => `key-${i}`);
    const thinkMsMax = this.#random.pick([50, 500, 2_000]);
    const addClient = (name: string): SimClient => {
      const client = new SimClient({ ...this.#lastEnvironment(), keys, thinkMsMax }, name);
      this.#clients.push(client);
      return client;
    };
    for (let i = this.#random.between(2, this.#isLong ? 6 : 4); i > 0; i--) {
      this.#watch(addClient(`c${i}`).run(this.#random.between(3, this.#isLong ? 20 : 8)));
    }
    if (this.#seed % REPAIRS_ONE_IN !== 1) return;
    for (const name of ["r1", "r2"]) this.#watch(addClient(name).repair(this.#isLong ? 6 : 3));
  }

  #check(): void {
    if (this.#world.eventCount > EVENTS_MAX) throw new Error("Much happens, and nothing ends");
    this.#cluster.check();
  }

  #watch(work: Promise<void>): void {
    work.then(
      () => {
        this.#tasksDone++;
      },
      (error: Error) => this.#ledger.violate(`A client broke: ${error.stack}`),
    );
  }

  async #disturb(): Promise<void> {
    const endMs = this.#world.nowMs + this.#random.between(1_000, this.#isLong ? 20_000 : 6_000);
    const pauseMsMax = this.#random.pick([300, 1_000, 4_000]);
    while (this.#world.nowMs < endMs) {
      await this.#world.runFor(this.#random.between(1, pauseMsMax));
      this.#cluster.faults.act();
    }
  }

  /** Faults stop; everything has to end. */
  async #settle(): Promise<void> {
    this.#cluster.log("faults stop");
    this.#cluster.faults.heal();
    this.#cluster.startAll();
    // What was begun counts; more of the same without faults shows little.
    for (const client of this.#clients) client.isLast = true;
    const last = new SimClient(this.#lastEnvironment(), "last");
    // Whoever attaches to a workflow waits for its promise.
    for (const flow of this.#flows) this.#watch(last.signal(flow));
    const taskCount = this.#clients.length + this.#flows.length;
    const areAnswered = (): boolean => this.#tasksDone >= taskCount;
    await this.#cluster.until(areAnswered, CLIENTS_SETTLE_MS, () =>
      [...this.#clients, last].map(({ doing }) => doing).join("; "),
    );
    this.#cluster.log("clients are done");
    await this.#rest(last);
    this.#cluster.log("a burst, then silence");
    const burst = new SimBurst(this.#lastEnvironment(), this.#random.fork());
    await this.#finish(burst.send(), "the burst is not accepted");
    await this.#rest(last);
    await this.#finish(burst.check(), "the burst has no results");
    await this.#cluster.converge();
  }

  async #finish(work: Promise<void>, problem: string): Promise<void> {
    const doneCount = this.#tasksDone + 1;
    this.#watch(work);
    await this.#cluster.until(
      () => this.#tasksDone >= doneCount,
      CLIENTS_SETTLE_MS,
      () => problem,
    );
  }

  #lastEnvironment() {
    return {
      world: this.#world,
      ledger: this.#ledger,
      keys: [],
      flows: this.#flows,
      known: this.#known,
      thinkMsMax: 1,
      servers: () => this.#cluster.servers,
    };
  }

  /** Nothing is left to be done in any partition. */
  async #rest(last: SimClient): Promise<void> {
    const endMs = this.#world.nowMs + REST_MS;
    for (;;) {
      const partitionIds = this.#cluster.partitionIds;
      // A single node may be starting when the last client is answered.
      let unrest = partitionIds.length === 0 ? "no node runs" : undefined;
      for (const partitionId of partitionIds) {
        const found = await this.#world.settle(
          findUnrest(this.#cluster.servers, partitionId),
          START_MS,
        );
        for (const id of found?.paused ?? []) {
          await this.#world.settle(last.resume(id), CLIENTS_SETTLE_MS);
        }
        unrest ??= found?.text;
      }
      if (unrest === undefined) return;
      if (this.#world.nowMs > endMs) throw new Error(`No rest: ${unrest}`);
      this.#cluster.startAll();
      await this.#world.runFor(500);
    }
  }

  #drawManifest(): unknown {
    const random = this.#random;
    const protocolMax = random.pick([5, 6, 7, 7]);
    const options = {
      enableLazyState: random.oneIn(3),
      inactivityTimeout: random.pick([200, 1_000, 60_000]),
      abortTimeout: random.pick([1_000, 10_000]),
      // Without it nothing is left of an invocation that has ended, should it be asked for again.
      journalRetention: random.pick([0, DAY_MS]),
      idempotencyRetention: DAY_MS,
      retryPolicyInitialInterval: 50,
      retryPolicyMaxInterval: 2_000,
    };
    this.#ledger.keepsJournals = options.journalRetention > 0;
    return manifestOf({ protocolMax, options, workflowCompletionRetentionMs: DAY_MS });
  }

  async #report(): Promise<NodeReport> {
    await this.#cluster.recover();
    const checked = checkEnd(this.#cluster.servers, this.#cluster.partitionIds, this.#ledger);
    const invocations = await this.#world.settle(checked, START_MS);
    this.#check();
    const counts = [...this.#cluster.faults.counts].map(([kind, count]) => `${kind} ${count}`);
    return {
      seed: this.#seed,
      virtualMs: Math.round(this.#world.nowMs),
      events: this.#world.eventCount,
      requests: this.#clients.reduce((sum, { answeredCount }) => sum + answeredCount, 0),
      invocations,
      attempts: this.#deployment.attemptCount,
      replays: this.#ledger.replays,
      entered: this.#ledger.enteredCount,
      timers: this.#ledger.timersFired,
      leaderships: this.#cluster.leadershipCount,
      digestChecks: this.#cluster.digestChecks,
      snapshots: this.#cluster.snapshots,
      faults: counts.join(", "),
      trace: this.#world.trace,
    };
  }
}
