/** Finds the permits that a journal prefix has acquired and not released. */
import {
  decodeNotification,
  type JournalEntry,
  LIMITS_SERVICE,
  NOTIFICATION_TYPES,
  PRIORITIES,
} from "#core/model/index";
import type { Permit } from "#core/state-machine/flow-control/tickets";
import { hasWaitsFeature } from "#core/state-machine/flow-control/wait-rule";
import type { PartitionState } from "#core/state-machine/index";
import { selectJournalPrefix } from "#core/state-machine/journal-prefix";
import { readPermitRequest } from "#runtime/invoker/index";
import type { PartitionRequest } from "../client.ts";
import { decodeCallEntry } from "./decode-call.ts";

type Restart = Extract<PartitionRequest, { readonly kind: "restart-invocation" }>;

/**
 * Returns the permits that are acquired and not released in the journal prefix that a restart
 * keeps.
 *
 * @param state must have decrypted journals, which replicas do not see when they apply the restart
 */
export function findOpenPermits(
  state: PartitionState,
  { invocationId, from, given }: Restart,
): readonly Permit[] {
  const status = state.invocations.get(invocationId);
  if (status?.kind !== "completed" || status.journalLength === 0) return [];
  const entries = selectJournalPrefix(state.journals, invocationId, from);
  const results = callResultsOf(entries);
  const open = new Map<string, Permit>();
  for (const [index, entry] of entries.slice(0, from + 1).entries()) {
    const { request, completionId } = readPermitCall(entry) ?? {};
    if (request?.kind === "release") open.delete(request.permit);
    const result = completionId === undefined ? undefined : results.get(completionId);
    // Skip an acquire call whose result the operator replaces in this restart.
    if (request?.kind !== "acquire" || result === undefined || index === given?.index) continue;
    const name = nameIn(result);
    if (name === undefined) continue;
    const priority = request.priority ?? status.metadata.flow?.priority ?? PRIORITIES.usual;
    const { limit: path, cost } = request;
    const freesOnBackOff = hasWaitsFeature(state) ? request.freesOnBackOff : undefined;
    open.set(name, { name, path, cost, priority, completionId: undefined, freesOnBackOff });
  }
  return [...open.values()];
}

function readPermitCall(entry: JournalEntry) {
  const command = decodeCallEntry(entry);
  if (command?.request.service !== LIMITS_SERVICE) return undefined;
  if (command.kind === "call") {
    const { request, completionId } = command;
    return { request: readPermitRequest(request, "call").request, completionId };
  }
  const mode = command.invokeTimeMs > entry.appendedAtMs ? "delayed" : "send";
  return { request: readPermitRequest(command.request, mode).request, completionId: undefined };
}

/** Returns the results of successful calls by completion id. */
function callResultsOf(entries: readonly JournalEntry[]): ReadonlyMap<number, Uint8Array> {
  const results = new Map<number, Uint8Array>();
  for (const { type, body } of entries) {
    if (type !== NOTIFICATION_TYPES.call) continue;
    const { id, result } = decodeNotification(body);
    if (id.kind === "completion" && result.kind === "success") {
      results.set(id.completionId, result.value);
    }
  }
  return results;
}

/**
 * Extracts a permit's name from the result of an acquire call. Returns undefined for any other
 * value, so that a result entered by an operator is never copied out unencrypted.
 */
function nameIn(result: Uint8Array): string | undefined {
  return /^"(inv_\w{1,64}\.\d{1,10})"$/.exec(
    new TextDecoder().decode(result.subarray(0, 100)),
  )?.[1];
}
