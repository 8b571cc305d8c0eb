// Signed links send their results with `ifOpen`, and get a reply that says what has happened.
import { expect, test } from "vitest";
import { resultOfAwakeableOrPromise } from "#core/state-machine/awaited";
import { type Command, cancellationTimeOf, type PartitionState } from "#core/state-machine/index";
import { CRAMPED, effectsOf, ROOMY, TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  KEPT,
  local,
  objectTarget,
  output,
  PIN,
  workflowTarget,
} from "#fixtures/partition-commands";
import { stub } from "../../stub.ts";

const id = local("asked");
const target = workflowTarget("one");
const common = {
  invocationId: id,
  requestId: { epoch: 1, sequence: 1 },
  result: { kind: "success", value: bytes("yes") },
  ifOpen: true,
} as const;
const { service, key = "", scope } = target;
const signal = (index: number): Command => ({ kind: "append-signal", ...common, signal: index });
const promise = (index: number): Command => {
  const instance = { service, key, scope };
  return { kind: "complete-promise", ...common, instance, promise: `promise ${index}` };
};

test.each([
  ["an awakeable", signal, ROOMY],
  ["an awakeable whose journal is not in memory", signal, CRAMPED],
  ["a promise", promise, CRAMPED],
])("%s takes one result, and only while its invocation runs", async (_what, answer, sizes) => {
  const partition = await TestPartition.open(sizes);
  const replies: unknown[] = [];
  const send = async (index: number) => {
    await partition.flush();
    replies.push(effectsOf(await partition.apply(answer(index)), "reply")[0]?.reply.kind);
  };

  await send(17);
  await partition.apply(invoke(id, { target }));
  await partition.attempt(id, PIN);
  await send(17);
  const journal = await partition.journal(id);
  await send(17);
  expect(await partition.journal(id)).toEqual(journal);
  await partition.attempt(id, output());
  await send(18);
  await partition.attempt(id, END);
  await send(18);

  expect(replies).toEqual(["not-found", "done", "already-completed", "not-found", "not-found"]);
});

test("an awakeable of a restart that waits for its first start takes no result", async () => {
  const partition = await TestPartition.open();
  const [old, object] = [local("old"), { target: objectTarget() }];
  await partition.apply(invoke(old, object));
  await partition.attempt(old, PIN, output(), END);
  await partition.apply(invoke(local("holder"), object));
  await partition.apply({
    kind: "restart-invocation",
    ...{ invocationId: old, newInvocationId: id, from: 0, retention: KEPT },
    ...{ pinChange: { kind: "keep" }, requestId: undefined, deduplicationId: undefined },
  });
  const journal = await partition.journal(id);

  const [answer] = effectsOf(await partition.apply(signal(17)), "reply");

  expect(await partition.journal(id)).toEqual(journal);
  expect(answer?.reply.kind).toBe("not-found");
});

test("the latest cancellation closes a promise, unless another handler waits for it", async () => {
  const partition = await TestPartition.open(CRAMPED);
  const timeOf = async (name: string) => {
    await partition.flush();
    return partition.read((state) =>
      cancellationTimeOf(state, { invocationId: id, promise: name }),
    );
  };
  const get = (name: string) => command({ kind: "get-promise", key: name, completionId: 1 });
  await partition.apply(invoke(id, { target }));
  await partition.attempt(id, PIN, get("own"));
  await partition.apply(invoke(local("other"), { target: workflowTarget("one", "shared") }));
  await partition.attempt(local("other"), PIN, get("shared"));
  expect(await timeOf("own")).toBeUndefined();

  for (const _ of ["first", "second"]) {
    partition.nowMs += 1_000;
    await partition.apply({ kind: "cancel-invocation", invocationId: id, requestId: undefined });

    expect([await timeOf("own"), await timeOf("shared")]).toEqual([partition.nowMs, undefined]);
  }

  // These handlers end, and push the one that waits onto a page of its own.
  const kill = (invocationId: typeof id) =>
    partition.apply({ kind: "kill-invocation", invocationId, requestId: undefined });
  for (let poll = 0; poll < 140; poll++) {
    await partition.apply(
      invoke(local(`poll${poll}`), { target: workflowTarget("one", "shared") }),
    );
    await partition.attempt(local(`poll${poll}`), PIN, get("shared"));
    await kill(local(`poll${poll}`));
  }
  expect(await timeOf("shared")).toBeUndefined();
  await kill(local("other"));
  expect(await timeOf("shared")).toBe(partition.nowMs);
});

test.each([
  [64, 5],
  [65, undefined],
])("a promise with %i pages of listeners that are gone is closed at %s", (count, timeMs) => {
  const gone = { kind: "invocation", invocationId: local("gone") };
  const state = stub<PartitionState>({
    invocations: new Map([[id, { kind: "invoked", metadata: { target } }]]),
    journals: {
      index: () => ({ notifications: { has: () => true } }),
      select: () => [{ appendedAtMs: 5 }],
    },
    objects: { promise: () => ({ listeners: [], listenerPage: 1 }) },
    sinkPages: { get: (at: number) => (at < count ? [gone, { kind: "page", page: at + 1 }] : []) },
  });

  expect(cancellationTimeOf(state, { invocationId: id, promise: "p" })).toBe(timeMs);
  expect(cancellationTimeOf(state, { invocationId: id, signal: 17 })).toBe(5);
  expect(cancellationTimeOf(state, gone)).toBeUndefined();
});

test("a cancellation closes nothing once its call has ended", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id));
  await partition.apply({ kind: "cancel-invocation", invocationId: id, requestId: undefined });
  await partition.attempt(id, PIN, output(), END);

  expect(await partition.read((state) => cancellationTimeOf(state, common))).toBeUndefined();
});

test("an awakeable's result is read from the journal, as long as there is one", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(id, { retention: { ...KEPT, journalMs: 0 } }));
  await partition.apply(signal(17));
  const read = (index?: number) =>
    partition.read(
      (state) => resultOfAwakeableOrPromise(state, { invocationId: id, signal: index })?.kind,
    );
  expect([await read(17), await read(18), await read()]).toEqual(["success", undefined, undefined]);

  await partition.attempt(id, PIN, output(), END);

  expect(await read(17)).toBeUndefined();
});
