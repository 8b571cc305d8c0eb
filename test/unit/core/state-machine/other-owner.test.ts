// Tenants and the backend send one idempotency key to a service without a scope.
import { expect, test } from "vitest";
import {
  CANCEL_SIGNAL,
  type InvocationId,
  type InvocationRequest,
  type JournalCommand,
} from "#core/model/index";
import {
  isKeyOfOtherOwner,
  isReachableByTenant,
  KEY_TAKEN_MESSAGE,
} from "#core/model/security/tenant-of-call";
import type { Effect } from "#core/state-machine/index";
import { limitRule } from "#fixtures/limit-partitions";
import { TestPartition } from "#fixtures/partition";
import {
  callOf,
  command,
  END,
  invoke,
  KEPT,
  local,
  output,
  PIN,
  request,
  requestId,
  target,
} from "#fixtures/partition-commands";
import { requireSubmitted } from "#runtime/submit/enter-call";
import { stub } from "../../stub.ts";

const [CHARGE, OWNER, OTHER] = [local("charge"), local("owner"), local("other")];
const VOID = { kind: "void" } as const;
const flowOf = (tenant: string | undefined) =>
  tenant === undefined ? undefined : { cost: [], tenant };
const from = (scope: string | undefined, key?: string) =>
  ({ kind: "service", invocationId: OWNER, target: { ...target({ scope }), key } }) as const;

const SENDERS = {
  client: {},
  "backend in acme": { invokedBy: from("acme") },
  "backend in beta": { invokedBy: from("beta") },
  acme: { invokedBy: from("acme"), flow: flowOf("acme") },
  "acme, outside": { invokedBy: from(undefined), flow: flowOf("acme") },
  beta: { invokedBy: from("beta"), flow: flowOf("beta") },
  "unscoped user": { invokedBy: from(undefined), flow: flowOf("") },
  "beta, to shared": {
    invokedBy: from("beta"),
    flow: { cost: [], tenant: "beta", isShared: true },
  },
} satisfies Record<string, Partial<InvocationRequest>>;

test.each<[keyof typeof SENDERS, readonly (keyof typeof SENDERS)[]]>([
  ["client", ["acme", "acme, outside", "beta"]],
  ["backend in acme", ["beta"]],
  ["acme", ["client", "backend in beta", "beta", "unscoped user"]],
  ["unscoped user", ["acme", "acme, outside", "beta"]],
  ["beta, to shared", []],
])("the key of %s refuses %j", (owner, expected) => {
  const existing = request(CHARGE, SENDERS[owner]);

  const refused = Object.entries(SENDERS).filter(([, sender]) =>
    isKeyOfOtherOwner(request(CHARGE, sender), existing),
  );

  expect(refused.map(([name]) => name)).toEqual(expected);
});

const UNSCOPED = {
  client: {},
  "backend in ada's object": { invokedBy: from(undefined, "users/ada") },
  "ada's handler": { invokedBy: from(undefined), flow: flowOf('["ada","users/ada"]') },
  "bob's handler": { invokedBy: from(undefined), flow: flowOf('["bob","users/bob"]') },
  "ada's retry": { flow: flowOf('["ada","rooms/1","users/ada"]') },
  "user of all keys": SENDERS["unscoped user"],
  "acme's ada": { invokedBy: from("acme", "users/ada"), flow: flowOf("acme") },
} satisfies Record<string, Partial<InvocationRequest>>;

test.each<[keyof typeof UNSCOPED, readonly (keyof typeof UNSCOPED)[]]>([
  ["client", ["client", "backend in ada's object", "ada's retry", "user of all keys"]],
  [
    "ada's handler",
    ["backend in ada's object", "ada's handler", "ada's retry", "user of all keys"],
  ],
  ["bob's handler", ["bob's handler", "ada's retry", "user of all keys"]],
  ["acme's ada", ["acme's ada"]],
])("among users without a scope, the key of %s is joined by %j", (owner, expected) => {
  const existing = request(CHARGE, UNSCOPED[owner]);

  const joined = Object.entries(UNSCOPED).filter(
    ([, sender]) => !isKeyOfOtherOwner(request(CHARGE, sender), existing),
  );

  expect(joined.map(([name]) => name)).toEqual(expected);
});

test.each([
  [undefined, undefined, true],
  [undefined, "users/bob", false],
  ['["bob","room"]', undefined, false],
])("Ada signals what %s starts from her room with the key %s, and attaches: %s", (by, key, may) => {
  const started = {
    target: { ...target(), key },
    invokedBy: from(undefined, "room"),
    flow: flowOf(by),
  };

  expect(isReachableByTenant(started, '["ada","room"]', "signal")).toBe(true);
  expect(isReachableByTenant(started, '["ada","room"]')).toBe(may);
  expect(isReachableByTenant(started, '["ada"]', "signal")).toBe(false);
});

