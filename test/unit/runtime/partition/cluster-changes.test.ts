// Whoever watches the cluster hears of each change, wherever the partition is led.
import { afterEach, beforeEach, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { FakeCluster, idIn, until } from "#fixtures/partition-cluster";
import { bytes, request, target } from "#fixtures/partition-commands";
import type { InvocationChangeReader } from "#runtime/partition/index";

const NODES = [1, 2, 3];
const SERVICE = "partition.changes";
let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start({ replicas: [1, 2] });
  await cluster.group(1).elect(2);
});

afterEach(() => cluster.close());

async function send(partition: number, name: string): Promise<InvocationId> {
  const id = idIn(partition, name);
  const content = request(id, { target: target({ handler: "hold" }), payload: bytes("p") });
  const asked = { kind: "append-invocation", request: content, mode: "send", fresh: true } as const;
  await cluster.node(1).host.request(id, asked);
  return id;
}

/** Reads until an invocation is named; false if anything may have changed before, this one too. */
async function hear(reader: InvocationChangeReader, id: InvocationId): Promise<boolean> {
  for (;;) {
    const changes = await reader.next();
    if (changes === undefined) throw new Error("The reader was closed");
    if (changes.isPartial || changes.ids.includes(id)) return !changes.isPartial;
  }
}

/** Resolves when nodes wait for news of each other; what was before is not known. */
async function begin(readers: readonly InvocationChangeReader[], questions: number): Promise<void> {
  await until(() => (cluster.network.counts.get(SERVICE) ?? 0) >= questions);
  const id = await send(0, "begun");
  expect(await Promise.all(readers.map((reader) => hear(reader, id)))).not.toContain(true);
}

test("every node names what changes, and says nothing else after the beginning", async () => {
  const readers = NODES.map((node) => cluster.node(node).host.clusterChanges.subscribe());
  await begin(readers, 8);

  for (const name of ["one", "two"]) {
    for (const partition of [0, 1, 2]) {
      const id = await send(partition, name);
      expect(await Promise.all(readers.map((reader) => hear(reader, id)))).toEqual(
        readers.map(() => true),
      );
    }
  }
  for (const reader of readers) reader.close();
});

test("a run that begins to wait has changed, though no record says so", async () => {
  const readers = NODES.map((node) => cluster.node(node).host.clusterChanges.subscribe());
  await begin(readers, 8);
  const id = await send(0, "waits");
  await cluster.node(1).invoker.whenRunning(id);
  const told = await Promise.all(readers.map((reader) => hear(reader, id)));
  await cluster.pass(300);
  for (const reader of readers) if (reader.hasChanges) await reader.next();

  cluster.node(1).invoker.wait(id);

  expect(await Promise.all(readers.map((reader) => hear(reader, id)))).toEqual(told);
  for (const reader of readers) reader.close();
});

test("what a lost answer named may have changed, and so may all with a new leader", async () => {
  const reader = cluster.node(3).host.clusterChanges.subscribe();
  await begin([reader], 4);
  cluster.network.loseAnswersOf.push(SERVICE);
  expect(await hear(reader, await send(0, "lost"))).toBe(false);
  expect(await hear(reader, await send(0, "next"))).toBe(true);

  await cluster.group(0).elect(2);

  expect(await hear(reader, await send(0, "second"))).toBe(false);
  reader.close();
});

test("readers are told when their node is cut off from the others", async () => {
  const reader = cluster.node(3).host.clusterChanges.subscribe();
  await begin([reader], 4);
  await cluster.pass(300);
  if (reader.hasChanges) await reader.next();

  cluster.crash(3);
  await send(0, "unheard");

  await until(() => reader.hasChanges);
  expect(await reader.next()).toMatchObject({ isPartial: true });
  reader.close();
});
