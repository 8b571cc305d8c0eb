/** Checks whether a partition will deliver the results that invocations wait for. */
import { decode } from "#base/wire-codec";
import {
  type InvocationId,
  invocationIdFromBytes,
  invocationIdToBytes,
  type ResponseSink,
} from "#core/model/index";
import { statusCodec } from "#core/records/row-codec";
import type { OutboxMessage } from "#core/state-machine/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import { type CallWait, resultReceiverKeyOf, resultReceiverKeyOfSink } from "./wait.ts";

/**
 * Returns the waits whose callee in this partition does not list the caller as waiting for its
 * result, and so will never respond.
 */
export async function filterUnknownToCallee(
  tables: PartitionTables,
  waits: readonly CallWait[],
): Promise<readonly CallWait[]> {
  const calleeIds = [...new Set(waits.map(({ calleeId }) => calleeId))];
  const rows = await tables.someInvocations(calleeIds.map(invocationIdToBytes));
  const sinksOf = new Map<InvocationId, readonly ResponseSink[]>();
  for (const { id, status: stored } of rows) {
    const status = decode(statusCodec, stored);
    if (status.kind !== "completed") sinksOf.set(invocationIdFromBytes(id), status.sinks);
  }
  return waits.filter((wait) => {
    const name = resultReceiverKeyOf(wait);
    return (
      sinksOf.get(wait.calleeId)?.some((sink) => resultReceiverKeyOfSink(sink) === name) !== true
    );
  });
}

/**
 * Returns the waits for which this partition has nothing in transit: no call to the callee, and no
 * response to the caller.
 */
export async function filterNotInTransit(
  tables: PartitionTables,
  waits: readonly CallWait[],
): Promise<readonly CallWait[]> {
  const rest = new Map(waits.map((wait) => [resultReceiverKeyOf(wait), wait]));
  // Read the stored pages of waiting callers before the outbox. A response moves from those pages
  // to the outbox, so this order cannot miss it.
  for await (const sinks of tables.sinkPages()) {
    for (const sink of sinks) rest.delete(resultReceiverKeyOfSink(sink) ?? "");
  }
  for await (const { message } of tables.outbox()) rest.delete(nameInMessage(message) ?? "");
  return [...rest.values()];
}

function nameInMessage(message: OutboxMessage): string | undefined {
  if (message.kind === "invoke") return message.sink && resultReceiverKeyOfSink(message.sink);
  if (message.kind === "attach") return resultReceiverKeyOfSink(message.sink);
  if (message.kind !== "complete") return undefined;
  const { targetId: callerId, completionId } = message;
  return resultReceiverKeyOf({ callerId, completionId });
}
