/** The chapters of the story in which rules and handlers send events. */

import { eventTargetOf, type InvocationId, type ResolvedCall } from "#core/model/index";
import { ENABLE_LINEAGES_RULE } from "#core/state-machine/index";
import type { TestPartition } from "#fixtures/partition";
import {
  callOf,
  command,
  END,
  eventRule,
  invoke,
  local,
  objectTarget,
  output,
  PIN,
  remote,
  target,
} from "#fixtures/partition-commands";
import { ingest } from "#fixtures/partition-producers";

/** One that delivers nothing in other chapters. */
const SENDING_PARTITION = 12;

export async function events(partition: TestPartition): Promise<void> {
  const failures = { name: "failures", service: "Object", handler: "handle", onCompleted: false };
  const rules = [eventRule(), eventRule({ ...failures, includesResult: false })];
  await partition.apply({ kind: "update-rules", rules });
  const [done, killed, cancelled] = [
    local("told-done"),
    local("told-killed"),
    local("told-cancel"),
  ];
  const keyed = { target: objectTarget("told") };
  for (const id of [done, killed, cancelled]) await partition.apply(invoke(id, keyed));
  await partition.attempt(done, PIN, output(), END);
  await partition.apply({
    kind: "cancel-invocation",
    invocationId: cancelled,
    requestId: undefined,
  });
  await partition.apply({ kind: "kill-invocation", invocationId: killed, requestId: undefined });
  await partition.apply({ kind: "update-rules", rules: [] });
}

/** The ids of events follow from a key, from a record of a topic, or from neither. */
export async function lineages(partition: TestPartition): Promise<void> {
  await partition.apply({ kind: "update-rules", rules: [eventRule(), ENABLE_LINEAGES_RULE] });
  const [keyed, plain] = [local("lineage-keyed"), local("lineage-plain")];
  const scoped = target({ scope: "shop" });
  await partition.apply(invoke(keyed, { idempotencyKey: "lineage", target: scoped }));
  await partition.apply(invoke(plain));
  const batch = ingest([1], { epoch: 2, stream: "1" });
  await partition.apply(batch);
  const destination = eventTargetOf("hooks", "k");
  const send = (call: ResolvedCall, invocationIdCompletionId: number) =>
    command({ kind: "one-way-call", call, invocationIdCompletionId, invokeTimeMs: 0 });
  const senders: InvocationId[] = [keyed, plain, ...batch.calls.map(({ request }) => request.id)];
  for (const [at, id] of senders.entries()) {
    const calls = [callOf(remote(`event-${at}`), destination), callOf(remote(`heir-${at}`))];
    await partition.attempt(id, PIN, ...calls.map((call, i) => send(call, i + 1)), output(), END);
  }
  const invokedBy = { kind: "service", invocationId: keyed, target: scoped } as const;
  const { request } = invoke(local("lineage-event"), { target: destination, invokedBy });
  const items = [{ sequence: 1, message: { kind: "invoke", request, sink: undefined } }] as const;
  await partition.apply({ kind: "deliver", producer: SENDING_PARTITION, items });
  await partition.apply({ kind: "update-rules", rules: [] });
}

export async function pauseEvents(partition: TestPartition): Promise<void> {
  await partition.apply({ kind: "update-rules", rules: [eventRule({ onPaused: true })] });
  const id = local("told-paused");
  await partition.apply(invoke(id));
  await partition.apply({ kind: "pause-invocation", invocationId: id, requestId: undefined });
  await partition.apply({ kind: "update-rules", rules: [] });
}
