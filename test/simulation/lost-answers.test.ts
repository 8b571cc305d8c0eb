// Method: calls wait for their key or run while the node that forwarded them is cut off for 2.5 s,
// under virtual time. Some are cancelled, some killed, the others complete, and nothing is kept of
// any. The node asks again when it is back.
import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { leaderOf } from "./nodes/node-checks.ts";
import { decodeValue, SimAttempt } from "./nodes/sim-attempt.ts";
import { SimCaller, UnknownOutcome } from "./nodes/sim-caller.ts";
import { SimCluster } from "./nodes/sim-cluster.ts";
import { SimDeployment } from "./nodes/sim-deployment.ts";
import { HANDLERS, manifestOf } from "./nodes/sim-handlers.ts";
import { SimLedger } from "./nodes/sim-ledger.ts";
import type { SimServer } from "./nodes/sim-server.ts";
import { SimWorld } from "./sim-world.ts";

const PATIENCE_MS = 60_000;
/** Whatever waits for its key has run by then, also if its client has left. */
const REST_MS = 10_000;
const CALLS = 12;
const DAY_MS = 86_400_000;
const MANIFEST = manifestOf({
  protocolMax: 7,
  options: { journalRetention: 0, idempotencyRetention: 0 },
  workflowCompletionRetentionMs: DAY_MS,
});

/** Three nodes, and the calls of one client that only one of them forwards. */
class Trial {
  readonly world: SimWorld;
  readonly ledger: SimLedger;
  readonly cluster: SimCluster;
  readonly caller: SimCaller;
  readonly key = "key";
  /** Node that forwards. */
  forwarder: SimServer | undefined;

  constructor(seed: number) {
    const world = new SimWorld(seed);
    const ledger = new SimLedger(world);
    const deployment = new SimDeployment(world, MANIFEST, (own) => (connection) => {
      return new SimAttempt(own, connection, { ledger, handlers: HANDLERS });
    });
    const random = world.random.fork();
    const settings = { partitionCount: 1, nodeCopies: 2, concurrentAttemptsMax: 1_000 };
    this.cluster = new SimCluster({ world, random, ledger, deployment, settings });
    const servers = () => (this.forwarder ? [this.forwarder] : this.cluster.servers);
    this.caller = new SimCaller({ world, ledger, servers }, random);
    this.world = world;
    this.ledger = ledger;
  }

  async start(): Promise<void> {
    await this.cluster.start(3);
    await this.world.settle(this.caller.register("handlers"), PATIENCE_MS);
    await this.world.settle(this.cluster.offer("Ledger"), PATIENCE_MS);
    this.forwarder = this.cluster.servers.find((server) => server !== this.leader);
  }

  get leader(): SimServer {
    const [partitionId = 0] = this.cluster.partitionIds;
    return leaderOf(this.cluster.servers, partitionId) as SimServer;
  }

  /** Appends to the list of the key; the outcome may stay unknown to the client. */
  async append(op: string, sleepMs?: number): Promise<void> {
    this.ledger.issue(op, this.key);
    const input = { op, ...(sleepMs === undefined ? {} : { sleepMs }) };
    try {
      await this.caller.invoke({ name: "Ledger/append", key: this.key, input }, "call");
    } catch (error) {
      if (!(error instanceof UnknownOutcome)) throw error;
    }
  }

  async waiting(): Promise<InvocationId[]> {
    const { host } = this.leader;
    await host?.flush();
    const ids: InvocationId[] = [];
    for (const partitionId of this.cluster.partitionIds) {
      for await (const [id, { kind }] of host?.tables(partitionId).invocations() ?? []) {
        if (kind === "inboxed") ids.push(id);
      }
    }
    return ids;
  }

  async list(): Promise<string[]> {
    const { result } = await this.caller.invoke({ name: "Ledger/read", key: this.key }, "call");
    return result?.kind === "success" ? (decodeValue(result.value) as string[]) : [];
  }
}

test.each([1, 2, 3])(
  "a call whose answer is lost runs once, or not at all (seed %i)",
  async (seed) => {
    const trial = new Trial(seed);
    const { world, cluster } = trial;
    await trial.start();
    const { forwarder, leader } = trial;
    const answers = [trial.append("first", 1_500)];
    await world.runFor(100);
    for (let i = 0; i < CALLS; i++) answers.push(trial.append(`call-${i}`));
    await world.runFor(200);
    const waiting = await world.settle(trial.waiting(), PATIENCE_MS);
    expect(waiting).toHaveLength(CALLS);

    cluster.cut(
      [forwarder as SimServer],
      cluster.servers.filter((server) => server !== forwarder),
    );
    for (const [i, invocationId] of waiting.entries()) {
      const kind = (["cancel-invocation", "kill-invocation", undefined] as const)[i % 3];
      if (kind === undefined) continue;
      const ended = leader.host?.request(invocationId, { kind, invocationId });
      await world.settle(ended as Promise<unknown>, PATIENCE_MS);
    }
    await world.runFor(2_500);
    cluster.faults.heal();
    await world.settle(Promise.all(answers), PATIENCE_MS);
    await world.runFor(REST_MS);

    const list = await world.settle(trial.list(), PATIENCE_MS);
    expect(list).toHaveLength(1 + CALLS / 3);
    expect(new Set(list).size).toBe(list.length);
    cluster.check();
  },
);
