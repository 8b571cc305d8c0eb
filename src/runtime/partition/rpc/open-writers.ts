/** Finds the stream writers that a journal prefix has opened and not ended. */
import {
  decodeNotification,
  formatStreamAddress,
  type InvocationId,
  type JournalEntry,
  NOTIFICATION_TYPES,
  STREAMS_SERVICE,
  type StreamRequest,
} from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import { selectJournalPrefix } from "#core/state-machine/journal-prefix";
import { callingHandlerOf } from "#runtime/calls/tenant-calls";
import type { BuiltInCallParser } from "#runtime/invoker/index";
import type { SchemaView } from "#runtime/schema/index";
import type { PartitionRequest } from "../client.ts";
import { decodeCallEntry } from "./decode-call.ts";

type Restart = Extract<PartitionRequest, { readonly kind: "restart-invocation" }>;

/**
 * Returns the requests that reopen the stream writers left open in the journal prefix that a
 * restart keeps. The writers keep their ids.
 *
 * @param state must have decrypted journals, which replicas do not see when they apply the restart
 */
export function findOpenStreamWriters(
  state: PartitionState,
  { invocationId, from }: Restart,
  { builtIn, schema }: { readonly builtIn: BuiltInCallParser; readonly schema: SchemaView },
): readonly StreamRequest[] {
  const status = state.invocations.get(invocationId);
  if (status?.kind !== "completed" || status.journalLength === 0) return [];
  const entries = selectJournalPrefix(state.journals, invocationId, from);
  const { calleeIds, failed } = readCompletions(entries);
  const caller = callingHandlerOf(status.metadata, status.pin, schema);
  const open = new Map<string, StreamRequest>();
  for (const entry of entries.slice(0, from + 1)) {
    const command = decodeCallEntry(entry);
    if (command === undefined) continue;
    const calleeId = calleeIds.get(command.invocationIdCompletionId);
    const { request } = command;
    if (request.service !== STREAMS_SERVICE || calleeId === undefined) continue;
    if (!["open", "commit", "abandon", "close", "delete"].includes(request.handler)) continue;
    const read = builtIn(request, { isSend: command.kind !== "call", calleeId, caller });
    if (!("action" in read)) continue;
    const name = formatStreamAddress(read.address);
    if (read.action.kind !== "open") open.delete(name);
    else if (command.kind === "call" && !failed.has(command.completionId)) {
      open.set(name, { ...read, answer: undefined });
    }
  }
  return [...open.values()];
}

function readCompletions(entries: readonly JournalEntry[]) {
  const calleeIds = new Map<number, InvocationId>();
  const failed = new Set<number>();
  for (const { type, body } of entries) {
    if (type !== NOTIFICATION_TYPES.call && type !== NOTIFICATION_TYPES.callInvocationId) continue;
    const { id, result } = decodeNotification(body);
    if (id.kind !== "completion") continue;
    if (result.kind === "failure") failed.add(id.completionId);
    if (result.kind === "invocation-id") {
      calleeIds.set(id.completionId, result.invocationId as InvocationId);
    }
  }
  return { calleeIds, failed };
}