/** Starts a handler of a tenant, or of the backend, that calls or sends to `CHARGE`. */
async function charge(
  partition: TestPartition,
  id: InvocationId,
  tenant: string | undefined,
  isSend = false,
) {
  const flow = flowOf(tenant);
  await partition.apply(invoke(id, { flow }));
  const made = { call: { ...callOf(CHARGE), flow }, invocationIdCompletionId: 1 };
  const asked: JournalCommand = isSend
    ? { kind: "one-way-call", ...made, invokeTimeMs: 0 }
    : { kind: "call", ...made, completionId: 2 };
  return await partition.attempt(id, PIN, command(asked));
}

async function kill(partition: TestPartition, invocationId: InvocationId) {
  const effects = await partition.apply({
    ...{ kind: "kill-invocation", invocationId, requestId: undefined },
  });
  const items = effects.flatMap((it) => (it.kind === "enqueue-outbox" ? it : []));
  await partition.apply(stub({ kind: "deliver", producer: 0, items }));
}

const lastEntry = async (partition: TestPartition, id: InvocationId) =>
  Buffer.from((await partition.entries(id)).at(-1)?.body ?? []).toString();
const dropped = (effects: readonly Effect[]) =>
  effects.filter(({ kind }) => kind === "message-dropped");

const PAIRS = [
  ["acme", "beta"],
  ["acme", undefined],
  [undefined, "beta"],
] as const;

test.each(PAIRS)(
  "a call of %s is not stopped by that of %s, which gets 409",
  async (own, other) => {
    const first = await TestPartition.open();
    await charge(first, OWNER, own);
    await charge(first, OTHER, other);
    await first.flush();
    const partition = await first.crash();
    expect(await lastEntry(partition, OTHER)).toContain(KEY_TAKEN_MESSAGE);

    const cancel = { targetId: CHARGE, signal: CANCEL_SIGNAL, result: VOID, tenant: other };
    const effects = await partition.attempt(OTHER, command({ kind: "send-signal", ...cancel }));
    await kill(partition, OTHER);

    expect(dropped(effects)).toMatchObject([{ targetId: CHARGE, tenant: other }]);
    expect(await partition.status(CHARGE)).toBe("invoked");
    expect(await partition.entries(CHARGE)).toHaveLength(1);
    await kill(partition, OWNER);
    expect(await partition.status(CHARGE)).toBe("completed");
  },
);

test.each(PAIRS)("the result of %s is kept from a send of %s", async (own, other) => {
  const partition = await TestPartition.open();
  await charge(partition, OWNER, own);
  await partition.attempt(CHARGE, PIN, output("receipt"), END);

  const effects = await charge(partition, OTHER, other, true);
  const attach = { targetId: CHARGE, completionId: 2, tenant: other };
  await partition.attempt(OTHER, command({ kind: "attach-invocation", ...attach }));

  expect(dropped(effects)).toMatchObject([{ targetId: CHARGE, service: "Service", tenant: other }]);
  expect(await partition.status(CHARGE)).toBe("completed");
  expect(await lastEntry(partition, OWNER)).toContain("receipt");
  expect(await lastEntry(partition, OTHER)).toContain("not found");
});

/** Lets a limit refuse a call with the key of `CHARGE`. `send` uses that key again. */
async function refuseCall(own: string | undefined) {
  const partition = await TestPartition.open(undefined, undefined, () => true);
  const send = (sequence: number, tenant: string | undefined) => {
    const flow = { limit: "model", cost: [], tenant };
    const asked = request(CHARGE, { idempotencyKey: "key", retention: KEPT, flow });
    const message = { kind: "invoke", request: asked, sink: undefined } as const;
    return partition.apply({ kind: "deliver", producer: 40, items: [{ sequence, message }] });
  };
  const closed = limitRule("model", { concurrency: 0, maxWaiting: 0 });
  await partition.apply({ kind: "update-rules", rules: [closed] });
  await send(1, own);
  await partition.apply({ kind: "update-rules", rules: [] });
  return { partition, send };
}

test("a tenant's new try is not killed with the backend's handler that it has refused", async () => {
  const { partition, send } = await refuseCall("acme");
  await charge(partition, OTHER, undefined);
  await send(2, "acme");

  await kill(partition, OTHER);

  expect(await partition.status(CHARGE)).toBe("invoked");
});

test.each(PAIRS)("a refused call of %s leaves its key free, but not for %s", async (own, other) => {
  const { partition, send } = await refuseCall(own);

  await send(2, other);

  expect(await partition.status(CHARGE)).toBe("completed");
  await send(3, own);
  expect(await partition.status(CHARGE)).toBe("invoked");
});

