// Rows of all partitions, read at any node from whichever nodes lead.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type InvocationId, serviceInstanceKeyOf } from "#core/model/index";
import { eventually } from "#fixtures/eventually";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { bytes, objectTarget, request, target } from "#fixtures/partition-commands";
import { createPartitionScanner, type PartitionScanner } from "#runtime/partition/index";
import { instancePartitionKey } from "#runtime/partition-store/index";

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
});

afterEach(async () => {
  await cluster.close();
});

async function send(id: InvocationId, payload: string, handler: string): Promise<void> {
  const content = request(id, { target: target({ handler }), payload: bytes(payload) });
  const asked = { kind: "append-invocation", request: content, mode: "send", fresh: true } as const;
  await cluster.node(1).host.request(id, asked);
}

function scannerOf(nodeId: number): PartitionScanner {
  return createPartitionScanner(cluster.node(nodeId).host);
}

async function all<Row>(pages: AsyncIterable<readonly Row[]>): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const page of pages) rows.push(...page);
  return rows;
}

describe("a scan", () => {
  test("shows the same rows at every node", async () => {
    const ids: InvocationId[] = [];
    for (const partitionId of [0, 1, 2, 3]) {
      for (let i = 0; i < 30; i++) ids.push(idIn(partitionId, `i${i}`));
    }
    await Promise.all(ids.map((id) => send(id, "payload", "hold")));
    for (const id of ids) {
      const leader = cluster.group(Math.floor(ids.indexOf(id) / 30)).leader as number;
      await cluster.node(leader).invoker.whenRunning(id);
    }
    for (const nodeId of [1, 2, 3]) {
      const rows = await all(scannerOf(nodeId).invocations({}));
      expect(rows.map(({ id }) => id).sort()).toEqual([...ids].sort());
      expect(new Set(rows.map(({ status }) => status))).toEqual(new Set(["running"]));
      expect(new Set(rows.map(({ attempt }) => attempt?.lastAttemptServer))).toEqual(
        new Set(["scripted"]),
      );
      expect(await all(scannerOf(nodeId).journal({}))).toHaveLength(ids.length);
    }
  });

  test("finds one invocation at its leader", async () => {
    const id = idIn(2, "one");
    await send(id, "payload", "hold");
    for (const nodeId of [1, 2, 3]) {
      const rows = await all(scannerOf(nodeId).invocations({ invocationId: id }));
      expect(rows.map((row) => row.id)).toEqual([id]);
      const unknown = idIn(2, "unknown");
      expect(await all(scannerOf(nodeId).invocations({ invocationId: unknown }))).toEqual([]);
      expect(await all(scannerOf(nodeId).journal({ invocationId: id }))).toHaveLength(1);
    }
  });

  test("has one event for attempts in a row that fail in the same way", async () => {
    const id = idIn(0, "failing");
    await send(id, "payload", "hold");
    const { invoker } = cluster.node(cluster.group(0).leader as number);
    await invoker.whenRunning(id);
    for (const message of ["one", "one", "two", "two", "one"]) invoker.fail(id, message);
    const messages = async () => {
      const rows = await all(scannerOf(2).journalEvents({ invocationId: id }));
      return rows.map(({ eventJson }) => JSON.parse(eventJson).error_message);
    };

    await eventually(async () => expect(await messages()).toEqual(["one", "two", "one"]));
  });

  test("reads large rows in pages of bounded size", async () => {
    const ids = Array.from({ length: 40 }, (_, i) => idIn(0, `large${i}`));
    await Promise.all(ids.map((id) => send(id, "x".repeat(50_000), "hold")));
    cluster.network.answerBytesMax = 0;
    const rows = await all(scannerOf(3).journal({}));
    expect(rows).toHaveLength(40);
    expect(cluster.network.answerBytesMax).toBeGreaterThan(200_000);
    expect(cluster.network.answerBytesMax).toBeLessThan(400_000);
  });

  test("goes on at the next leader", async () => {
    const ids = Array.from({ length: 600 }, (_, i) => idIn(0, `many${i}`));
    await Promise.all(ids.map((id) => send(id, "payload", "hold")));
    const seen: InvocationId[] = [];
    for await (const page of scannerOf(3).invocations({})) {
      if (seen.length === 0) await cluster.group(0).elect(2);
      seen.push(...page.map(({ id }) => id));
    }
    expect(seen.sort()).toEqual([...ids].sort());
  });

  test("of one key reads only its rows, in whichever scope", async () => {
    const { host } = cluster.node(1);
    const lock = async (key: string, scope: string | undefined): Promise<InvocationId> => {
      const to = { ...objectTarget(key), handler: "hold", scope };
      const partitionId = host.partitionOfKey(instancePartitionKey(serviceInstanceKeyOf(to)));
      const id = idIn(partitionId, `${scope}/${key}`);
      const content = request(id, { target: to });
      const asked = { kind: "append-invocation", request: content, mode: "send" } as const;
      await host.request(id, { ...asked, fresh: true });
      return id;
    };
    const others = Array.from({ length: 200 }, (_, i) => lock(`other ${i}`, undefined));
    const wanted = [await lock("k", undefined), await lock("k", "first")];
    await Promise.all(others);
    const { service } = objectTarget();
    const find = async (nodeId: number): Promise<readonly InvocationId[]> => {
      const rows = await all(scannerOf(nodeId).locks({ service, serviceKey: "k" }));
      return rows.map((row) => row.invocationId).sort();
    };
    for (const nodeId of [1, 2, 3]) expect(await find(nodeId)).toEqual(wanted.toSorted());

    // A scope that is new since all keys were read.
    wanted.push(await lock("k", "second"));
    cluster.network.answerBytesMax = 0;

    for (const nodeId of [1, 2, 3]) expect(await find(nodeId)).toEqual(wanted.toSorted());
    expect(cluster.network.answerBytesMax).toBeLessThan(500);
  });

  test("fails when a partition has no leader", async () => {
    await cluster.group(3).elect(undefined);
    const scan = all(scannerOf(2).locks({}));
    const { promise, resolve } = Promise.withResolvers<void>();
    setImmediate(resolve);
    await promise;
    await cluster.node(2).host.close();
    await expect(scan).rejects.toMatchObject({ code: "PARTITION_UNAVAILABLE" });
  });
});
