import { padWithNoise } from "#fixtures/noise";
import { SimWorld } from "../sim-world.ts";
import type { Handler } from "./sim-attempt.ts";
import { SimAttempt } from "./sim-attempt.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { manifestOf } from "./sim-handlers.ts";
import { SimLedger } from "./sim-ledger.ts";
import type { ServerSettings, SimServer } from "./sim-server.ts";

const PARTITIONS = 3;
const START_MS = 60_000;
const STEP_MS = 300;

/** What the clients of a trial send. */
export interface TrialLoad {
  readonly keys: number;
  readonly pauseMs: number;
  readonly payloadBytes?: number;
}

/**
 * Three whole nodes that each lead a partition, and clients that count on keys through all of them.
 * A client neither retries nor sends an idempotency key, so each call has to work exactly once.
 */
export class HalfBrokenTrial {
  readonly world: SimWorld;
  readonly cluster: SimCluster;
  /** Wrong answers, and steps that ran twice. */
  readonly faults: string[] = [];
  /** The longest time that a call has taken since `slowestMs` was last reset. */
  slowestMs = 0;
  readonly #steps = new Set<string>();
  readonly #counts = new Map<string, number>();
  #clients: Promise<void>[] = [];
  #isCalling = false;

  constructor(seed: number, settings: Partial<ServerSettings> = {}) {
    const world = new SimWorld(seed);
    this.world = world;
    const ledger = new SimLedger(world);
    const manifest = manifestOf({ protocolMax: 7, options: {}, workflowCompletionRetentionMs: 0 });
    const handlers = new Map([["Account/add", this.#count]]);
    const deployment = new SimDeployment(world, manifest, (own) => (connection) => {
      return new SimAttempt(own, connection, { ledger, handlers });
    });
    this.cluster = new SimCluster({
      ...{ world, random: world.random.fork(), ledger, deployment },
      settings: {
        ...{ partitionCount: PARTITIONS, nodeCopies: 2, concurrentAttemptsMax: 1_000 },
        ...{ digestIntervalMs: 0, groupLimits: {}, compactionBytes: 2 ** 20 },
        timing: { returnCooldownMs: 0 },
        ...settings,
      },
    });
    world.afterEvent = () => this.cluster.check();
  }

  /** Resolves with the three nodes. The first leads the metadata. */
  async start(): Promise<readonly [SimServer, SimServer, SimServer]> {
    const { cluster, world } = this;
    await cluster.start(3);
    const servers = cluster.servers as [SimServer, SimServer, SimServer];
    const json = { uri: "http://handlers:9080" };
    const request = { port: "admin", method: "POST", path: "/deployments", json } as const;
    await world.settle(servers[0].ask(request), START_MS);
    await world.settle(cluster.offer("Account"), START_MS);
    const areSpread = () => servers.every(({ host }) => host?.leaderCount === 1);
    await cluster.until(areSpread, START_MS, () => "the leaders are not spread");
    return servers;
  }

  /** Returns the number of groups that a node leads, the metadata's included. */
  ledBy({ cluster }: SimServer): number {
    return cluster?.groups().filter(({ role }) => role === "leader").length ?? 0;
  }

  /** Returns the term of each group, which any change of its leader raises. */
  terms(): readonly number[] {
    return this.cluster.servers.flatMap((it) => it.cluster?.groups().map(({ term }) => term) ?? []);
  }

  /** Starts one client for each key. */
  call(load: TrialLoad): void {
    this.#isCalling = true;
    this.#clients = Array.from({ length: load.keys }, (_, index) => this.#runClient(index, load));
  }

  /** Resolves when the calls that have begun are answered. */
  async stopCalling(limitMs: number): Promise<void> {
    this.#isCalling = false;
    await this.world.settle(Promise.all(this.#clients), limitMs);
  }

  readonly #count: Handler = async (attempt) => {
    const count = (((await attempt.get("count")) ?? 0) as number) + 1;
    await attempt.run("effect", async () => {
      const step = `${attempt.key} ${count}`;
      if (this.#steps.has(step)) this.faults.push(`The step of ${step} runs again`);
      this.#steps.add(step);
      await attempt.deployment.pause(STEP_MS);
      return count;
    });
    await attempt.set("count", count);
    return count;
  };

  async #runClient(index: number, { pauseMs, payloadBytes = 0 }: TrialLoad): Promise<void> {
    const { world, cluster } = this;
    const key = `k${index}`;
    const server = cluster.servers[index % cluster.servers.length] as SimServer;
    const [path, json] = [`/Account/${key}/add`, padWithNoise("", payloadBytes)];
    while (this.#isCalling) {
      await new Promise<void>((resolve) =>
        world.after(world.random.nextBelow(2 * pauseMs), resolve),
      );
      const startMs = world.nowMs;
      const answer = await server.ask({ port: "ingress", method: "POST", path, json });
      this.slowestMs = Math.max(this.slowestMs, world.nowMs - startMs);
      const count = (this.#counts.get(key) ?? 0) + 1;
      this.#counts.set(key, count);
      const text = new TextDecoder().decode(answer?.body);
      if (text !== `${count}`) this.faults.push(`Call ${count} of ${key} gets "${text}"`);
    }
  }
}
