// A paused cluster applies records and acts on nobody; what it held back begins with the release.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { imported, importRows } from "#fixtures/imported-rows";
import { FakeCluster, idIn, until } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start({ replicas: [1, 2] });
});

afterEach(async () => {
  await cluster.close();
});

function send(id: InvocationId, handler: string, executionTimeMs?: number): PartitionRequest {
  const content = { ...request(id, { target: target({ handler }) }), executionTimeMs };
  return { kind: "append-invocation", request: content, mode: "send", fresh: true };
}

function ask(nodeId: number, id: InvocationId, asked: PartitionRequest): Promise<PartitionReply> {
  return cluster.node(nodeId).host.request(id, asked);
}

/** Has all partitions led anew, as after a restart. */
async function pause(): Promise<void> {
  cluster.released = new Set();
  for (const group of cluster.groups) await group.elect(2);
}

function release(): void {
  cluster.released = undefined;
  for (const nodeId of [1, 2]) cluster.node(nodeId).host.followPause();
}

const held = idIn(0, "held");

test("attempts begin with the release, and not with a change of leaders", async () => {
  await ask(1, held, send(held, "hold"));
  await cluster.node(1).invoker.whenRunning(held);
  await pause();
  await cluster.group(0).elect(1);
  // An answer from the new leader: it has begun.
  await ask(1, held, { kind: "get-invocation-output", invocationId: held });
  await cluster.node(1).host.flush();
  expect(cluster.node(1).invoker.status(held)).toBeUndefined();

  release();

  await cluster.node(1).invoker.whenRunning(held);
  cluster.node(1).invoker.finish(held);
  const ended = await ask(2, held, { kind: "attach-invocation", invocationId: held });
  expect(ended).toMatchObject({ kind: "result" });
});

test("what was to start meanwhile starts with the release", async () => {
  const later = idIn(0, "later");
  await ask(1, later, send(later, "echo", cluster.nowMs() + 3_600_000));
  await pause();
  cluster.wallAheadMs = 2 * 3_600_000;
  await cluster.group(0).elect(1);
  await cluster.node(1).host.flush();
  expect(cluster.ledger).toEqual([]);

  release();

  await until(() => cluster.ledger.includes(later));
});

test("a leader takes imported calls only once it holds them, and starts them with the release", async () => {
  const echo = { target: target({ handler: "echo" }), executionTimeMs: 1 };
  const later = idIn(0, "later");
  const rows = importRows(
    imported(held, { kind: "queued" }, echo),
    imported(later, { kind: "delayed" }, echo),
  );
  await expect(ask(2, held, rows)).rejects.toThrow("not paused for the import");
  cluster.released = new Set();
  for (const nodeId of [1, 2]) cluster.node(nodeId).host.followPause();
  await ask(2, held, rows);
  await cluster.node(1).host.flush();
  expect(cluster.ledger).toEqual([]);

  release();

  await until(() => cluster.ledger.includes(held) && cluster.ledger.includes(later));
});

describe("from outside", () => {
  test.each([
    ["a call", send(idIn(0, "new"), "echo")],
    ["a request for the result", { kind: "attach-invocation", invocationId: held }],
    [
      "a signal",
      { kind: "append-signal", invocationId: held, signal: "s", result: { kind: "void" } },
    ],
  ] as const)("%s is refused with a code, through every node", async (_, asked) => {
    await ask(1, held, send(held, "hold"));
    await pause();
    for (const nodeId of [1, 2, 3]) {
      await expect(ask(nodeId, held, asked)).rejects.toMatchObject({
        code: "CLUSTER_PAUSED",
        message: expect.stringContaining("stet cluster resume"),
      });
    }
  });

  test("an operator ends what must not run, and it does not run after the release", async () => {
    await ask(1, held, send(held, "hold"));
    await pause();

    const killed = await ask(3, held, { kind: "kill-invocation", invocationId: held });

    expect(killed).toMatchObject({ kind: "done" });
    release();
    const after = idIn(0, "after");
    await ask(1, after, send(after, "echo"));
    await until(() => cluster.ledger.includes(after));
    expect(cluster.node(2).invoker.status(held)).toBeUndefined();
  });
});

test("messages between partitions arrive during the pause, and run after it", async () => {
  const caller = idIn(0, "caller");
  const callee = idIn(1, "callee");
  // The receiver has no leader, so that the message waits.
  await cluster.group(1).elect(undefined);
  await ask(1, caller, send(caller, `call:${callee}`));
  await until(() => cluster.group(0).entries.length >= 2);
  cluster.released = new Set();
  await cluster.group(0).elect(2);
  await cluster.group(1).elect(2);
  await until(() => cluster.group(1).entries.length > 0);
  await cluster.group(1).settled();
  expect(cluster.ledger).toEqual([]);

  release();

  await until(() => cluster.ledger.includes(callee));
});
