// A subscription keeps its place while real brokers, topics and groups change.
import { setTimeout as sleep } from "node:timers/promises";
import type { CompressionAlgorithmValue, MessageRecord } from "@platformatic/kafka";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { leaderOf } from "#connectors/kafka/client/brokers";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { startShop, tallyOf } from "../../fixtures/outbox-shop.ts";
import { askAdmin, statusOf } from "./admin-calls.ts";
import { startBroker, type TestBroker } from "./broker.ts";
import { startOldVersions } from "./old-versions.ts";

const PATIENCE = { timeout: 150_000, interval: 200 };
const MIB = 1024 * 1024;
const DAY_MS = 86_400_000;

let broker: TestBroker;
let other: TestBroker;
let node: NodeProcess;
let shop: Awaited<ReturnType<typeof startShop>>;

const ask = <Answer>(line: string, body?: object) => askAdmin<Answer>(node.admin, line, body);

beforeAll(async () => {
  broker = await startBroker();
  const settings = { DEFAULT_NUM_PARTITIONS: "4" };
  [other, node, shop] = await Promise.all([
    startBroker(),
    NodeProcess.start({ settings }),
    startShop(),
  ]);
  await ask("POST /deployments", { uri: shop.uri });
});
afterAll(async () => {
  await Promise.all([node?.dispose(), broker?.stop(), other?.stop()]);
  shop?.close();
});

interface Writing {
  readonly to?: TestBroker;
  readonly timeMs?: number;
  readonly bytes?: number;
  readonly compression?: CompressionAlgorithmValue;
}

/** A topic, a Kafka cluster, a group and a counter, all of one name. */
async function topicOf(name: string, address = broker.address) {
  await broker.createTopic(name);
  await ask("POST /kafka-clusters", { name, properties: { "bootstrap.servers": address } });
  let id = "";
  const expectStatus = (expected: object) =>
    expect.poll(() => statusOf(node.admin, id), PATIENCE).toMatchObject(expected);
  return {
    expectStatus,
    /** The numbers from one to another, as one batch. */
    async write(first: number, last: number, writing: Writing = {}) {
      const { to = broker, timeMs = Date.now(), bytes = 0, compression = "none" } = writing;
      const records = Array.from({ length: last - first + 1 }, (_, at): MessageRecord => {
        const value = Buffer.from(`${first + at}`.padEnd(bytes));
        return {
          topic: name,
          partition: 0,
          key: Buffer.from(name),
          value,
          timestamp: BigInt(timeMs),
        };
      });
      const brokers = to.connect();
      const leader = leaderOf(await brokers.describe(name), 0);
      await brokers.ask(leader, "Produce", -1, 30_000, records, { compression });
      await brokers.close();
    },
    async subscribe(more: object = {}) {
      const [source, options] = [`kafka://${name}/${name}`, { "group.id": name, ...more }];
      const body = { source, sink: "service://Counter/add", options };
      ({ id } = await ask<{ id: string }>("POST /subscriptions", body));
      onTestFinished(() => ask(`DELETE /subscriptions/${id}`));
    },
    /** The numbers from 1 were called once each, and the subscription has read up to an offset. */
    async expectCalls(count: number, offset = count) {
      await expectStatus({ state: "running", streams: [{ offset }] });
      expect(await tallyOf(node, name)).toEqual({ count, disorder: 0 });
    },
    async stet(verb: string, ...words: string[]) {
      const line = ["subscriptions", verb, id, ...words, "--yes", "--admin", node.admin];
      const command = new StetProcess(line);
      expect(await command.whenEnded(), command.errors).toBe(0);
    },
    moveTo: ({ address: moved }: TestBroker) =>
      ask(`PATCH /kafka-clusters/${name}`, { properties: { "bootstrap.servers": moved } }),
    commit(at: TestBroker, offset: number, groupId = name) {
      const topics = [{ name, partitionOffsets: [{ partition: 0, offset: BigInt(offset) }] }];
      return at.administer((admin) => admin.alterConsumerGroupOffsets({ groupId, topics }));
    },
    async committed(at: TestBroker) {
      const [group] = await at.administer((admin) =>
        admin.listConsumerGroupOffsets({ groups: [name] }),
      );
      return Number(group?.topics[0]?.partitions[0]?.committedOffset ?? -1);
    },
    /** Gives a topic of that name to another broker, or again to the same. */
    async createAt(at: TestBroker) {
      if (at === broker) await at.administer((admin) => admin.deleteTopics({ topics: [name] }));
      await at.createTopic(name);
    },
  };
}

test.each([4, 11, 12])(
  "a topic that gets an id is read on, after Fetch of version %i",
  async (version) => {
    const old = await startOldVersions(broker.address, version);
    onTestFinished(old.close);
    const topic = await topicOf(`ids-${version}`, old.address);
    await topic.subscribe({ "auto.offset.reset": "earliest" });
    await topic.write(1, 300);
    await topic.expectCalls(300);

    old.upgrade();

    await topic.write(301, 310);
    await topic.expectCalls(310);
  },
);

