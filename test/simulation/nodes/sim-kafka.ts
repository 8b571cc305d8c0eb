/** Kafka clusters under virtual time. They answer the requests that the real client makes. */
import {
  createRecordsBatch,
  type MessageRecord,
  protocolErrors,
  ResponseError,
} from "@platformatic/kafka";
import { NO_TOPIC_ID } from "#connectors/kafka/client/brokers";
import { FETCH_FEATURE_VERSIONS } from "#connectors/kafka/client/fetch-response";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "#connectors/kafka/client/offsets";
import type {
  BrokerAddress,
  BrokerRequest,
  BrokerRequestName,
  BrokerTransport,
} from "#connectors/kafka/client/wire";
import type { KafkaEnvironment } from "#connectors/kafka/index";
import type { SimRandom } from "../sim-random.ts";
import type { SimProcess, SimWorld } from "../sim-world.ts";
import { SimGroup } from "./sim-kafka-group.ts";

const TIMEOUT_MS = 30_000;

export interface SimMessage {
  readonly key: string;
  readonly value: string;
  readonly timestampMs: number;
}

/** One partition of a topic. */
export class SimLog {
  /** By offset, also those that retention has deleted. */
  readonly messages: SimMessage[] = [];
  /** Retention has deleted all before it. */
  first = 0;
  #batches: { readonly end: number; readonly bytes: Buffer }[] = [];

  /** As one batch. Keep it small: nodes unpack large ones in real time, which no seed repeats. */
  append(messages: readonly SimMessage[], compression: "none" | "snappy" | "lz4" = "none"): void {
    if (messages.length === 0) return;
    const records = messages.map(({ key, value, timestampMs }) => {
      const contents = { key: Buffer.from(key), value: Buffer.from(value) };
      return { topic: "", ...contents, timestamp: BigInt(timestampMs) } as MessageRecord;
    });
    const bytes = Buffer.from(createRecordsBatch(records, { compression }).buffer);
    bytes.writeBigInt64BE(BigInt(this.messages.length));
    this.messages.push(...messages);
    this.#batches.push({ end: this.messages.length, bytes });
  }

  /** Loses the batches from an offset on, as in an unclean election. */
  truncate(offset: number): void {
    this.#batches = this.#batches.filter(({ end }) => end <= offset);
    this.messages.length = this.#batches.at(-1)?.end ?? 0;
  }

  /** At least one batch; the last one may be cut off. */
  read(offset: number, bytesMax: number): Buffer {
    const batches = this.#batches.filter(({ end }) => end > offset).map(({ bytes }) => bytes);
    return Buffer.concat(batches).subarray(0, Math.max(bytesMax, batches[0]?.length ?? 0));
  }

  offsetAt(time: number): number {
    if (time === EARLIEST_TIMESTAMP || time === LATEST_TIMESTAMP)
      return time === LATEST_TIMESTAMP ? this.messages.length : this.first;
    return this.messages.findIndex(
      ({ timestampMs }, at) => at >= this.first && timestampMs >= time,
    );
  }
}

export interface SimTopic {
  readonly id: string;
  /** More may be added. */
  readonly logs: SimLog[];
}

/** A cluster of one broker, whose host name is also the id of the cluster. */
export class SimBroker {
  readonly topics = new Map<string, SimTopic>();
  /** False for a broker before Kafka 2.8. */
  hasIds = true;
  isDown = false;
  /** False while it prepares for its first group. */
  hasCoordinator = true;
  readonly host: string;
  readonly #world: SimWorld;
  readonly #random: SimRandom;
  readonly #groups = new Map<string, SimGroup>();

  constructor(world: SimWorld, host: string) {
    this.host = host;
    this.#world = world;
    this.#random = world.random.fork();
  }

