import type { InvocationStatus } from "#core/model/index";
import { MemoryStore } from "../../unit/backup/snapshots/memory-store.ts";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { leaderOf } from "./node-checks.ts";
import { type Handler, SimAttempt } from "./sim-attempt.ts";
import { SimCaller } from "./sim-caller.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { manifestOf } from "./sim-handlers.ts";
import { SimLedger } from "./sim-ledger.ts";
import type { HttpRequest } from "./sim-ports.ts";

/** What a handler of the drill is asked to do. */
export interface Job {
  readonly name: string;
  readonly sleepMs?: number;
  /** Calls the other service with a job of this name. */
  readonly calls?: string;
}

/** The two services, which can do the same. */
export const SERVICES = ["Program", "Bank"] as const;
export type Service = (typeof SERVICES)[number];

const HANDLERS = { Program: "run", Bank: "transfer" } as const;
const PATIENCE_MS = 120_000;
export const RETENTION_MS = 90_000;

/** Three machines that are lost, and three that start paused from their snapshots. */
export class ReleaseDrill {
  readonly world: SimWorld;
  readonly deployment: SimDeployment;
  cluster: SimCluster;
  /** Services of the attempts that have reached their handler since the restore. */
  readonly attempted = new Set<Service>();
  readonly #random: SimRandom;
  readonly #store = new MemoryStore();
  #ledger: SimLedger;
  /** By invocation: its service and job, once the handler has reached its end. */
  readonly #ended = new Map<string, string>();

  constructor(seed: number) {
    const world = new SimWorld(seed);
    this.world = world;
    this.#random = world.random.fork();
    this.#ledger = new SimLedger(world);
    const options = {
      ...{ journalRetention: RETENTION_MS, idempotencyRetention: RETENTION_MS },
      ...{ retryPolicyInitialInterval: 50, retryPolicyMaxInterval: 2_000 },
    };
    const manifest = manifestOf({ protocolMax: 7, options, workflowCompletionRetentionMs: 0 });
    const handlers = new Map(SERVICES.map((each) => [nameOf(each), this.#handler(each)]));
    this.deployment = new SimDeployment(world, manifest, (deployment) => (connection) => {
      return new SimAttempt(deployment, connection, { ledger: this.#ledger, handlers });
    });
    this.cluster = this.#newCluster("off");
    world.afterEvent = () => this.cluster.check();
  }

  /** "Service job" of each invocation that has run to its end since the restore, sorted. */
  get ended(): readonly string[] {
    return [...this.#ended.values()].sort();
  }

  async start(): Promise<void> {
    await this.cluster.start(3);
    await this.settle(this.#caller().register("handlers"));
    await this.settle(this.cluster.offer("Bank"));
  }

  async send(service: Service, input: Job, delayMs?: number): Promise<void> {
    const call = { name: nameOf(service), input, idempotencyKey: input.name, delayMs };
    await this.settle(this.#caller().invoke(call, "send"));
  }

  /** A schedule that calls once, after that time. */
  async schedule(service: Service, job: Job, delayMs: number): Promise<void> {
    const start = new Date(Math.ceil((this.world.wallMs + delayMs) / 60_000) * 60_000);
    const when = { cron: "* * * * *", start, end: start, catch_up: "all", catch_up_window: "1d" };
    const schedule = { name: `of-${service}`, call: nameOf(service), json: job, ...when };
    await this.settle(this.#caller().putSchedules(service, [schedule]));
  }

  async restorePaused(): Promise<void> {
    const { partitionIds } = this.cluster;
    await this.settle(this.cluster.operate("snapshots.create", { partitionIds }));
    for (const server of this.cluster.servers) server.crash();
    this.#ledger = new SimLedger(this.world);
    this.cluster = this.#newCluster("paused");
    this.attempted.clear();
    this.#ended.clear();
    await this.cluster.start(3);
    await this.world.runFor(10_000);
  }

  /** Kills and starts each machine in turn, so that every partition gets new leaders. */
  async restartEach(): Promise<void> {
    for (const server of this.cluster.servers) {
      server.crash();
      await this.world.runFor(5_000);
      server.start();
      await this.world.runFor(10_000);
    }
  }

  /** Asks some node once. */
  async ask(port: HttpRequest["port"], line: string, json?: unknown) {
    const [method = "", path = ""] = line.split(" ");
    const server = this.#random.pick(this.cluster.servers);
    const answer = await this.settle(server.ask({ port, method, path, json }));
    const text = new TextDecoder().decode(answer?.body);
    return { status: answer?.status, body: text === "" ? undefined : JSON.parse(text) };
  }

  /** The stored invocations of a service, by id. */
  stored(service: Service): Promise<ReadonlyMap<string, InvocationStatus>> {
    const read = async () => {
      const found = new Map<string, InvocationStatus>();
      for (const partitionId of this.cluster.partitionIds) {
        const host = leaderOf(this.cluster.servers, partitionId)?.host;
        if (host === undefined) throw new Error(`Partition ${partitionId} has no leader`);
        await host.flush();
        for await (const [id, status] of host.tables(partitionId).invocations()) {
          if (status.metadata.target.service === service) found.set(id, status);
        }
      }
      return found;
    };
    return this.settle(read());
  }

  settle<Result>(work: Promise<Result>): Promise<Result> {
    return this.world.settle(work, PATIENCE_MS);
  }

  #handler(own: Service): Handler {
    const service = own === "Bank" ? "Program" : "Bank";
    return async (attempt, input) => {
      const { name, sleepMs, calls } = input as Job;
      this.attempted.add(own);
      if (sleepMs !== undefined) await attempt.value(await attempt.sleep(sleepMs));
      if (calls !== undefined) {
        const target = { service, handler: HANDLERS[service] };
        await attempt.value(await attempt.call(target, { name: calls }));
      }
      this.#ended.set(attempt.invocationId, `${own} ${name}`);
      return name;
    };
  }

  #caller(): SimCaller {
    const servers = () => this.cluster.servers;
    return new SimCaller({ world: this.world, ledger: this.#ledger, servers }, this.#random.fork());
  }

  #newCluster(restore: "off" | "paused"): SimCluster {
    return new SimCluster({
      world: this.world,
      random: this.#random,
      ledger: this.#ledger,
      deployment: this.deployment,
      settings: { partitionCount: 3, nodeCopies: 3, concurrentAttemptsMax: 1_000 },
      archive: { store: this.#store, restore },
    });
  }
}

function nameOf(service: Service): string {
  return `${service}/${HANDLERS[service]}`;
}
