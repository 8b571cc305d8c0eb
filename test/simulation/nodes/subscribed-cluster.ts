/** A simulated cluster with a subscription, and a ledger of the records that it has to call. */
import type { SubscriptionStatus } from "#core/api-types/subscriptions";
import type { SimRandom } from "../sim-random.ts";
import { SimWorld } from "../sim-world.ts";
import { decodeValue, type Handler, SimAttempt } from "./sim-attempt.ts";
import { SimCaller } from "./sim-caller.ts";
import { SimCluster } from "./sim-cluster.ts";
import { SimDeployment } from "./sim-deployment.ts";
import { manifestOf } from "./sim-handlers.ts";
import { type SimBroker, SimKafka, type SimLog, type SimTopic } from "./sim-kafka.ts";
import { SimLedger } from "./sim-ledger.ts";
import type { ServerSettings } from "./sim-server.ts";

export const TOPIC = "orders";
export const GROUP = "readers";
const ID = "sub_11XHoawrCiWtv8kzhEyGtsR";
const KEYS_PER_PARTITION = 3;
const ANSWER_MS = 300_000;

/** Keeps the numbers that a key has got; without one, it only returns them. */
const add: Handler = async (attempt, input) => {
  const numbers = ((await attempt.get("numbers")) ?? []) as number[];
  if (typeof input !== "number") return numbers;
  await attempt.set("numbers", [...numbers, input]);
  return undefined;
};

export interface SubscribedOptions {
  readonly seed: number;
  readonly machines: number;
  readonly settings?: Partial<ServerSettings>;
  readonly onLine?: ((line: string) => void) | undefined;
}

export class SubscribedCluster {
  readonly world: SimWorld;
  readonly cluster: SimCluster;
  readonly kafka: SimKafka;
  readonly deployment: SimDeployment;
  /** By key: the numbers that have to be called, once each and in this order. */
  readonly expected = new Map<string, number[]>();
  /** The one that producers write to. */
  broker: SimBroker;
  readonly caller: SimCaller;
  readonly #random: SimRandom;
  #count = 0;

  /** With the Kafka cluster `c`, whose topic has two partitions. */
  static async start(options: SubscribedOptions): Promise<SubscribedCluster> {
    const started = new SubscribedCluster(options);
    const { world, cluster, broker } = started;
    await cluster.start(options.machines);
    await world.settle(started.caller.register("handlers"), ANSWER_MS);
    await world.settle(cluster.offer("Account"), ANSWER_MS);
    const properties = { "bootstrap.servers": broker.host };
    await started.ask("POST /kafka-clusters", { name: "c", properties });
    return started;
  }