  /** Replaces a topic of that name, whose offsets the groups lose. */
  createTopic(name: string, partitions: number): SimTopic {
    const id = Buffer.from(this.#random.nextBytes(16)).toString("hex");
    const topic = { id, logs: Array.from({ length: partitions }, () => new SimLog()) };
    this.topics.set(name, topic);
    for (const { offsets } of this.#groups.values()) offsets.delete(name);
    return topic;
  }

  group(id: string): SimGroup {
    const group = this.#groups.get(id) ?? new SimGroup(this.#world);
    this.#groups.set(id, group);
    return group;
  }

  /** As after the retention of offsets: groups without members lose theirs. */
  expireOffsets(): void {
    for (const group of this.#groups.values()) if (group.isEmpty) group.offsets.clear();
  }

  /** Only what the client reads of the answer; an error is its name. */
  answer(name: BrokerRequestName, request: unknown): object | string | Promise<object | string> {
    const answers: { [Name in BrokerRequestName]: (...request: BrokerRequest<Name>) => unknown } = {
      Metadata: (topics) => this.#describe(String(topics?.[0])),
      Produce: (_acks, _timeoutMs, records = []) => this.#produce(records),
      Fetch: (...asked) => this.#fetch(asked),
      ListOffsets: (_replica, _level, [topic]) => {
        const logs = this.topics.get(topic?.name ?? "")?.logs ?? [];
        const partitions = (topic?.partitions ?? []).map(({ partitionIndex, timestamp }) => {
          const offset = logs[partitionIndex]?.offsetAt(Number(timestamp));
          return offset === undefined ? undefined : { partitionIndex, offset: BigInt(offset) };
        });
        return partitions.includes(undefined)
          ? "UNKNOWN_TOPIC_OR_PARTITION"
          : { topics: [{ partitions }] };
      },
      FindCoordinator: () =>
        this.hasCoordinator
          ? { coordinators: [{ host: this.host, port: 9092 }] }
          : "COORDINATOR_NOT_AVAILABLE",
      JoinGroup: (id, ...asked) => this.group(id).join(asked),
      SyncGroup: (id, ...asked) => this.group(id).sync(asked),
      Heartbeat: (id, generation, memberId) => this.group(id).heartbeat(generation, memberId),
      LeaveGroup: (id, [member]) => this.group(id).leave(member?.memberId ?? ""),
      OffsetCommit: (id, ...asked) => this.group(id).commit(asked),
      OffsetFetch: ([asked]) =>
        this.group(asked?.groupId ?? "").committed(asked?.topics?.[0]?.name ?? ""),
    };
    return (answers[name] as (...request: unknown[]) => object)(...(request as unknown[]));
  }

  #describe(name: string) {
    const topic = this.topics.get(name);
    const partitions = topic?.logs.map((_log, partitionIndex) => ({ partitionIndex, leaderId: 1 }));
    return {
      clusterId: this.host,
      brokers: [{ nodeId: 1, host: this.host, port: 9092 }],
      topics: topic
        ? [{ errorCode: 0, topicId: this.hasIds ? topic.id : NO_TOPIC_ID, partitions }]
        : [],
    };
  }

  #produce(records: readonly MessageRecord[]) {
    const log = this.topics.get(records[0]?.topic ?? "")?.logs[records[0]?.partition ?? 0];
    const timestampMs = this.#world.wallMs;
    log?.append(
      records.map(({ key = "", value = "" }) => ({
        key: `${key}`,
        value: `${value}`,
        timestampMs,
      })),
    );
    return log === undefined ? "UNKNOWN_TOPIC_OR_PARTITION" : {};
  }

  async #fetch([waitMs, , bytesMax, , , , [wanted]]: BrokerRequest<"Fetch">) {
    const read = () => {
      const isWanted = ([name, { id }]: [string, SimTopic]) =>
        [name, id].includes(wanted?.topicId ?? "");
      const logs = [...this.topics].find(isWanted)?.[1].logs ?? [];
      let room = bytesMax;
      return (wanted?.partitions ?? []).map(({ partition, fetchOffset, partitionMaxBytes }) => {
        const [log, offset] = [logs[partition], Number(fetchOffset)];
        const end = log?.messages.length ?? 0;
        const hasOffset = log !== undefined && offset >= log.first && offset <= end;
        const batches =
          hasOffset && room > 0 ? log.read(offset, partitionMaxBytes) : Buffer.alloc(0);
        room -= batches.length;
        const errorCode = hasOffset ? 0 : codeOf(log ? "OFFSET_OUT_OF_RANGE" : "UNKNOWN_TOPIC_ID");
        return {
          partition,
          errorCode,
          highWatermark: end,
          lastStableOffset: end,
          aborted: [],
          batches,
        };
      });
    };
    const isIdle = () => read().every(({ errorCode, batches }) => errorCode + batches.length === 0);
    for (let left = waitMs; left > 0 && isIdle(); left -= 100) {
      await new Promise<void>((resolve) => this.#world.after(Math.min(left, 100), resolve));
    }
    return { errorCode: 0, parts: read() };
  }
}

/** All Kafka clusters of a world. */
export class SimKafka {
  /** By host name; a name may be given to another broker. */
  readonly brokers = new Map<string, SimBroker>();
  readonly #world: SimWorld;
  readonly #random: SimRandom;

  constructor(world: SimWorld) {
    this.#world = world;
    this.#random = world.random.fork();
  }

  /** Nodes reach it with `bootstrap.servers=HOST`. */
  addBroker(host: string): SimBroker {
    const broker = new SimBroker(this.#world, host);
    this.brokers.set(host, broker);
    return broker;
  }

  /** For one run of a node. */
  worldOf(process: SimProcess): KafkaEnvironment {
    const { clock, scheduler } = process;
    return { clock, scheduler, openWire: () => this.#wireOf(process) };
  }

  #wireOf(process: SimProcess): BrokerTransport {
    const waiting = new Set<(error: Error) => void>();
    let isClosed = false;
    const delayMs = () => this.#random.between(1, 40) / 10;
    const ask = ({ host }: BrokerAddress, name: BrokerRequestName, request: unknown) => {
      const { promise, resolve, reject } = Promise.withResolvers<never>();
      if (isClosed) return Promise.reject(new Error("The client is closed"));
      waiting.add(reject);
      const timer = process.after(TIMEOUT_MS, () => reject(new Error("Request timed out")));
      const serve = async () => {
        const broker = this.brokers.get(host);
        const answer = broker?.isDown === false ? await broker.answer(name, request) : undefined;
        process.after(delayMs(), () => {
          if (answer === undefined || broker?.isDown)
            reject(new Error(`Connection to ${host} failed`));
          else if (typeof answer !== "string") resolve(answer as never);
          else {
            const errorCode = codeOf(answer);
            reject(new ResponseError(0, 0, { "/": [errorCode, null] }, { errorCode }));
          }
        });
      };
      this.#world.after(delayMs(), () => void serve());
      return promise.finally(() => {
        timer.cancel();
        waiting.delete(reject);
      });
    };
    return {
      ask,
      versionOf: async ({ host }) =>
        FETCH_FEATURE_VERSIONS.ids - Number(!this.brokers.get(host)?.hasIds),
      async close() {
        isClosed = true;
        for (const reject of waiting) reject(new Error("Connection closed"));
      },
    };
  }
}

function codeOf(name: string): number {
  return protocolErrors[name]?.code ?? -1;
}
