/** The chapter of the story in which operators enter inputs and results. */

import { failureOf } from "#core/model/index";
import type { TestPartition } from "#fixtures/partition";
import {
  bytes,
  command,
  END,
  invoke,
  KEPT,
  local,
  OTHER_DEPLOYMENT,
  objectTarget,
  output,
  PIN,
  requestId,
  run,
  workflowTarget,
} from "#fixtures/partition-commands";

const SUCCESS = { kind: "success", value: bytes("by hand") } as const;
const FAILURE = { kind: "failure", failure: failureOf(500, "by hand") } as const;
const KEEP = { kind: "keep" } as const;
const MOVE = {
  kind: "move",
  deploymentId: OTHER_DEPLOYMENT,
  minProtocolVersion: 5,
  maxProtocolVersion: 7,
  lenient: false,
} as const;

export async function repairs(partition: TestPartition): Promise<void> {
  const id = local("repaired");
  const of = { invocationId: id, requestId: requestId(41) } as const;
  const resume = { kind: "resume-invocation", ...of, pinChange: KEEP } as const;
  await partition.apply(invoke(id));
  await partition.attempt(id, PIN, run(1));
  await partition.apply({ ...resume, given: { index: 1, result: SUCCESS } });
  await partition.apply({ ...resume, given: { index: 1, result: FAILURE } });
  await partition.attempt(id, run(2));
  await partition.apply({ kind: "pause-invocation", ...of });
  await partition.apply({ ...resume, pinChange: MOVE, given: { index: 3, result: FAILURE } });
  await partition.attempt(id, output(), END);
  const restart = { kind: "restart-invocation", ...of, pinChange: KEEP, retention: KEPT } as const;
  const edits = {
    "other-input": { from: 0, input: bytes("<new/>"), inputType: "text/xml" },
    "other-result": { from: 3, given: { index: 3, result: SUCCESS } },
    "no-such-step": { from: 1, given: { index: 2, result: SUCCESS } },
  };
  for (const [name, edit] of Object.entries(edits)) {
    await partition.apply({ ...restart, newInvocationId: local(name), ...edit });
  }
  await partition.attempt(local("other-result"), output(), END);
  await rerunWorkflow(partition);
}

/** A killed workflow runs again under its id, without its state and its own promise. */
async function rerunWorkflow(partition: TestPartition): Promise<void> {
  const id = local("rerun-workflow");
  const of = { invocationId: id, requestId: requestId(43) } as const;
  await partition.apply(invoke(id, { target: { ...workflowTarget(), key: "rerun" } }));
  await partition.attempt(
    id,
    PIN,
    command({ kind: "set-state", key: "status", value: bytes("1") }),
    // The fixture writes no name into this command's body.
    command({ kind: "complete-promise", key: "", result: SUCCESS, completionId: 1 }),
  );
  await partition.apply({ kind: "kill-invocation", ...of });
  const how = { newInvocationId: id, from: 0, pinChange: KEEP, retention: KEPT };
  await partition.apply({ kind: "restart-invocation", ...of, ...how });
  await partition.attempt(id, output(), END);

  const marked = { invocationId: local("superseded"), requestId: requestId(44) };
  await partition.apply(invoke(marked.invocationId));
  const failure = failureOf(410, "The key was destroyed");
  await partition.apply({ kind: "kill-invocation", ...marked, failure });
  for (const newInvocationId of [local("superseding"), local("refused-restart")]) {
    const once = { ...how, newInvocationId, once: true };
    await partition.apply({ kind: "restart-invocation", ...marked, ...once });
  }
  await partition.attempt(local("superseding"), output(), END);
}

/** Reruns of an object keep a write of its state: one starts at once, and one waits for the key. */
export async function checkedReruns(partition: TestPartition): Promise<void> {
  const id = local("to-check");
  await partition.apply(invoke(id, { target: objectTarget("checked") }));
  const write = command({ kind: "set-state", key: "balance", value: bytes("10") });
  await partition.attempt(id, PIN, write, output(), END);
  const of = { invocationId: id, requestId: requestId(42) } as const;
  const rerun = { ...of, pinChange: KEEP, retention: KEPT, from: 1, checksState: true } as const;
  const reruns = [local("checked-first"), local("checked-waiting")];
  for (const newInvocationId of reruns) {
    await partition.apply({ kind: "restart-invocation", ...rerun, newInvocationId });
  }
  for (const each of reruns) await partition.attempt(each, output(), END);
}
