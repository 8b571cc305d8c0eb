/** Passes the kill of an invocation on to the calls and sends in a part of its journal. */
import { assert } from "#base/assert";
import {
  CANCEL_SIGNAL,
  COMMAND_TYPES,
  decodeNotification,
  type InvocationId,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { confiningTenantOf } from "#core/model/security/tenant-of-call";
import type { StartedStatus } from "../completion.ts";
import { claimsOf } from "../flow-control/claims.ts";
import { sparesSends } from "../flow-control/wait-rule.ts";
import { entriesOfTypes, type JournalFilter } from "../journal-selection.ts";
import { sendThroughOutbox } from "../messages.ts";
import type { Turn } from "../turn.ts";

const CANCEL = { kind: "signal", signal: CANCEL_SIGNAL, result: { kind: "void" } } as const;
const CALLEE_IDS = entriesOfTypes(NOTIFICATION_TYPES.callInvocationId);
const CALLS_AND_IDS: JournalFilter = {
  name: "calls-and-ids",
  keep: (entry) =>
    entry.type === COMMAND_TYPES.call
      ? { ...entry, body: new Uint8Array(0) }
      : CALLEE_IDS.keep(entry),
};

/**
 * Kills the callees. If a singleton has replaced the invocation, or a budget has refused it, the
 * kill stands in for a cancellation. It then cancels the calls, and spares the sends, which may
 * undo the invocation's work.
 */
export function endCallees(
  turn: Turn,
  { id, status }: { readonly id: InvocationId; readonly status: StartedStatus },
  { from, end }: { readonly from: number; readonly end: number },
): void {
  const { state } = turn;
  const { flow, seat, hasClaims } = status.metadata;
  const tenant = confiningTenantOf(flow);
  const isRefused = hasClaims === true && claimsOf(state, id).refusal !== undefined;
  if (!(sparesSends(state) && (isRefused || seat?.replacedAtMs !== undefined))) {
    const caller = tenant !== undefined && { tenant, callerId: id };
    for (const entry of state.journals.select(id, { from, end, filter: CALLEE_IDS })) {
      sendThroughOutbox(turn, { kind: "kill", targetId: calleeOf(entry), ...caller });
    }
    return;
  }
  // The id of a callee follows its command, so that of the last call lies behind `end`.
  const part = { from, end: Math.min(end + 1, status.journal.length), filter: CALLS_AND_IDS };
  const entries = state.journals.select(id, part);
  for (const [index, entry] of entries.entries()) {
    if (entry.type === COMMAND_TYPES.call || entries[index - 1]?.type !== COMMAND_TYPES.call)
      continue;
    sendThroughOutbox(turn, { ...CANCEL, targetId: calleeOf(entry), tenant });
  }
}

function calleeOf({ body }: JournalEntry): InvocationId {
  const { result } = decodeNotification(body);
  assert(result.kind === "invocation-id", "this completion names the callee");
  return result.invocationId as InvocationId;
}
