/** The chapter of the story in which rules send events. */
import type { TestPartition } from "#fixtures/partition";
import {
  END,
  eventRule,
  invoke,
  local,
  objectTarget,
  output,
  PIN,
} from "#fixtures/partition-commands";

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
