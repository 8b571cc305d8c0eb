// The answer to a request is lost with the connection, and the request is sent again. Whatever has
// happened meanwhile, under this leader or the next one, it takes effect once.
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { encode } from "#base/wire-codec";
import type { InvocationId } from "#core/model/index";
import { scheduleIdOf } from "#core/model/index";
import { decodeRecord } from "#core/records/command-codec";
import { FakeCluster, idIn, until } from "#fixtures/partition-cluster";
import {
  bytes,
  NOT_KEPT,
  objectTarget,
  request,
  schedule,
  target,
} from "#fixtures/partition-commands";
import type { PartitionReply, PartitionRequest } from "#runtime/partition/index";
import { forwardedRequestCodec, PARTITION_SERVICES } from "#runtime/partition/routing/call-codec";

const LEADER = 1;
const CALLER = 2;

let cluster: FakeCluster;

beforeEach(async () => {
  cluster = await FakeCluster.start();
});

afterEach(async () => {
  await cluster.close();
  cluster.errors.length = 0;
});

function ask(nodeId: number, id: InvocationId, asked: PartitionRequest): Promise<PartitionReply> {
  return cluster.node(nodeId).host.request(id, asked);
}

function call(id: InvocationId, of: ReturnType<typeof target>): PartitionRequest {
  const content = request(id, { target: of, retention: NOT_KEPT });
  return { kind: "append-invocation", request: content, mode: "call", fresh: true };
}

function statusOf(id: InvocationId) {
  const processor = cluster.node(LEADER).host.processor(0);
  return processor?.store.read((state) => state.invocations.get(id)?.kind);
}

describe.each([
  ["the same leader", LEADER],
  ["the next leader", 3],
])("a call that ended while its caller was cut off, asked again of %s", (_name, leader) => {
  test.each([
    ["cancel-invocation", 0],
    ["kill-invocation", 0],
    [undefined, 1],
  ] as const)("does not run after %s", async (kind, timesRun) => {
    const [owner, id] = [idIn(0, "owner"), idIn(0, "waiting")];
    const onKey = (handler: string) => ({ ...objectTarget(), handler });
    const held = ask(LEADER, owner, call(owner, onKey("hold")));
    await cluster.node(LEADER).invoker.whenRunning(owner);
    const answer = ask(CALLER, id, call(id, onKey("echo")));
    await until(() => statusOf(id) === "inboxed");

    cluster.network.cut(CALLER);
    if (kind !== undefined) await ask(LEADER, id, { kind, invocationId: id });
    cluster.node(LEADER).invoker.finish(owner);
    await held;
    await until(() => statusOf(id) === undefined);
    await cluster.group(0).elect(leader);
    cluster.network.heal(CALLER);

    expect(await answer).toMatchObject({ kind: "result", invocationId: id });
    await cluster.group(0).settled();
    expect(cluster.ledger).toEqual(Array(timesRun).fill(id));
  });
});

test("a call that the tables have forgotten is answered with its result", async () => {
  const id = idIn(0, "lost-result");
  cluster.network.loseAnswersOf.push(PARTITION_SERVICES.request);

  const answer = await ask(CALLER, id, call(id, target({ handler: "echo" })));

  expect(answer).toMatchObject({ result: { kind: "success", value: bytes("echo") } });
  expect(cluster.ledger).toEqual([id]);
});

test("nodes of the build before an upgrade get records that they understand", async () => {
  cluster.format = 3;
  const [old, current] = [idIn(0, "old"), idIn(0, "current")];
  await ask(CALLER, old, call(old, target({ handler: "echo" })));
  cluster.format = undefined;
  await ask(CALLER, current, call(current, target({ handler: "echo" })));

  const calls = cluster.group(0).entries.flatMap(({ data }) => {
    const { command } = decodeRecord(data);
    return command.kind === "invoke" ? [command.submission] : [];
  });

  expect(calls).toEqual([undefined, ""]);
  const { endedRequests } = cluster.node(LEADER).host.processor(0)?.store ?? {};
  expect(endedRequests?.find(old, "")).toBeUndefined();
  expect(endedRequests?.find(current, "")).toBeDefined();
});

test("a forgotten key may be used again through a node of the build before an upgrade", async () => {
  cluster.format = 3;
  const id = idIn(0, "keyed");
  const content = { target: target({ handler: "echo" }), retention: NOT_KEPT, idempotencyKey: "k" };
  const asked = { kind: "append-invocation", request: request(id, content) } as const;
  // Such a node names its other requests only.
  const payload = encode(forwardedRequestCodec, {
    partitionId: 0,
    deduplicationId: undefined,
    request: { ...asked, mode: "call", fresh: false },
  });
  const send = () =>
    cluster.network
      .callsOf(CALLER)
      .call({ nodeId: LEADER, service: PARTITION_SERVICES.request }, payload, {});

  await send();
  await until(() => statusOf(id) === undefined);
  await send();

  expect(cluster.ledger).toEqual([id, id]);
});

test("what is asked of a schedule is done once, and answered as the first time", async () => {
  const timing = { kind: "interval", everyMs: 1e9, offsetMs: 0 } as const;
  const definition = schedule("yearly", { timing });
  const scheduleId = scheduleIdOf("yearly");
  const partitionId = cluster.node(LEADER).host.partitionOf(scheduleId);
  await cluster.group(partitionId).elect(LEADER);
  const askOnce = (asked: PartitionRequest) => {
    cluster.network.loseAnswersOf.push(PARTITION_SERVICES.request);
    return ask(CALLER, scheduleId, asked);
  };
  const change = (kind: "trigger" | "delete") =>
    askOnce({ kind: "change-schedule", scheduleId, change: { kind } });
  const store = cluster.node(LEADER).host.processor(partitionId)?.store;

  expect(await askOnce({ kind: "put-schedule", definition, expected: 0 })).toEqual({
    kind: "done",
  });
  await change("trigger");
  expect(await store?.read((state) => state.schedules.get(scheduleId)?.callCount)).toBe(1);
  expect(await change("delete")).toEqual({ kind: "done" });
});
