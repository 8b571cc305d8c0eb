/** A producer pushes records through one stream while nodes of a cluster are killed. */
import { TestCluster } from "../../failover/cluster.ts";
import { Producer } from "./producer.ts";
import { findWrongSequences } from "./sequences.ts";

/** What to do in one run. */
export interface IngestionOptions {
  readonly records: number;
  readonly kills: number;
  readonly keys: number;
  /** Chooses among this many. */
  readonly random: (bound: number) => number;
  readonly onProgress: (line: string) => void;
}

/** How a run went. */
export interface IngestionReport {
  readonly kills: number;
  /** Connections that the producer lost. */
  readonly cuts: number;
  /** What is not as it should be, in words. */
  readonly violations: readonly string[];
}

const PARTITIONS = 6;
const POLL_MS = 20;

/** Runs a campaign; rejects only if the run itself could not go on. */
export async function runIngestion(options: IngestionOptions): Promise<IngestionReport> {
  await using cluster = await TestCluster.ofThree({ partitionCount: PARTITIONS });
  await cluster.deploy();
  return await new Ingestion(cluster, options).run();
}

class Ingestion {
  readonly #cluster: TestCluster;
  readonly #options: IngestionOptions;
  readonly #violations: string[] = [];
  #kills = 0;

  constructor(cluster: TestCluster, options: IngestionOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  async run(): Promise<IngestionReport> {
    const { onProgress } = this.#options;
    const producer = this.#producer((offset) => this.#untilKilledBefore(offset));
    let isDone = false;
    const producing = producer.run().finally(() => {
      isDone = true;
    });
    const killing = this.#kill(producer, () => isDone);
    await Promise.all([producing, killing]);
    onProgress(`all records are committed, after ${producer.cuts} cuts`);
    await this.#check("when all are committed");
    // It knows nothing of what was committed, and nothing of it may happen again.
    await this.#producer().run();
    onProgress("a new producer has sent them all again");
    await this.#check("when all were sent again");
    return { kills: this.#kills, cuts: producer.cuts, violations: this.#violations };
  }

  #producer(mayBeSent?: (offset: number) => Promise<void> | undefined): Producer {
    const { keys, records, random } = this.#options;
    const { nodes } = this.#cluster;
    return new Producer({
      name: "crash",
      recordCount: records,
      callOf: (offset) => ({
        target: { service: "Sequence", handler: "take", key: `k${offset % keys}` },
        input: { json: { numberValue: offset } },
      }),
      nextAddress: () => nodes[random(nodes.length)]?.addresses.ingress ?? "",
      ...(mayBeSent && { mayBeSent }),
      onRefused: (refused) => this.#violations.push(`refused: ${JSON.stringify(refused)}`),
    });
  }

  /** Kills nodes as the producer comes forward, every other time the one that it talks to. */
  async #kill(producer: Producer, isDone: () => boolean): Promise<void> {
    const { records, kills, random, onProgress } = this.#options;
    const { nodes } = this.#cluster;
    for (let kill = 0; kill < kills; kill += 1) {
      const dueAt = Math.floor((records * (kill + 0.5)) / kills);
      while (producer.committed < dueAt && !isDone()) await pause();
      if (isDone()) return;
      const talking = nodes.findIndex(({ addresses }) => addresses.ingress === producer.address);
      const victim = kill % 2 === 0 ? talking : random(nodes.length);
      await this.#cluster.kill(victim);
      this.#kills += 1;
      onProgress(`killed node ${victim + 1} at ${producer.committed} of ${records}`);
      this.#cluster.startNode(victim);
      await this.#cluster.waitUntilSettled();
    }
  }

  /** A quick producer would be done before the last kill, so it waits soon after one is due. */
  #untilKilledBefore(offset: number): Promise<void> | undefined {
    const { records, kills } = this.#options;
    const isEarly = () => this.#kills < kills && offset >= (records * (this.#kills + 0.75)) / kills;
    if (!isEarly()) return undefined;
    return (async () => {
      while (isEarly()) await pause();
    })();
  }

  /** Every key has taken its records once, and in their order. */
  async #check(when: string): Promise<void> {
    const ingress = this.#cluster.nodes[0]?.addresses.ingress ?? "";
    const wrong = await findWrongSequences(ingress, this.#options);
    this.#violations.push(...wrong.map((text) => `${when}, ${text}`));
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, POLL_MS));
}
