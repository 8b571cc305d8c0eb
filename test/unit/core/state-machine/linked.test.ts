// The answer of a restricted token and a link for the same awakeable or promise, in each order.
import { expect, test } from "vitest";
import { COMMAND_TYPES, decodeNotification, formatAwakeableId } from "#core/model/index";
import type { Command } from "#core/state-machine/index";
import { linkCallsOf, noteRestrictedSignal, refusalOfLink } from "#core/state-machine/linked";
import { CRAMPED, effectsOf, TestPartition } from "#fixtures/partition";
import {
  bytes,
  invoke,
  linkCall,
  local,
  PIN,
  requestId,
  workflowTarget,
} from "#fixtures/partition-commands";
import { searchLinks } from "#runtime/partition/inspection/link-search";
import { stub } from "../../stub.ts";
import { ID, oneCall } from "./flow-control/one-call.ts";

const invocationId = local("asked");
const target = workflowTarget("one");
const instance = { service: target.service, key: "one", scope: undefined };
const result = { kind: "success", value: bytes("forged") } as const;

const KINDS = [
  {
    name: "an awakeable",
    waitOf: (n: number) => ({ invocationId, signal: 17 + n, promise: undefined }),
    parameterOf: (n: number) => ({ awakeable: formatAwakeableId(invocationId, 17 + n) }),
    answerOf: (n: number) => ({ kind: "append-signal", signal: 17 + n }) as const,
  },
  {
    name: "a promise",
    waitOf: (n: number) => ({ invocationId, signal: undefined, promise: `p${n}` }),
    parameterOf: (n: number) => ({ workflow: target.service, key: "one", promise: `p${n}` }),
    answerOf: (n: number) => ({ kind: "complete-promise", instance, promise: `p${n}` }) as const,
  },
];

async function start({ waitOf, parameterOf, answerOf }: (typeof KINDS)[number]) {
  const partition = await TestPartition.open(CRAMPED);
  await partition.apply(invoke(invocationId, { target }));
  await partition.attempt(invocationId, PIN);
  let completionId = 0;
  return {
    search: (n: number) => partition.store.read((state) => searchLinks(state, waitOf(n))),
    async answer(n: number, checkedLength: number | undefined) {
      await partition.flush();
      const common = { invocationId, result, requestId: requestId(1), checkedLength };
      const command: Command = { ...answerOf(n), ...common };
      return effectsOf(await partition.apply(command), "reply")[0]?.reply.kind;
    },
    /** Resolves with the kind of the call's result. Format 6 does not say what a link is for. */
    async link(n: number, format = 7) {
      await partition.flush();
      completionId += 2;
      const wait = format === 7 ? waitOf(n) : undefined;
      await partition.attempt(invocationId, linkCall(completionId, parameterOf(n), wait));
      const { body } = (await partition.entries(invocationId)).at(-1) as { body: Uint8Array };
      return decodeNotification(body).result.kind;
    },
  };
}

test.each(KINDS)("the search finds the link of $name, also one from format 6", async (kind) => {
  const { search, link } = await start(kind);
  await link(0, 6);
  await link(1);

  const found = [await search(0), await search(1), await search(2)];

  expect(found.map(({ isLinked }) => isLinked)).toEqual([true, true, false]);
});

test.each(KINDS)(
  "an answer to $name is sent back if a link is newer than its check",
  async (kind) => {
    const { search, link, answer } = await start(kind);
    const before = await search(1);
    await link(0);

    expect(await answer(1, before.checkedLength)).toBe("state-changed");
    expect(await answer(1, (await search(1)).checkedLength)).toBe("done");
  },
);

test.each(KINDS)(
  "$name gets no link after a restricted answer, and after any other",
  async (kind) => {
    const { search, link, answer } = await start(kind);
    await answer(1, (await search(1)).checkedLength);
    await answer(2, undefined);

    expect([await link(0), await link(1), await link(2)]).toEqual([
      "success",
      "failure",
      "success",
    ]);
  },
);

test.each([
  ["invoked", [18, 17], 18],
  ["invoked", [17, 18], 18],
  ["invoked", [1], 1],
  ["completed", [17], undefined],
])("a call that is %s notes of the restricted answers %j the index %s", (kind, signals, index) => {
  const { state } = oneCall({ status: { kind } }).turn;

  for (const signal of signals)
    for (const id of [local("gone"), ID]) noteRestrictedSignal(state, id, signal);

  expect(state.invocations.get(ID)?.metadata.restrictedSignalMax).toBe(index);
});

test("a call that has ended or is gone has no links", () => {
  const { state } = oneCall({ status: { kind: "completed" } }).turn;

  expect([ID, local("gone")].flatMap((id) => linkCallsOf(state, id))).toEqual([]);
});

test.each([
  [ID, 1, "failure"],
  [ID, undefined, undefined],
  [local("other"), 1, undefined],
])("only a restricted answer to the call's own signal fails a link (%#)", (owner, max, kind) => {
  const { turn, status } = oneCall({ isCancelled: true, metadata: { restrictedSignalMax: max } });
  const wait = { invocationId: owner, signal: 1, promise: undefined };

  expect(refusalOfLink(turn.state, { id: ID, metadata: status.metadata }, wait)?.kind).toBe(kind);
});

test.each(KINDS)(
  "a link does not keep an unrestricted token from answering $name",
  async (kind) => {
    const { link, answer } = await start(kind);
    await link(0);

    expect(await answer(0, undefined)).toBe("done");
  },
);

test.each([
  ["call", "stet.links", "reject", 1],
  ["call", "stet.links", "result", 0],
  ["call", "Other", "reject", 0],
  ["oneWayCall", "stet.links", "reject", 0],
] as const)(
  "a %s of %s/%s makes %i links that take an answer",
  async (type, service, handler, count) => {
    const partition = await TestPartition.open();
    await partition.apply(invoke(ID));
    const body = Uint8Array.of(10, service.length, ...bytes(service), 18, 6, ...bytes(handler));

    await partition.attempt(
      ID,
      PIN,
      stub({ kind: "command", type: COMMAND_TYPES[type], body, command: { kind: "record-only" } }),
    );

    expect(await partition.read((state) => linkCallsOf(state, ID))).toHaveLength(count);
  },
);

test("a restricted token's named signal marks no awakeable", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ID));

  await partition.apply({
    kind: "append-signal",
    invocationId: ID,
    signal: "99",
    result,
    checkedLength: 1,
    requestId: undefined,
  });

  expect((await partition.invocation(ID))?.metadata.restrictedSignalMax).toBeUndefined();
});
