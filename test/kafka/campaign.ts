/** Records go into counters through a broker and three nodes, while all of these are killed. */
import { setTimeout as sleep } from "node:timers/promises";
import { TestCluster } from "../failover/cluster.ts";
import type { Taken } from "../failover/deployment.ts";
import { DeploymentProcess } from "../failover/deployment-process.ts";
import { createNetwork } from "../failover/network.ts";
import { askAdmin, statusOf } from "./admin-calls.ts";
import { startBroker, type TestBroker } from "./broker.ts";

export interface CampaignOptions {
  readonly records: number;
  readonly faults: number;
  readonly keys: number;
  /** Chooses among this many. */
  readonly random: (bound: number) => number;
  readonly onProgress: (line: string) => void;
}

const NODES = 3;
const ID = "sub_11XHoawrCiWtv8kzhEyGtsR";
const TOPIC = "numbers";
const TOPIC_PARTITIONS = 6;
const WRITE_RECORDS = 5_000;
/** Longer than the session, so that the group goes on without the node. */
const FROZEN_MS = 6_000;
const DEPLOYMENT_LIFE_MS = 120_000;
const STALLED_MS = 180_000;
const FAULTS = [
  "kill a node",
  "freeze a node",
  "kill the broker",
  "restart the consumers",
] as const;

/** Resolves with what is wrong, in words; rejects if the run itself cannot go on. */
export async function runCampaign(options: CampaignOptions): Promise<readonly string[]> {
  await using opened = new AsyncDisposableStack();
  const network = opened.adopt(await createNetwork(NODES), (each) => each.close());
  const broker = opened.adopt(await startBroker(), (each) => each.stop());
  const cluster = opened.adopt(
    await TestCluster.start({ target: "stet", network, nodeCount: NODES, partitionCount: 6 }),
    (each) => each.dispose(),
  );
  const deployment = await DeploymentProcess.start(network.deploymentHost);
  opened.defer(() => deployment.stop());
  await cluster.register(deployment.uri);
  const ended = new AbortController();
  const restarts = restartOften(deployment, ended.signal);
  const run = new Campaign(cluster, broker, options).run().finally(() => ended.abort());
  const [violations] = await Promise.all([run, restarts]);
  return violations;
}

/** One more fault. Besides, the SDK gets several times slower after some 100,000 calls. */
async function restartOften(deployment: DeploymentProcess, signal: AbortSignal): Promise<void> {
  while (await sleep(DEPLOYMENT_LIFE_MS, true, { signal }).catch(() => false)) {
    await deployment.restart();
  }
}

class Campaign {
  readonly #cluster: TestCluster;
  readonly #broker: TestBroker;
  readonly #options: CampaignOptions;
  readonly #admin: string;
  #written = 0;

  constructor(cluster: TestCluster, broker: TestBroker, options: CampaignOptions) {
    this.#cluster = cluster;
    this.#broker = broker;
    this.#options = options;
    this.#admin = `http://${cluster.nodes[0]?.addresses.admin}`;
  }

  async run(): Promise<readonly string[]> {
    const { records, faults, onProgress } = this.#options;
    await this.#subscribe();
    for (let fault = 0; fault < faults; fault++) {
      // The records arrive at once, so that the fault strikes while they are handed over.
      await this.#change(`POST /stet/subscriptions/${ID}/pause`);
      const before = this.#written;
      await this.#writeUpTo(Math.floor((records * (fault + 1)) / faults));
      await this.#change(`POST /stet/subscriptions/${ID}/resume`);
      const read = await this.#whenRead(before + 1);
      const kind = FAULTS[fault % FAULTS.length] ?? "kill a node";
      onProgress(`${kind}, with ${read} of ${this.#written} records read`);
      await this.#strike(kind);
      await this.#cluster.waitUntilSettled();
      await this.#whenRead(this.#written);
    }
    await this.#writeUpTo(records);
    await this.#whenRead(records);
    onProgress("all records are read; waiting for the counters");
    return this.#check();
  }

