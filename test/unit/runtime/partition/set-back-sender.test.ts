// A partition goes on from a replica that knew less than those that are lost. Its receivers have
// seen messages that it does not know of, and still take all that it sends from now on.
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeCluster, idIn } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";

const SENDER = 0;

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
});

afterEach(async () => {
  await cluster.close();
});

function names(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `${prefix}${i}`);
}

/** Starts invocations of the sender that call others, and waits for none of them. */
async function send(nodeId: number, callers: readonly string[]): Promise<void> {
  for (const [i, name] of callers.entries()) {
    const id = idIn(SENDER, name);
    const handler = `call:${idIn(1 + (i % 3), `${name}-callee`)}`;
    const content = request(id, { target: target({ handler }) });
    const asked = { kind: "append-invocation", request: content, mode: "send" } as const;
    await cluster.node(nodeId).host.request(id, { ...asked, fresh: true });
  }
}

function callees(callers: readonly string[]): string[] {
  return callers.map((name, i) => idIn(1 + (i % 3), `${name}-callee`)).sort();
}

/** Leaves the sender with the replica of node 3 and a part of its log. */
async function recover(length: number): Promise<void> {
  const group = cluster.group(SENDER);
  for (const nodeId of [1, 2, 3]) group.leave(nodeId);
  group.entries.length = length;
  const log = group.logOf(3);
  const machine = await cluster.node(3).host.createStateMachine(SENDER, log, { replicaId: 3 });
  await machine.onRollback?.(length);
  group.join(3, machine);
  await group.elect(3);
}

test("new messages arrive, and those before arrive once", async () => {
  const group = cluster.group(SENDER);
  const before = names("before", 12);
  await send(1, before);
  const arrived = () => cluster.ledger.length;
  while (arrived() < before.length) await new Promise((resolve) => setImmediate(resolve));
  await group.settled();
  const known = group.entries.length;
  group.leave(3);
  const lost = names("lost", 30);
  await send(1, lost);
  while (arrived() < before.length + lost.length) {
    await new Promise((resolve) => setImmediate(resolve));
  }

  // The second time, nothing is lost but what the first time had left.
  for (const round of ["first", "second"]) {
    cluster.ledger.length = 0;
    await recover(round === "first" ? known : group.entries.length);
    const after = names(round, 24);
    await send(3, after);
    const isDone = () => callees(after).every((id) => cluster.ledger.some((seen) => seen === id));
    for (let turn = 0; turn < 5_000 && !isDone(); turn++) {
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect([...cluster.ledger].sort()).toEqual(callees(after));
  }
});
