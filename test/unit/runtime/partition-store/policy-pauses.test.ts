import { expect, test } from "vitest";
import type { InvocationId } from "#core/model/index";
import { TestPartition } from "#fixtures/partition";
import { invoke, local } from "#fixtures/partition-commands";
import { attemptFailureOf } from "#runtime/invoker/attempt/failure-cause";
import { PolicyPauseCounter, PolicyPauses } from "#runtime/partition-store/reads/policy-pauses";

const [ONE, TWO] = [local("one"), local("two")];
const cause = attemptFailureOf(undefined, "no stock");
const countOf = ({ store }: TestPartition) => store.invocations.journals.policyPauses.value;

function act(partition: TestPartition, invocationId: InvocationId, step: string) {
  const ids = { invocationId, requestId: undefined };
  if (step === "policy") return partition.attempt(invocationId, { kind: "pause", cause });
  if (step === "failure") return partition.attempt(invocationId, { kind: "fail-attempt", cause });
  if (step === "operator") return partition.apply({ kind: "pause-invocation", ...ids });
  if (step === "kill") return partition.apply({ kind: "kill-invocation", ...ids });
  return partition.apply({ kind: "resume-invocation", ...ids, pinChange: { kind: "keep" } });
}

test.each([
  ["policy", 2],
  ["operator", 1],
  ["failure", 1],
  ["policy operator", 2],
  ["policy resume", 1],
  ["policy kill", 1],
  ["operator resume", 1],
  ["policy resume operator", 1],
  ["operator resume policy", 2],
  ["policy resume policy", 2],
])("beside one paused call, '%s' counts %i, also after a restart", async (steps, count) => {
  const partition = await TestPartition.open();
  for (const id of [ONE, TWO]) await partition.apply(invoke(id));
  await act(partition, ONE, "policy");

  for (const step of steps.split(" ")) await act(partition, TWO, step);
  await partition.flush();

  expect([countOf(partition), countOf(await partition.crash())]).toEqual([count, count]);
});

test("the first count gets the changes that were committed while it ran", () => {
  const [counter, found] = [new PolicyPauseCounter(), new PolicyPauses()];
  for (const id of [ONE, TWO]) found.add(id);
  counter.notePauseEnded(ONE);
  counter.commitRecord();
  counter.notePauseEnded(TWO);
  counter.rollBackRecord();
  counter.commitRecord();
  const before = counter.value;

  counter.begin(found);

  expect([before, counter.value]).toEqual([undefined, 1]);
});

test.each([
  [1_000, 1_000],
  [1_001, 1_000],
  [5_000, 4_999],
])("%i pauses count %i once an operator's has ended, and none after their own", (length, left) => {
  const pauses = new PolicyPauses();
  const ids = Array.from({ length }, (_, at) => `inv_${at}` as InvocationId);
  for (const id of ids) pauses.add(id);
  const sizes = [pauses.size];

  pauses.delete(ONE);
  sizes.push(pauses.size);
  for (const id of ids) pauses.delete(id);

  expect([...sizes, pauses.size]).toEqual([length, left, 0]);
});
