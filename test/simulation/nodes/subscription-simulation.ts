import type { SimRandom } from "../sim-random.ts";
import type { NodeSimulationOptions } from "./node-simulation.ts";
import { SimLog } from "./sim-kafka.ts";
import { SubscribedCluster, TOPIC } from "./subscribed-cluster.ts";

const CHANGES = ["ids", "mirror", "expiry", "group", "recreation", "partition", "outage"] as const;
const DAY_MS = 86_400_000;

export interface SubscriptionReport {
  readonly seed: number;
  readonly events: number;
  readonly records: number;
  /** How often the subscription has paused, since it could not know its place in a copy. */
  readonly questions: number;
}

/**
 * A subscription reads while nodes crash, stop and freeze, and while Kafka changes in every way,
 * in an order that the seed draws. Each record has to be called once, in the order of its key.
 */
export class SubscriptionSimulation {
  readonly #seed: number;
  readonly #options: NodeSimulationOptions;
  #questions = 0;

  constructor(seed: number, options: NodeSimulationOptions = {}) {
    this.#seed = seed;
    this.#options = options;
  }

  /** Runs to the end; throws on the first violation. */
  async run(): Promise<SubscriptionReport> {
    const [seed, { onLine, threads = 1 }] = [this.#seed, this.#options];
    const settings = { threads, nodeCopies: 2 };
    const run = await SubscribedCluster.start({ seed, machines: 3, settings, onLine });
    const { world } = run;
    const random = world.random.fork();
    run.broker.hasIds = false;
    run.write(2, { isExpected: false, timestampMs: world.wallMs + DAY_MS });
    run.write(3, { isExpected: false });
    await run.subscribe({ "session.timeout.ms": "3000" });
    for (const left = [...CHANGES]; left.length > 0;) {
      const [change = "ids"] = left.splice(random.nextBelow(left.length), 1);
      await work(run, random);
      run.cluster.log(`Kafka changes: ${change}`);
      await this.#apply(change, run, random);
    }
    await work(run, random);
    await run.check();
    const records = [...run.expected.values()].flat().length;
    return { seed, events: world.eventCount, records, questions: this.#questions };
  }

  async #apply(change: (typeof CHANGES)[number], run: SubscribedCluster, random: SimRandom) {
    const { world, broker } = run;
    if (change === "ids") broker.hasIds = true;
    else if (change === "group") await run.change({ "group.id": "others" });
    else if (change === "partition") run.logs.push(new SimLog());
    else if (change === "mirror") await this.#moveToCopy(run, random);
    else if (change === "outage") {
      broker.isDown = true;
      await work(run, random);
      broker.isDown = false;
    } else if (change === "expiry") {
      await run.operate("pause");
      await work(run, random);
      broker.expireOffsets();
      await run.operate("resume");
    } else {
      // Without ids, nothing tells a new topic from the old one. Unread records would be lost.
      broker.hasIds = true;
      await world.runFor(6_000);
      await run.check();
      broker.createTopic(TOPIC, run.logs.length);
    }
  }

  /** An operator who is asked for the place goes back, lets the nodes catch up, and tries again. */
  async #moveToCopy(run: SubscribedCluster, random: SimRandom): Promise<void> {
    const original = run.broker;
    // A copy can only be compared with a topic that the subscription has seen.
    await run.check();
    for (let isCalm = false; ; isCalm = true) {
      run.write(5);
      await run.world.runFor(isCalm ? 3_000 : random.nextBelow(600));
      if (!isCalm && random.oneIn(2)) random.pick(run.cluster.servers).crash();
      await run.moveTo(run.mirror({ lag: random.nextBelow(4) }));
      original.isDown = true;
      await run.world.runFor(2_000);
      const { state, pause_reason: reason } = await run.whenAtRest();
      if (state !== "paused") return;
      if (isCalm) throw new Error(`The subscription asks without need: ${reason}`);
      this.#questions += 1;
      original.isDown = false;
      await run.moveTo(original);
      await run.operate("resume");
      await run.check();
    }
  }
}

/** Records arrive for some seconds, while nodes fail. At the end, all nodes run again. */
async function work(run: SubscribedCluster, random: SimRandom): Promise<void> {
  const { world, cluster } = run;
  for (let round = 0; round < 6; round++) {
    run.write(random.between(1, 4));
    await world.runFor(random.nextBelow(1_200));
    const server = random.pick(cluster.servers);
    const fault =
      server.run === undefined ? "start" : random.pick(["crash", "stop", "freeze", "", "", ""]);
    if (fault === "start") server.start();
    else if (fault === "crash") server.crash();
    else if (fault === "stop") void server.stop();
    else if (fault === "freeze") server.freeze();
  }
  for (const server of cluster.servers) if (server.run?.process.isFrozen === true) server.thaw();
  const areUp = () => cluster.servers.every(({ host }) => host !== undefined);
  await cluster.until(areUp, 120_000, () => "a node does not start");
}
