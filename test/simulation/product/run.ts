import { BackedUpBank, type BankOptions } from "../nodes/backed-up-bank.ts";
import type { NodeSimulationOptions } from "../nodes/node-simulation.ts";
import type { HttpAnswer, HttpRequest } from "../nodes/sim-ports.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { handlersOf } from "./handler.ts";
import type { Call, Job, Operation } from "./job.ts";
import type { Plan, Rule } from "./plan.ts";
import { UseLedger } from "./use-ledger.ts";

/** Shorter than the minute after which Stet suspends any handler that only waits. */
const PATIENCE_MS = 45_000;
/** A handler that awaits something outside its limits keeps its slots for that minute. */
export const IDLE_MS_MAX = 60_000 + PATIENCE_MS;
/** Calls that keep handlers busy for so long never end. */
export const BUSY_MS_MAX = 1_200_000;
/** A cluster has recovered from any faults after this time. */
export const RECOVERY_MS = 180_000;

/** The state of one run, which its features share: the cluster, the ledgers, and ways to ask. */
export class Run {
  readonly plan: Plan;
  readonly world: SimWorld;
  readonly random: SimRandom;
  /** A folder for files, which ends with the run. */
  readonly folder: string;
  /** By the names of their jobs. */
  readonly calls = new Map<string, Call>();
  /** As they are now. */
  readonly rules: Map<string, Rule>;
  /** One for each cluster, since a restore also sets rates and budgets back. */
  readonly ledgers: UseLedger[] = [];
  readonly options: BankOptions;
  /** The present cluster, after those that it has replaced. */
  readonly banks: BackedUpBank[] = [];
  /** The present cluster. */
  bank!: BackedUpBank;
  /** Faults may have ended attempts, so handlers do not know of every charge. */
  isDisturbed = false;
  /** Failures of the kind `outage` go on. */
  hasOutage = true;
  /** When a handler last did anything. */
  activeAtMs = 0;
  /** What happens from now on may be missing in the backup. */
  hasBackupBegun = false;
  /** Calls that had succeeded when the backup began. */
  backedUp: readonly Call[] = [];
  /** The backend's token, if the ingress requires one. */
  token: string | undefined;
  #trafficCount = 0;

  constructor(seed: number, plan: Plan, folder: string, options: NodeSimulationOptions) {
    [this.plan, this.folder, this.world] = [plan, folder, new SimWorld(seed)];
    this.random = this.world.random.fork();
    this.rules = new Map(plan.rules);
    const { onLine, threads = 1 } = options;
    const partitionCount = this.random.pick([1, 2, 3]);
    this.options = {
      ...{ seed, world: this.world, machines: 1, onLine, services: plan.services },
      handlers: handlersOf(this),
      settings: {
        ...{ threads, partitionCount, concurrentAttemptsMax: 1_000 },
        requiresToken: plan.has("end users"),
        // In every third run, all but one of the retries of a service wait in the store.
        ...(seed % 3 === 0 && { invoker: { waitingMax: 1, heldRetriesMax: 1 } }),
        // Runs idle for minutes, in which frequent digests would take most of the time.
        digestIntervalMs: plan.has("replicas") ? 30_000 : 0,
        ...(!plan.has("replicas") && { compactionBytes: 2 ** 20 }),
      },
    };
    for (const feature of plan.features) Object.assign(this.options, feature.configure?.(this));
  }

  get ledger(): UseLedger {
    return this.ledgers.at(-1) as UseLedger;
  }

  get isRestored(): boolean {
    return this.ledgers.length > 1;
  }

  /** Starts the first cluster, or one that replaces it. */
  async startCluster(more: Partial<BankOptions> = {}): Promise<void> {
    this.ledgers.push(new UseLedger());
    this.bank = await BackedUpBank.start({ ...this.options, ...more });
    this.banks.push(this.bank);
    const { ledger, cluster } = this.bank;
    if (this.options.onLine !== undefined) ledger.onLine = (line) => cluster.log(line);
  }

  /** Notes a job and its child, before anybody calls them. */
  add(job: Job, parent?: Call): Call {
    const call: Call = { job, parent, attempts: 0, operations: new Set() };
    this.calls.set(job.name, call);
    if (job.child !== undefined) this.add(job.child, call);
    return call;
  }

  callOf(name: string): Call {
    const call = this.calls.get(name);
    if (call === undefined) throw new Error(`Nobody has called ${name}`);
    return call;
  }

  /** The calls that a feature has shaped. */
  callsWith(feature: string): Call[] {
    return [...this.calls.values()].filter(({ job }) => job.features.has(feature));
  }

