// Rules that send an event in the record that ends an invocation.

import { expect, test } from "vitest";
import {
  END_NOTICE_HEADER,
  eventTargetOf,
  failureOf,
  type InvocationEndNotice,
} from "#core/model/index";
import type { EventRule } from "#core/state-machine/index";
import { effectsOf, TestPartition } from "#fixtures/partition";
import {
  END,
  eventRule,
  invoke,
  local,
  NOT_KEPT,
  objectTarget,
  output,
  target,
} from "#fixtures/partition-commands";
import { assertPartitionInvariants } from "#fixtures/partition-invariants";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";

const [ONE, TWO] = [local("one"), local("two")];
const FAIL = { kind: "fail", failure: failureOf(409, "killed") } as const;

async function withRules(...rules: readonly EventRule[]): Promise<TestPartition> {
  const partition = await TestPartition.open();
  await partition.apply({ kind: "update-rules", rules });
  return partition;
}

/** The events that went into the outbox. */
function sent({ records }: TestPartition) {
  const messages = records.flatMap(({ effects }) => effectsOf(effects, "enqueue-outbox"));
  return messages.flatMap(({ message }) => {
    if (message.kind !== "invoke") return [];
    const { id, target, headers, payload } = message.request;
    const notice: InvocationEndNotice = JSON.parse(new Map(headers).get(END_NOTICE_HEADER) ?? "");
    return [{ id, target, notice, headerCount: headers.length, payloadBytes: payload.length }];
  });
}

test("each rule that matches service, handler and outcome sends one event", async () => {
  const partition = await withRules(
    eventRule({ name: "all" }),
    eventRule({ name: "handler", service: "Object", handler: "handle" }),
    eventRule({ name: "other service", service: "Service" }),
    eventRule({ name: "other handler", service: "Object", handler: "other" }),
    eventRule({ name: "failures", onCompleted: false }),
  );
  await partition.apply(invoke(ONE, { target: objectTarget("k") }));

  await partition.attempt(ONE, output(), END);

  const to = eventTargetOf("hooks", "k");
  expect(sent(partition)).toMatchObject([
    { target: to, notice: { rule: "all", invocationId: ONE }, payloadBytes: "output".length },
    { target: to, notice: { rule: "handler" } },
  ]);
  await assertPartitionInvariants(partition);
});

test("events say why an invocation has failed, also if it never started", async () => {
  const partition = await withRules(eventRule());
  const three = local("three");
  for (const id of [ONE, TWO, three]) await partition.apply(invoke(id, { target: objectTarget() }));

  await partition.apply({ kind: "cancel-invocation", invocationId: TWO, requestId: undefined });
  await partition.apply({ kind: "kill-invocation", invocationId: three, requestId: undefined });
  await partition.attempt(ONE, FAIL);

  const reasons = sent(partition).map(({ notice }) => notice.failure?.reason);
  expect(reasons).toEqual(["cancelled", "killed", "error"]);
});

test("each pause has an event, under the rules that name pauses", async () => {
  const partition = await withRules(eventRule({ name: "ends" }), eventRule({ onPaused: true }));
  const ids = { invocationId: ONE, requestId: undefined };
  await partition.apply(invoke(ONE));

  await partition.apply({ kind: "pause-invocation", ...ids });
  await partition.apply({ kind: "pause-invocation", ...ids });
  await partition.apply({ kind: "resume-invocation", ...ids, pinChange: { kind: "keep" } });
  await partition.attempt(ONE, { kind: "pause", cause: attemptFailureOf(undefined, "no stock") });

  const events = sent(partition);
  expect(
    events.map(({ notice, headerCount }) => [notice.isPaused, notice.failure?.code, headerCount]),
  ).toEqual([
    [true, undefined, 1],
    [true, 500, 2],
  ]);
  expect(events[0]?.id).not.toBe(events[1]?.id);
  await assertPartitionInvariants(partition);
});

test("an id that ends twice has two events", async () => {
  const partition = await withRules(eventRule());

  for (let i = 0; i < 2; i++) {
    await partition.apply(invoke(ONE, { retention: NOT_KEPT }));
    await partition.attempt(ONE, output(), END);
  }

  expect(new Set(sent(partition).map(({ id }) => id)).size).toBe(2);
});

test("large results are left out, and all contents if the rule says so", async () => {
  const partition = await withRules(eventRule(), eventRule({ includesResult: false }));
  for (const id of [ONE, TWO]) await partition.apply(invoke(id));

  await partition.attempt(ONE, output("x".repeat(512 * 1024 + 1)), END);
  await partition.attempt(TWO, FAIL);

  const omitted = { notice: { omitsResult: true }, payloadBytes: 0 };
  expect(sent(partition)).toMatchObject([omitted, omitted, { headerCount: 2 }, { headerCount: 1 }]);
});

test("the end of a delivery sends nothing", async () => {
  const partition = await withRules(eventRule());
  await partition.apply(invoke(ONE, { target: eventTargetOf("hooks", "k") }));

  await partition.attempt(ONE, FAIL);

  expect(sent(partition)).toEqual([]);
});

test("an event outlives the kill of its sender, unlike other callees", async () => {
  const partition = await TestPartition.open();
  await partition.apply(invoke(ONE, { target: eventTargetOf("hooks", "k") }));
  await partition.apply(invoke(TWO));

  const items = [ONE, TWO].map((targetId, i) => ({
    sequence: i + 1,
    message: { kind: "kill", targetId } as const,
  }));
  await partition.apply({ kind: "deliver", producer: 8, items });

  expect([await partition.status(ONE), await partition.status(TWO)]).toEqual([
    "invoked",
    "completed",
  ]);
});

test("rules survive a crash", async () => {
  const before = await withRules(eventRule({ service: "Service" }));
  await before.flush();
  const partition = await before.crash();
  await partition.apply(invoke(ONE, { target: target() }));

  await partition.attempt(ONE, output(), END);

  expect(sent(partition)).toHaveLength(1);
});
