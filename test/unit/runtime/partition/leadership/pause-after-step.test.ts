/** What leaders make of a pause while a step is running. */
import { afterEach, beforeEach, expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { decodeRecord } from "#core/records/command-codec";
import { eventually } from "#fixtures/eventually";
import { FakeCluster, idIn, until } from "#fixtures/partition-cluster";
import { request, target } from "#fixtures/partition-commands";

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
});

afterEach(async () => {
  await cluster.close();
});

/** Starts a handler on node 1 that stays at a step, and pauses it. */
async function pauseAtStep(name: string): Promise<InvocationId> {
  const id = idIn(0, name);
  const content = request(id, { target: target({ handler: "hold" }) });
  const asked = { kind: "append-invocation", request: content, mode: "send", fresh: true } as const;
  const { host, invoker } = cluster.node(1);
  await host.request(id, asked);
  await invoker.whenRunning(id);
  invoker.inStep.add(id);
  const answer = await host.request(id, { kind: "pause-invocation", invocationId: id });
  expect(answer).toEqual({ kind: "accepted" });
  return id;
}

async function statusOf(nodeId: number, id: InvocationId) {
  const store = cluster.node(nodeId).host.processor(0)?.store;
  return store?.read((state) => state.invocations.get(id)?.kind);
}

test("the step may end, unless a node of the build before an upgrade has to understand it", async () => {
  cluster.format = 3;
  const old = await pauseAtStep("old");
  cluster.format = undefined;
  const current = await pauseAtStep("current");

  expect([await statusOf(1, old), await statusOf(1, current)]).toEqual(["paused", "invoked"]);
  const pauses = cluster.group(0).entries.flatMap(({ data }) => {
    const { command } = decodeRecord(data);
    return command.kind === "pause-invocation" ? [command.afterStep] : [];
  });
  expect(pauses).toEqual([undefined, true]);
});

test("the next leader starts nothing, and completes the pause", async () => {
  const id = await pauseAtStep("held");
  let status: string | undefined;

  await cluster.group(0).elect(2);
  await until(() => {
    void statusOf(2, id).then((found) => {
      status = found;
    });
    return status === "paused";
  });

  expect(cluster.node(2).invoker.status(id)).toBeUndefined();
});

test.each([
  ["the invoker has", false],
  ["waits in the store", true],
])("the pause of a call without a step is completed, if it is one that %s", async (_, isStored) => {
  const id = idIn(0, "idle");
  const content = request(id, { target: target({ handler: "hold" }) });
  const { host, invoker } = cluster.node(1);
  await host.request(id, {
    kind: "append-invocation",
    request: content,
    mode: "send",
    fresh: true,
  });
  await invoker.whenRunning(id);
  if (isStored) invoker.abort(id);

  await host.request(id, { kind: "pause-invocation", invocationId: id });

  await eventually(async () => expect(await statusOf(1, id)).toBe("paused"));
});