test.each(["flush", "crash", "purge"])("a refusal keeps an ended journal: %s", async (event) => {
  let partition = await TestPartition.open();
  await partition.apply(invoke(CHARGE, { flow: flowOf("acme"), retention: KEPT }));
  await partition.attempt(CHARGE, PIN, output("receipt"), END);
  await partition.flush();
  if (event === "crash") partition = await partition.crash();

  await charge(partition, OTHER, undefined);
  if (event === "purge")
    await partition.apply(stub({ kind: "purge-journal", invocationId: CHARGE }));
  await partition.flush();

  partition = await partition.crash();
  expect((await partition.invocation(CHARGE))?.metadata.hasRefusedBackend).toBe(true);
  expect(await partition.entries(CHARGE)).toHaveLength(event === "purge" ? 0 : 2);
});

test.each([
  [undefined, "invoked"],
  [true, "completed"],
])("acme kills the id that beta has taken since, if shared is %s: %s", async (isShared, status) => {
  const partition = await TestPartition.open();
  const flow = { cost: [], tenant: "beta", isShared };
  await partition.apply(invoke(CHARGE, { flow, retention: KEPT }));

  const message = { kind: "kill", targetId: CHARGE, tenant: "acme" } as const;
  await partition.apply({ kind: "deliver", producer: 1, items: [{ sequence: 1, message }] });

  expect(await partition.status(CHARGE)).toBe(status);
});

test("a kill reaches what a tenant's call has started since its service became shared", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(OWNER, { flow: flowOf("acme") }));
  const made = { call: callOf(CHARGE), invocationIdCompletionId: 1, completionId: 2 };
  await partition.attempt(OWNER, PIN, command({ kind: "call", ...made }));

  await kill(partition, OWNER);

  expect(await partition.status(CHARGE)).toBe("completed");
});

test.each([
  [undefined, 0],
  ["once", 1],
])("Ada's cancellation of Bob's call in their room with the key %s", async (key, drops) => {
  const partition = await TestPartition.open();
  const bobs = { flow: flowOf('["bob","room"]'), invokedBy: from(undefined, "room") };
  await partition.apply(invoke(CHARGE, { ...bobs, idempotencyKey: key }));
  await partition.apply(invoke(OTHER));

  const cancel = {
    targetId: CHARGE,
    signal: CANCEL_SIGNAL,
    result: VOID,
    tenant: '["ada","room"]',
  };
  const effects = await partition.attempt(OTHER, PIN, command({ kind: "send-signal", ...cancel }));

  expect(dropped(effects)).toHaveLength(drops);
});

test.each([
  ['["ada","room"]', true],
  ['["ada","room","lost"]', false],
  ['["bob","room"]', false],
  ['["","room"]', false],
])("Ada, who has gained a key, reaches a call of %s: %s", (owner, expected) => {
  const call = request(CHARGE, { flow: flowOf(owner) });

  expect(isReachableByTenant(call, '["ada","new","room"]')).toBe(expected);
});

test("the backend still signals a call that has refused it", async () => {
  const partition = await TestPartition.open();
  await charge(partition, OWNER, "acme");
  await charge(partition, OTHER, undefined);

  const signal = { kind: "send-signal", targetId: CHARGE, signal: 17, result: VOID } as const;
  await partition.attempt(OTHER, command(signal));

  expect(await partition.entries(CHARGE)).toHaveLength(2);
});

test("a rerun under the key is not killed by a caller that was refused before", async () => {
  const partition = await TestPartition.open();
  await charge(partition, OWNER, "acme");
  await kill(partition, CHARGE);
  await charge(partition, OTHER, "beta");
  const ids = { invocationId: CHARGE, newInvocationId: CHARGE, requestId: undefined };
  const pinChange = { kind: "keep" };
  await partition.apply(
    stub({ kind: "restart-invocation", ...ids, from: 0, pinChange, retention: KEPT }),
  );

  await kill(partition, OTHER);

  expect(await partition.status(CHARGE)).toBe("invoked");
});

test.each(["call", "send"] as const)("a client's %s gets 409, also when retried", async (mode) => {
  const partition = await TestPartition.open();
  await charge(partition, OWNER, "acme");
  const asked = { ...invoke(CHARGE, { mode }, requestId(1)), submission: "first" };

  for (const effects of [await partition.apply(asked), await partition.apply(asked)]) {
    const failure = { code: 409, message: KEY_TAKEN_MESSAGE };
    const reply = { kind: "result", result: { kind: "failure", failure } };
    expect(effects).toMatchObject([{ kind: "reply", reply }]);
    expect(() => requireSubmitted(stub(reply))).toThrow(
      expect.objectContaining({ code: "INVOCATION_CONFLICT" }),
    );
  }
});
