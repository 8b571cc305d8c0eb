// A cluster is restored to an earlier moment than its consumer group, beside its original.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { StetProcess } from "#fixtures/stet-process";
import { askAdmin, statusOf } from "./admin-calls.ts";
import { startBroker, type TestBroker } from "./broker.ts";

const PATIENCE = { timeout: 90_000, interval: 100 };
const KEYS = Array.from({ length: 12 }, (_, i) => `k${i}`);

const list = restate.object({
  name: "List",
  handlers: {
    add: async (context: restate.ObjectContext, value: number) => {
      context.set("values", [...((await context.get<number[]>("values")) ?? []), value]);
    },
    get: async (context: restate.ObjectContext) => (await context.get<number[]>("values")) ?? [],
  },
});
const deployment = createServer(
  restate.createEndpointHandler({ services: [list], logger: () => {} }),
);
let broker: TestBroker;

beforeAll(async () => {
  broker = await startBroker();
  await once(deployment.listen(0, "127.0.0.1"), "listening");
});
afterAll(async () => {
  await broker?.stop();
  deployment.close();
});

/** A topic, a cluster that reads it, and what the lists of a cluster have to hold. */
class Production {
  readonly topic: string;
  readonly #store = mkdtempSync(join(tmpdir(), "stet-kafka-restore-"));
  readonly #expected = new Map(KEYS.map((key) => [key, [] as number[]]));
  #count = 0;
  node!: NodeProcess;
  id = "";

  constructor(topic: string) {
    this.topic = topic;
    onTestFinished(() => rmSync(this.#store, { recursive: true, force: true }));
  }

  /** Its group has read some records before, which are none of the subscription's. */
  async start(section: "BACKUP" | "WORKER__SNAPSHOTS"): Promise<void> {
    const { topic } = this;
    await broker.createTopic(topic, { partitions: 3 });
    const messages = KEYS.map((key) => ({ key, value: "-1" }));
    await broker.write(topic, messages);
    const earlier = await broker.read(topic);
    const partitionOffsets = [0, 1, 2].map((partition) => {
      const offset = BigInt(earlier.filter((each) => each.partition === partition).length);
      return { partition, offset };
    });
    const topics = [{ name: topic, partitionOffsets }];
    await broker.administer((admin) => admin.alterConsumerGroupOffsets({ groupId: topic, topics }));
    const destination = { [`${section}__DESTINATION`]: `file://${this.#store}` };
    this.node = await this.#startNode({ ...destination, BACKUP__INTERVAL: "0" });
    const { port } = deployment.address() as AddressInfo;
    await this.ask("POST /deployments", { uri: `http://127.0.0.1:${port}` });
    const properties = { "bootstrap.servers": broker.address };
    await this.ask("POST /kafka-clusters", { name: "c", properties });
    const options = { "group.id": topic, "auto.offset.reset": "earliest" };
    const body = { source: `kafka://c/${topic}`, sink: "service://List/add", options };
    this.id = (await this.ask<{ id: string }>("POST /subscriptions", body)).id;
  }

  ask<Answer>(line: string, body?: object): Promise<Answer> {
    return askAdmin<Answer>(this.node.admin, line, body);
  }

  async write(keys: readonly string[], rounds: number): Promise<void> {
    const messages = Array.from({ length: rounds }, () => keys)
      .flat()
      .map((key) => {
        this.#expected.get(key)?.push(++this.#count);
        return { key, value: `${this.#count}` };
      });
    await broker.write(this.topic, messages);
  }

  /** Each record so far has taken effect there once, in its order, and no other has. */
  async expectAllIn(node: NodeProcess): Promise<void> {
    const get = async (key: string) =>
      [key, await askAdmin(node.ingress, `POST /List/${key}/get`)] as const;
    const lists = async () => new Map(await Promise.all(KEYS.map(get)));
    await expect.poll(() => statusOf(node.admin, this.id), PATIENCE).toMatchObject({ lag: 0 });
    await expect.poll(lists, PATIENCE).toEqual(this.#expected);
  }

  snapshot(partitionIds: readonly number[]): Promise<unknown> {
    return this.ask("POST /stet/cluster/snapshots.create", { partitionIds });
  }

  async backUp(name: string): Promise<void> {
    await this.ask("POST /stet/cluster/backups.create", { name });
    const status = () => this.ask("POST /stet/cluster/backups.status", {});
    await expect.poll(status, PATIENCE).toMatchObject({ last: { name } });
  }

  restore(more: Readonly<Record<string, string>> = {}): Promise<NodeProcess> {
    return this.#startNode({
      ...more,
      WORKER__SNAPSHOTS__RESTORE: "paused",
      WORKER__SNAPSHOTS__RESTORE_FROM: `file://${this.#store}`,
    });
  }

  /** Starts a drill by the command, and returns its admin URL. */
  async startDrill(): Promise<string> {
    const words = ["backup", "restore", "--paused", "--from", `file://${this.#store}`];
    const drill = new StetProcess(words, { folder: this.node.folder });
    onTestFinished(async () => void (await drill.end("SIGKILL")));
    await drill.whenSaid("Throw it away");
    return `${/--admin (\S+)/.exec(drill.output)?.[1]}`;
  }

  /** The offsets of its group, as the broker has them. */
  committed(): Promise<unknown> {
    return broker.administer((admin) => admin.listConsumerGroupOffsets({ groups: [this.topic] }));
  }

  async #startNode(more: Readonly<Record<string, string>>): Promise<NodeProcess> {
    const node = await NodeProcess.start({ settings: { DEFAULT_NUM_PARTITIONS: "4", ...more } });
    onTestFinished(() => node.dispose());
    return node;
  }
}