  private constructor({ seed, settings, onLine }: SubscribedOptions) {
    const world = new SimWorld(seed);
    const ledger = new SimLedger(world);
    const handlers = new Map([["Account/add", add]]);
    const options = { retryPolicyInitialInterval: 50, retryPolicyMaxInterval: 2_000 };
    const manifest = manifestOf({ protocolMax: 7, options, workflowCompletionRetentionMs: 0 });
    const deployment = new SimDeployment(world, manifest, (itself) => (connection) => {
      return new SimAttempt(itself, connection, { ledger, handlers });
    });
    this.deployment = deployment;
    const kafka = new SimKafka(world);
    const parts = { world, random: world.random.fork(), ledger, deployment, kafka, onLine };
    this.cluster = new SimCluster({ ...parts, settings: { partitionCount: 3, ...settings } });
    const servers = () => this.cluster.servers;
    this.caller = new SimCaller({ world, ledger, servers }, world.random.fork());
    [this.world, this.kafka, this.#random] = [world, kafka, world.random.fork()];
    this.broker = kafka.addBroker("kafka-1");
    this.broker.createTopic(TOPIC, 2);
    world.afterEvent = () => this.cluster.check();
  }

  get logs(): SimLog[] {
    return (this.broker.topics.get(TOPIC) as SimTopic).logs;
  }

  ask<Answer>(line: string, body?: object): Promise<Answer> {
    return this.world.settle(this.caller.administer<Answer>(line, body), ANSWER_MS);
  }

  async subscribe(more: Readonly<Record<string, string>> = {}): Promise<void> {
    const [source, sink] = [`kafka://c/${TOPIC}`, "service://Account/add"];
    const options = { "group.id": GROUP, ...more };
    await this.ask("POST /subscriptions", { id: ID, source, sink, options });
  }

  status(): Promise<SubscriptionStatus> {
    return this.ask(`GET /stet/subscriptions/${ID}`);
  }

  operate(verb: "pause" | "resume" | "seek", body?: object): Promise<unknown> {
    return this.ask(`POST /stet/subscriptions/${ID}/${verb}`, body);
  }

  change(options: Readonly<Record<string, string>>): Promise<unknown> {
    return this.ask(`PATCH /stet/subscriptions/${ID}`, { options });
  }

  /** Writes a batch to each partition. */
  write(count: number, { isExpected = true, timestampMs = this.world.wallMs } = {}): void {
    for (const [partition, log] of this.logs.entries()) {
      const messages = Array.from({ length: count }, () => {
        const key = `k${partition}-${this.#random.nextBelow(KEYS_PER_PARTITION)}`;
        const numbers = this.expected.get(key) ?? [];
        this.#count += 1;
        this.expected.set(key, isExpected ? [...numbers, this.#count] : numbers);
        return { key, value: `${this.#count}`, timestampMs };
      });
      log.append(messages, this.#random.pick(["none", "snappy", "lz4"] as const));
    }
  }

  /**
   * Copies topic and group to a new cluster, as MirrorMaker 2 does.
   *
   * @param skipped records that retention had deleted before, so that the offsets differ
   * @param lag by how much the translated offsets of the group are too early
   */
  mirror({ skipped = 0, lag = 0 } = {}): SimBroker {
    const copy = this.kafka.addBroker(`kafka-${this.kafka.brokers.size + 1}`);
    const { logs } = copy.createTopic(TOPIC, this.logs.length);
    for (const [partition, log] of logs.entries()) {
      log.append(this.logs[partition]?.messages.slice(skipped) ?? []);
    }
    for (const [each, { offset, metadata }] of this.broker.group(GROUP).offsets.get(TOPIC) ?? []) {
      copy.group(GROUP).set(TOPIC, each, Math.max(0, offset - skipped - lag), metadata);
    }
    return copy;
  }

  /** Producers and nodes use this broker from now on. */
  async moveTo(broker: SimBroker): Promise<void> {
    this.broker = broker;
    await this.ask("PATCH /kafka-clusters/c", { properties: { "bootstrap.servers": broker.host } });
  }

  /** Lets time pass until the subscription has called everything, or has paused. */
  async whenAtRest(): Promise<SubscriptionStatus> {
    for (const endMs = this.world.nowMs + ANSWER_MS; ;) {
      this.cluster.startAll();
      await this.world.runFor(2_000);
      const status = await this.status();
      const { state, streams } = status;
      const isAtEnd = this.logs.every(
        ({ messages }, at) => streams[at]?.offset === messages.length,
      );
      if (state === "paused" || (state === "running" && isAtEnd)) return status;
      if (this.world.nowMs > endMs) throw new Error(`No rest: ${JSON.stringify(status)}`);
    }
  }

  /** What the keys have got, after all calls so far. */
  async called(): Promise<Map<string, number[]>> {
    const called = new Map<string, number[]>();
    for (const key of this.expected.keys()) {
      const call = { name: "Account/add", key, idempotencyKey: `${this.world.eventCount}` };
      const { result } = await this.world.settle(this.caller.invoke(call, "call"), ANSWER_MS);
      called.set(key, result?.kind === "success" ? (decodeValue(result.value) as number[]) : []);
    }
    return called;
  }

  /** Throws unless the subscription comes to run, and calls each record once and in order. */
  async check(): Promise<void> {
    const { state, pause_reason: reason } = await this.whenAtRest();
    if (state === "paused") throw new Error(`The subscription has paused: ${reason}`);
    for (const [key, numbers] of await this.called()) {
      const expected = this.expected.get(key);
      if (`${numbers}` !== `${expected}`) throw new Error(`${key} got ${numbers}, not ${expected}`);
    }
  }
}
