/** A real Kafka broker on loopback. Needs Java 25 and Maven, which fetches it once. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Admin } from "@platformatic/kafka";
import { systemScheduler } from "#async/timers";
import { systemClock } from "#cluster";
import type { KafkaRecord } from "#connectors/kafka/client/batch-reader";
import { KafkaClient } from "#connectors/kafka/client/brokers";
import { fetchRecords } from "#connectors/kafka/client/fetch-records";
import {
  EARLIEST_TIMESTAMP,
  LATEST_TIMESTAMP,
  listOffsets,
} from "#connectors/kafka/client/offsets";
import { Producer } from "#connectors/kafka/client/producer";
import { parseBootstrapBrokers } from "#connectors/kafka/properties";
import type { KafkaMessage } from "#connectors/kafka/sender-types";
import { findFreePorts } from "#fixtures/free-ports";
import { type BrokerAddresses, brokerSettings, LISTENERS, USER } from "./broker-settings.ts";
import { fetchJars, JAVA } from "./jars.ts";

const run = promisify(execFile);
const OUTPUT_KEPT = 8_000;

export const REAL_TIME = { clock: systemClock, scheduler: systemScheduler };

export type ReadRecord = KafkaRecord & { readonly partition: number };

export async function startBroker(): Promise<TestBroker> {
  const [jars, ports, folder] = await Promise.all([
    fetchJars(),
    findFreePorts(LISTENERS.length),
    mkdtemp(join(tmpdir(), "stet-kafka-")),
  ]);
  const entries = LISTENERS.map((name, index) => [name, `127.0.0.1:${ports[index]}`]);
  const broker = new TestBroker(jars, folder, Object.fromEntries(entries));
  try {
    await broker.format();
    await broker.start();
  } catch (error) {
    await broker.stop();
    throw error;
  }
  return broker;
}

export class TestBroker {
  readonly addresses: BrokerAddresses;
  /** Without TLS and SASL. */
  readonly address: string;
  readonly #java: readonly string[];
  readonly #folder: string;
  readonly #settings: string;
  #process: ChildProcess | undefined;

  constructor(jars: string, folder: string, addresses: BrokerAddresses) {
    this.addresses = addresses;
    this.address = addresses.plain;
    this.#java = [...JAVA, "-cp", join(jars, "*")];
    this.#folder = folder;
    this.#settings = join(folder, "server.properties");
  }

  async format(): Promise<void> {
    await writeFile(this.#settings, brokerSettings(this.addresses, join(this.#folder, "data")));
    const users = ["256", "512"].map(
      (bits) => `--add-scram=SCRAM-SHA-${bits}=[name=${USER.name},password=${USER.password}]`,
    );
    const id = `--cluster-id=${randomBytes(16).toString("base64url")}`;
    const tool = ["kafka.tools.StorageTool", "format", "--config", this.#settings];
    await run("java", [...this.#java, ...tool, id, ...users]);
  }

  /** Resolves when it serves; also after `kill`, with the data that it had. */
  async start(): Promise<void> {
    const child = spawn("java", [...this.#java, "kafka.Kafka", this.#settings], {
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.#process = child;
    const killChild = () => child.kill("SIGKILL");
    process.once("exit", killChild);
    let output = "";
    await new Promise<void>((resolve, reject) => {
      child.stderr.setEncoding("utf8").on("data", (text: string) => {
        if ((output.slice(-100) + text).includes("Kafka Server started")) resolve();
        output = (output + text).slice(-OUTPUT_KEPT);
      });
      child.once("error", reject).once("exit", () => {
        process.off("exit", killChild);
        reject(new Error(`The broker has ended:\n${output}`));
      });
    });
  }

  /** Starts MirrorMaker 2 for a topic and the group of its name; the returned function ends it. */
  async mirrorTo(target: TestBroker, topic: string): Promise<() => Promise<void>> {
    const internal = ["checkpoints.topic", "heartbeats.topic", "offset-syncs.topic"];
    const storage = ["offset.storage", "status.storage", "config.storage"];
    const settings = join(this.#folder, "mirror.properties");
    const lines = [
      ...[
        "clusters=a,b",
        `a.bootstrap.servers=${this.address}`,
        `b.bootstrap.servers=${target.address}`,
      ],
      ...[
        "a->b.enabled=true",
        `topics=${topic}`,
        `groups=${topic}`,
        "emit.heartbeats.enabled=false",
      ],
      "replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
      ...[
        "sync.group.offsets.enabled=true",
        "sync.topic.acls.enabled=false",
        "replication.factor=1",
      ],
      ...["sync.group.offsets", "emit.checkpoints"].map((name) => `${name}.interval.seconds=1`),
      ...[...internal, ...storage].map((name) => `${name}.replication.factor=1`),
      ...["offset.storage.partitions=1", "status.storage.partitions=1"],
    ];
    await writeFile(settings, lines.join("\n"));
    const words = [...this.#java, "org.apache.kafka.connect.mirror.MirrorMaker", settings];
    const child = spawn("java", words, { stdio: "ignore" });
    return async () => {
      if (child.kill("SIGKILL")) await once(child, "exit");
    };
  }

  async kill(): Promise<void> {
    const child = this.#process;
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
  }

  /** Ends it and deletes its data. */
  async stop(): Promise<void> {
    await this.kill();
    await rm(this.#folder, { recursive: true, force: true });
  }

  async administer<Result>(use: (admin: Admin) => Promise<Result>): Promise<Result> {
    const admin = new Admin({ clientId: "tests", bootstrapBrokers: [this.address] });
    try {
      return await use(admin);
    } finally {
      await admin.close();
    }
  }

  async createTopic(
    topic: string,
    options: { partitions?: number; settings?: Readonly<Record<string, string>> } = {},
  ): Promise<void> {
    const { partitions = 1, settings = {} } = options;
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
    await this.administer((admin) =>
      admin.createTopics({ topics: [topic], partitions, replicas: 1, configs }),
    );
    // The controller answers before the broker leads the partitions.
    const brokers = this.connect();
    const look = async () => {
      const found = await brokers.describe(topic);
      await listOffsets(brokers, found, {
        partitions: [...found.leaders.keys()],
        at: LATEST_TIMESTAMP,
      });
    };
    for (let tries = 0; tries < 600 && (await look().catch(() => "not yet")); tries++)
      await sleep(50);
    await brokers.close();
  }

  /** The caller closes it. */
  connect(): KafkaClient {
    const bootstrap = parseBootstrapBrokers({ "bootstrap.servers": this.address });
    return new KafkaClient({ clientId: "tests", bootstrap, world: REAL_TIME });
  }

  async write(topic: string, messages: readonly KafkaMessage[]): Promise<void> {
    const brokers = this.connect();
    await new Producer(brokers).send(topic, messages).finally(() => brokers.close());
  }

  /** All committed records of a topic, partition after partition. */
  async read(name: string): Promise<ReadRecord[]> {
    const brokers = this.connect();
    try {
      const topic = await brokers.describe(name);
      const partitions = topic.leaders.map((_leader, partition) => partition);
      const starts = await listOffsets(brokers, topic, { partitions, at: EARLIEST_TIMESTAMP });
      const ends = await listOffsets(brokers, topic, { partitions, at: LATEST_TIMESTAMP });
      const found: ReadRecord[] = [];
      for (const partition of partitions) {
        for (let offset = starts.get(partition) ?? 0; offset < (ends.get(partition) ?? 0);) {
          const [fetched] = await fetchRecords(brokers, topic, {
            positions: [{ partition, offset }],
            waitMs: 0,
            batchBytesMax: 2 ** 30,
          });
          if (fetched?.error !== undefined) throw new Error(fetched.error);
          while (fetched?.batches.isDone === false) {
            const { records, nextOffset } = await fetched.batches.next();
            for (const record of records) found.push({ ...record, partition });
            offset = nextOffset;
          }
        }
      }
      return found;
    } finally {
      await brokers.close();
    }
  }
}