  async #subscribe(): Promise<void> {
    await this.#broker.createTopic(TOPIC, { partitions: TOPIC_PARTITIONS });
    const properties = { "bootstrap.servers": this.#broker.address, "session.timeout.ms": "4000" };
    await this.#change("POST /kafka-clusters", { name: "c", properties });
    const body = { id: ID, source: `kafka://c/${TOPIC}`, sink: "service://Sequence/take" };
    await this.#change("POST /subscriptions", body);
  }

  /** Repeats it while the metadata has no leader; an earlier try may have got through. */
  async #change(line: string, body?: object): Promise<void> {
    for (let tries = 1; ; tries++) {
      const problem = await askAdmin(this.#admin, line, body).then(() => undefined, String);
      if (problem === undefined || (tries > 1 && problem.includes(": 409 "))) return;
      if (tries > 60 || !problem.includes(": 503 ")) throw new Error(problem);
      await sleep(1_000);
    }
  }

  async #writeUpTo(end: number): Promise<void> {
    while (this.#written < end) {
      const length = Math.min(WRITE_RECORDS, end - this.#written);
      const numbers = Array.from({ length }, (_none, index) => this.#written + index);
      const messages = numbers.map((each) => ({
        key: `k${each % this.#options.keys}`,
        value: `${each}`,
      }));
      await this.#broker.write(TOPIC, messages);
      this.#written += length;
    }
  }

  async #strike(kind: (typeof FAULTS)[number]): Promise<void> {
    const victim = this.#options.random(NODES);
    if (kind === "kill a node") {
      this.#cluster.signal(victim, "SIGKILL");
      await this.#cluster.exited(victim);
      this.#cluster.startNode(victim);
    } else if (kind === "freeze a node") {
      // It wakes up as a consumer that does not know that it has lost its partitions.
      this.#cluster.freeze(victim, "SIGSTOP");
      await sleep(FROZEN_MS);
      this.#cluster.freeze(victim, "SIGCONT");
    } else if (kind === "kill the broker") {
      await this.#broker.kill();
      await this.#broker.start();
    } else {
      // A group without offsets: its consumers read everything again.
      const options = { "group.id": `group-${this.#written}` };
      await this.#change(`PATCH /stet/subscriptions/${ID}`, { options });
      await sleep(1_000);
    }
  }

  /** Resolves with the sum of the offsets that nodes are at, once it is at least `count`. */
  async #whenRead(count: number): Promise<number> {
    for (let [highest, movedMs] = [0, performance.now()]; ; await sleep(20)) {
      const status = await statusOf(this.#admin, ID).catch(() => undefined);
      const offsets = new Map(status?.streams.map(({ stream, offset }) => [stream, offset ?? 0]));
      const read = [...offsets.values()].reduce((sum, offset) => sum + offset, 0);
      if (read >= count) return read;
      if (read > highest) [highest, movedMs] = [read, performance.now()];
      if (performance.now() - movedMs > STALLED_MS) {
        throw new Error(`Reading has stalled at ${read} of ${count}: ${JSON.stringify(status)}`);
      }
    }
  }

  /** Every key has taken its records once, and in their order. */
  async #check(): Promise<readonly string[]> {
    const { keys, records } = this.#options;
    const violations: string[] = [];
    for (let key = 0; key < keys; key++) {
      const { count, disorder } = await this.#report(`k${key}`);
      const expected = Math.ceil((records - key) / keys);
      if (count !== expected) violations.push(`k${key} has taken ${count} of ${expected} records`);
      if (disorder.length > 0) violations.push(`k${key} took ${disorder.slice(0, 5).join(", ")}`);
    }
    return violations;
  }

  /** Queues behind all calls of the key, which may take longer than `fetch` waits. */
  async #report(key: string): Promise<Taken> {
    const url = `http://${this.#cluster.nodes[0]?.addresses.ingress}/Sequence/${key}/report`;
    const request = { method: "POST", headers: { "idempotency-key": "report" } };
    for (let attempt = 0; attempt < 30; attempt++) {
      const response = await fetch(url, request).catch(() => undefined);
      if (response?.ok) return (await response.json()) as Taken;
      await sleep(1_000);
    }
    throw new Error(`${url} does not answer`);
  }
}