test("a copy of MirrorMaker 2 is read on behind the last call, at other offsets", async () => {
  const topic = await topicOf("mirrored");
  await topic.write(-49, 0);
  const topics = [{ name: "mirrored", partitions: [{ partition: 0, offset: 50n }] }];
  await broker.administer((admin) => admin.deleteRecords({ topics }));
  await topic.subscribe();
  await topic.write(1, 300);
  await topic.expectCalls(300, 350);
  const stopMirror = await broker.mirrorTo(other, "mirrored");
  onTestFinished(stopMirror);
  await expect.poll(() => topic.committed(other), PATIENCE).toBeGreaterThanOrEqual(0);
  await expect.poll(() => other.read("mirrored"), PATIENCE).toHaveLength(300);
  await stopMirror();

  await topic.moveTo(other);

  await topic.write(301, 320, { to: other });
  await topic.expectCalls(320);
}, 400_000);

test("a copy with new times is read on where the group's offset is our own", async () => {
  const topic = await topicOf("rewritten");
  await topic.subscribe();
  await topic.write(1, 300);
  await topic.expectCalls(300);
  await topic.createAt(other);
  await topic.write(1, 310, { to: other });
  await topic.commit(other, 300);

  await topic.moveTo(other);

  await topic.expectCalls(310);
});

test("in a topic without the last record, the subscription asks for its place", async () => {
  const topic = await topicOf("asked");
  await topic.subscribe();
  await topic.write(1, 30);
  await topic.expectCalls(30);
  await topic.createAt(other);
  await topic.write(21, 40, { to: other });
  await topic.commit(other, 10);

  await topic.moveTo(other);

  await topic.expectStatus({ state: "paused", pause_reason: expect.stringContaining("offset 30") });
  await node.whenSaid("is not the one that was read");
  await topic.stet("seek", "group", "--stream", "unknown");
  await topic.stet("resume");
  await topic.expectCalls(40, 20);
});

test("a topic that is created again during a pause is read from its start", async () => {
  const topic = await topicOf("again");
  await topic.subscribe();
  await topic.write(1, 10);
  await topic.expectCalls(10);
  await topic.stet("pause");

  await topic.createAt(broker);
  await topic.write(11, 40, { timeMs: 1_000 });

  await topic.stet("resume");
  await topic.expectCalls(40, 30);
});

test("a group that loses its offsets during a pause skips nothing", async () => {
  const topic = await topicOf("expired");
  await topic.subscribe();
  await topic.expectStatus({ state: "running" });
  await topic.stet("pause");
  await topic.write(1, 200, { timeMs: 1_000 });

  const forget = () => broker.administer((admin) => admin.deleteGroups({ groups: ["expired"] }));
  // Kafka refuses until the node has left the group.
  while (await forget().then(() => false, Boolean)) await sleep(200);

  await topic.stet("resume");
  await topic.expectCalls(200);
});

test("the offsets of other groups neither skip records nor call old ones", async () => {
  const topic = await topicOf("groups");
  await topic.write(-159, 0);
  await topic.subscribe();
  await topic.expectStatus({ state: "running" });
  for (const [round, [group, offset]] of Object.entries({ behind: 0, ahead: 180 }).entries()) {
    await topic.stet("pause");
    await topic.write(10 * round + 1, 10 * round + 10);
    await topic.commit(broker, offset, group);

    await topic.stet("change", `group.id=${group}`);

    await topic.stet("resume");
    await topic.expectCalls(10 * round + 10, 10 * round + 170);
  }
});

test("latest is the end at the creation, also behind a record of the future", async () => {
  const topic = await topicOf("future");
  await topic.write(-5, -5, { timeMs: Date.now() + DAY_MS / 48 });
  await topic.write(-194, 0);

  await topic.subscribe();

  await topic.write(1, 5);
  await topic.expectCalls(5, 201);
});

test.each(["gzip", "snappy", "lz4", "zstd"] as const)(
  "a batch of %s that unpacks to too much holds up its partition, until the limit is raised",
  async (compression) => {
    const topic = await topicOf(`packed-${compression}`);
    await topic.subscribe({ "stet.max.batch.bytes": `${MIB}` });

    await topic.write(1, 2, { compression });
    await topic.write(3, 6, { compression, bytes: MIB });

    const message = expect.stringContaining("offsets 2 to 5 unpacks to more");
    await topic.expectStatus({ state: "stuck", lag: 4, troubles: [{ message }] });
    await topic.stet("change", `stet.max.batch.bytes=${5 * MIB}`);
    await topic.expectCalls(6);
  },
);