  log(line: string): void {
    this.bank.cluster.log(line);
  }

  /** Lets work go on beside the story. If it throws, the run fails. */
  begin(work: Promise<unknown>): void {
    work.catch((error: Error) => this.bank.ledger.violate(`${error.stack}`));
  }

  /** The same for work that has to end before the calls are at rest. */
  beginTraffic(work: Promise<unknown>): void {
    this.#trafficCount++;
    this.begin(work.then(() => this.#trafficCount--));
  }

  awaitTraffic(): Promise<void> {
    return this.until(() => this.#trafficCount === 0, "the traffic ends", RECOVERY_MS);
  }

  /** Lets time pass until something holds, and starts the nodes that end meanwhile. */
  async until(isMet: () => boolean, what: string, limitMs = PATIENCE_MS): Promise<void> {
    const { world } = this;
    for (const endMs = world.nowMs + limitMs; !isMet(); this.bank.cluster.startAll()) {
      if (world.nowMs > endMs) throw new Error(`It is not true after ${limitMs} ms that ${what}`);
      let isLate = false;
      const timer = world.after(500, () => (isLate = true));
      await world.runUntil(() => isLate || isMet(), 1_000);
      timer.cancel();
    }
  }

  /** Lets time pass until some work has ended. */
  async settle<T>(work: Promise<T>, what = "a request is answered"): Promise<T> {
    let isDone = false;
    const note = () => (isDone = true);
    work.then(note, note);
    await this.until(() => isDone, what, RECOVERY_MS);
    return work;
  }

  pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => void this.world.after(delayMs, resolve));
  }

  /**
   * Sends a request such as `GET /stet/cluster` until a node of the present cluster can answer it.
   * It has no timeout, and takes 429 for an answer, so it helps no call along.
   */
  async ask(
    port: HttpRequest["port"],
    line: string,
    given: Pick<HttpRequest, "json" | "body" | "headers"> & { readonly token?: string } = {},
  ): Promise<Answer> {
    const [method = "", path = ""] = line.split(" ");
    // The holder of a signed path has no other token.
    const isBackend = port === "ingress" && !/^\/stet\.links\/|[?&]token=/.test(path);
    const { token = isBackend ? this.token : undefined, ...more } = given;
    if (token !== undefined) more.headers = { ...more.headers, authorization: `Bearer ${token}` };
    for (const { bank } = this; ; await this.pause(this.random.between(50, 500))) {
      // The clients of a lost cluster are gone with it.
      if (bank !== this.bank) return new Promise(() => undefined);
      const open = bank.cluster.servers.filter(({ isOpen }) => isOpen);
      if (open.length === 0) continue;
      const answer = await this.random.pick(open).ask({ port, method, path, ...more });
      if (answer === undefined) continue;
      const isResult = answer.headers.get("x-restate-error-source") === "invocation";
      if (answer.status < 500 || isResult)
        return { ...answer, text: `${Buffer.from(answer.body)}` };
    }
  }

  /** Asks the admin API; throws on a refusal. */
  async administer<Reply>(line: string, json?: unknown): Promise<Reply> {
    const { status, text } = await this.ask("admin", line, { json });
    if (status > 299) throw new Error(`${line} is refused with ${status} ${text}`);
    return text === "" ? (undefined as Reply) : JSON.parse(text);
  }

  /** Sets rules, each with all of its fields. */
  async putRules(rules: Iterable<readonly [string, Rule]>): Promise<void> {
    const json = Array.from(rules, ([pattern, limits]) => ({ pattern, limits }));
    for (const { pattern, limits } of json) this.rules.set(pattern, limits);
    this.log(`rules ${JSON.stringify(json)}`);
    await this.administer("PUT /limits/rules", json);
  }

  /** Lets an operator change a call. A refusal is no violation, since the call may have ended. */
  async operate(call: Call, operation: Operation): Promise<Answer> {
    call.operations.add(operation);
    const answer = await this.ask("admin", `PATCH /invocations/${call.id}/${operation}`);
    this.log(`${operation} of ${call.job.name} is answered with ${answer.status}`);
    if (operation === "cancel" && answer.status < 300) call.isCancelled = true;
    // A restart that was refused excuses nothing in later checks.
    const isRefused = answer.status >= 400 && answer.status < 500;
    if (operation === "restart-as-new" && isRefused) call.operations.delete(operation);
    return answer;
  }
}

export interface Answer extends HttpAnswer {
  readonly text: string;
}
