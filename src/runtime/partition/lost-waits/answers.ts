/** Whether a partition will bring the results that invocations wait for. */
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
import { nameOf, nameOfSink, type Wait } from "./wait.ts";

/** Those of some waits whose callees, in this partition, do not know that they are waited for. */
export async function readUnknown(
  tables: PartitionTables,
  waits: readonly Wait[],
): Promise<readonly Wait[]> {
  const calleeIds = [...new Set(waits.map(({ calleeId }) => calleeId))];
  const rows = await tables.someInvocations(calleeIds.map(invocationIdToBytes));
  const sinksOf = new Map<InvocationId, readonly ResponseSink[]>();
  for (const { id, status: stored } of rows) {
    const status = decode(statusCodec, stored);
    if (status.kind !== "completed") sinksOf.set(invocationIdFromBytes(id), status.sinks);
  }
  return waits.filter((wait) => {
    const name = nameOf(wait);
    return sinksOf.get(wait.calleeId)?.some((sink) => nameOfSink(sink) === name) !== true;
  });
}

/**
 * Those of some waits of which nothing is on its way in this partition: no call to the callee, and
 * no answer to the caller.
 */
export async function readUnmoved(
  tables: PartitionTables,
  waits: readonly Wait[],
): Promise<readonly Wait[]> {
  const rest = new Map(waits.map((wait) => [nameOf(wait), wait]));
  // In the order in which answers take these places.
  for await (const sinks of tables.sinkPages()) {
    for (const sink of sinks) rest.delete(nameOfSink(sink) ?? "");
  }
  for await (const { message } of tables.outbox()) rest.delete(nameInMessage(message) ?? "");
  return [...rest.values()];
}

function nameInMessage(message: OutboxMessage): string | undefined {
  if (message.kind === "invoke") return message.sink && nameOfSink(message.sink);
  if (message.kind === "attach") return nameOfSink(message.sink);
  if (message.kind !== "complete") return undefined;
  const { targetId: callerId, completionId } = message;
  return nameOf({ callerId, completionId });
}
