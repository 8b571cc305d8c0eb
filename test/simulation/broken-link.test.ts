// Method: three whole nodes under virtual time, of which two cannot reach each other. The third one
// reaches both, so that every node has to serve every key, take changes, and say what is wrong.
import { describe, expect, test } from "vitest";
import { SimAttempt } from "./nodes/sim-attempt.ts";
import { BANK_HANDLERS } from "./nodes/sim-bank.ts";
import { SimCluster } from "./nodes/sim-cluster.ts";
import { SimDeployment } from "./nodes/sim-deployment.ts";
import { manifestOf } from "./nodes/sim-handlers.ts";
import { SimLedger } from "./nodes/sim-ledger.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { SimWorld } from "./sim-world.ts";

const PARTITIONS = 6;
/** Enough that each partition has some. */
const KEYS = Array.from({ length: 40 }, (_, index) => `k${index}`);
/** Virtual time in which nodes notice the cut and find a way around it. */
const NOTICED_MS = 3_000;
/** Virtual time for all keys at once. */
const ANSWERS_MS = 2_000;
const START_MS = 60_000;
const TOLD = "Two nodes cannot reach each other";

class Trial {
  readonly world: SimWorld;
  readonly cluster: SimCluster;

  constructor(seed = 7) {
    const world = new SimWorld(seed);
    this.world = world;
    const ledger = new SimLedger(world);
    const manifest = manifestOf({ protocolMax: 7, options: {}, workflowCompletionRetentionMs: 0 });
    const deployment = new SimDeployment(world, manifest, (own) => (connection) => {
      return new SimAttempt(own, connection, { ledger, handlers: BANK_HANDLERS });
    });
    const settings = { partitionCount: PARTITIONS, nodeCopies: 2 };
    const random = world.random.fork();
    this.cluster = new SimCluster({ world, random, ledger, deployment, settings });
    world.afterEvent = () => this.cluster.check();
  }

  async start(): Promise<readonly [SimServer, SimServer, SimServer]> {
    await this.cluster.start(3);
    const [first, second, third] = this.cluster.servers as [SimServer, SimServer, SimServer];
    expect(await this.register(first, "handlers")).toBe(201);
    await this.world.settle(this.cluster.offer("Account"), START_MS);
    await this.cluster.recover();
    return [first, second, third];
  }

  /** Registers the services anew, which has to become known to all nodes. */
  async register(server: SimServer, host: string): Promise<number | undefined> {
    const json = { uri: `http://${host}:9080`, force: true };
    const asked = server.ask({ port: "admin", method: "POST", path: "/deployments", json });
    return (await this.world.settle(asked, START_MS))?.status;
  }

  /** Calls a handler of every key through a node; tells which partitions have answered. */
  async callAll(server: SimServer, name: string): Promise<ReadonlySet<number>> {
    const json = { name, amount: 1 };
    const answers = Promise.all(
      KEYS.map((key) =>
        server.ask({ port: "ingress", method: "POST", path: `/Account/${key}/add`, json }),
      ),
    );
    const served = new Set<number>();
    for (const answer of await this.world.settle(answers, ANSWERS_MS)) {
      expect(answer?.status).toBe(200);
      const id = answer?.headers.get("x-restate-id") as never;
      served.add(server.host?.partitionOf(id) ?? -1);
    }
    return served;
  }
}

describe.each([
  [
    "both ways",
    [
      [1, 2],
      [2, 1],
    ],
  ],
  ["one way", [[1, 2]]],
] as const)("while two of three nodes cannot reach each other, %s", (_, cuts) => {
  test("each serves every key, takes changes, and tells what is wrong", async () => {
    const trial = new Trial();
    const servers = await trial.start();
    const { network } = servers[0].environment;
    const problemsOf = () =>
      servers.map(({ problems }) => problems.map((each) => each.split(",")[0]));

    for (const [from, to] of cuts) network.cut(from, to);
    await trial.world.runFor(NOTICED_MS);

    for (const server of servers) {
      expect(await trial.callAll(server, `through-${server.name}`)).toHaveProperty(
        "size",
        PARTITIONS,
      );
      expect(await trial.register(server, `handlers-of-${server.name}`)).toBe(201);
    }
    await trial.world.runFor(10_000);
    expect(problemsOf()).toEqual([[TOLD], [TOLD], []]);

    network.heal();
    await trial.world.runFor(10_000);
    expect(problemsOf()).toEqual([[], [], []]);
    for (const server of servers) await trial.callAll(server, `after-${server.name}`);
  });
});

test.each([3, 7])(
  "a node that lost its disk gets all copies back, though it cannot reach every leader (%i)",
  async (seed) => {
    const trial = new Trial(seed);
    const [first, second] = await trial.start();
    const { world, cluster } = trial;
    cluster.cut([first], [second]);
    await world.runFor(NOTICED_MS);
    await trial.callAll(second, "before");

    second.crash();
    second.wipe();
    second.start();
    const isWhole = () => second.host?.partitionIds.length === PARTITIONS;
    await world.runUntil(isWhole, START_MS, "a replica of each partition");
    await cluster.converge();

    expect(await trial.callAll(second, "afterwards")).toHaveProperty("size", PARTITIONS);
  },
);