/** Partitions are saved at different moments, some before they have had any record. */
async function productionWithSnapshots(topic: string): Promise<Production> {
  const production = new Production(topic);
  await production.start("WORKER__SNAPSHOTS");
  await production.write(["k0"], 5);
  await production.expectAllIn(production.node);
  for (const partitionId of [0, 1, 2, 3]) {
    await production.snapshot([partitionId]);
    await production.write(KEYS, 5);
    await production.expectAllIn(production.node);
  }
  return production;
}

test("each backup that was made while records arrived gets every record once", async () => {
  const production = new Production("backups");
  await production.start("BACKUP");
  await production.write(["k0"], 5);
  await production.expectAllIn(production.node);
  await production.backUp("one-key");
  let isWriting = true;
  const writing = (async () => {
    while (isWriting) await Promise.all([production.write(KEYS, 1), sleep(50)]);
  })();
  for (const name of ["busy", "later"]) await production.backUp(name);
  isWriting = false;
  await writing;
  await production.write(KEYS, 1);
  await production.expectAllIn(production.node);

  // The original has four partitions.
  for (const [name, partitions] of Object.entries({ "one-key": "4", busy: "4", later: "3" })) {
    const restored = await production.restore({
      WORKER__SNAPSHOTS__RESTORE_BACKUP: name,
      WORKER__SNAPSHOTS__RESTORE_PARTITIONS: partitions,
    });
    await askAdmin(restored.admin, "POST /stet/cluster/cluster.release", {});

    await production.expectAllIn(restored);
    await restored.end();
  }
});

test("a drill gets each record once, and leaves the group of its original alone", async () => {
  const production = await productionWithSnapshots("drill");
  const { id, node } = production;
  const drill = await production.restore();
  expect(await statusOf(drill.admin, id)).toMatchObject({ state: "held", streams: [] });

  const release = "POST /stet/cluster/cluster.releaseServices";
  await askAdmin(drill.admin, release, { services: ["List"] });

  await production.expectAllIn(drill);
  await production.write(KEYS, 5);
  await Promise.all([production.expectAllIn(drill), production.expectAllIn(node)]);
  const { options } = await statusOf(drill.admin, id);
  expect(options["group.id"]).toMatch(/^drill-restored-\d+$/);
  expect(await askAdmin(drill.admin, "POST /stet/cluster/cluster.restored", {})).toMatchObject({
    notes: [expect.stringContaining(`consumer group ${options["group.id"]}`)],
  });

  // Also an empty group keeps its offsets: its cluster may only be down for a while.
  await node.end();
  const committed = await production.committed();
  await production.write(KEYS, 5);
  await production.expectAllIn(drill);
  await drill.end();
  expect(await production.committed()).toEqual(committed);
  await production.write(KEYS, 5);
  for (const each of [node, drill]) each.spawn();
  await Promise.all([node.whenReady(), drill.whenReady()]);
  await Promise.all([production.expectAllIn(drill), production.expectAllIn(node)]);
});

test("a drill waits at a poison record, and only production writes its dead letter", async () => {
  const production = new Production("poisoned");
  await Promise.all([production.start("BACKUP"), broker.createTopic("dead")]);
  const options = { "stet.poison": "dead-letter", "stet.dead.letter.topic": "dead" };
  await production.ask(`PATCH /stet/subscriptions/${production.id}`, { options });
  await production.write(KEYS, 1);
  await production.expectAllIn(production.node);
  await production.backUp("clean");
  const drill = await production.startDrill();
  await askAdmin(drill, "POST /stet/cluster/cluster.release", {});

  await broker.write("poisoned", [{ key: Uint8Array.of(0xff, 0xfe), value: "0" }]);

  const troubles = [{ message: expect.stringContaining("A drill writes no dead letters") }];
  await expect.poll(() => statusOf(drill, production.id), PATIENCE).toMatchObject({ troubles });
  await expect.poll(() => broker.read("dead"), PATIENCE).toHaveLength(1);
});

test("after a disaster, the old group can be taken over although its offsets are ahead", async () => {
  const production = await productionWithSnapshots("disaster");
  const { id } = production;
  await production.node.end();
  await production.write(KEYS, 5);
  const restored = await production.restore();

  const change = { options: { "group.id": "disaster" } };
  await askAdmin(restored.admin, `PATCH /stet/subscriptions/${id}`, change);
  await askAdmin(restored.admin, "POST /stet/cluster/cluster.release", {});

  await production.expectAllIn(restored);
  expect((await statusOf(restored.admin, id)).options["group.id"]).toBe("disaster");

  // A seek still repeats records, from where it says.
  await askAdmin(restored.admin, `POST /stet/subscriptions/${id}/seek`, { to: "earliest" });
  const last = () => askAdmin(restored.ingress, "POST /List/k1/get");
  await expect.poll(last, PATIENCE).toContain(-1);
});
