/** Passes the kill of an invocation on to the callees in a part of its journal. */
import { assert } from "#base/assert";
import {
  COMMAND_TYPES,
  decodeNotification,
  type InvocationId,
  type JournalEntry,
  NOTIFICATION_TYPES,
} from "#core/model/index";
import { confiningTenantOf } from "#core/model/security/tenant-of-call";
import type { StartedStatus } from "../completion.ts";
import { entriesOfTypes, type JournalFilter } from "../journal-selection.ts";
import { sendThroughOutbox } from "../messages.ts";
import type { Turn } from "../turn.ts";

interface JournalPart {
  readonly from: number;
  readonly end: number;
}

const CALLEE_IDS = entriesOfTypes(NOTIFICATION_TYPES.callInvocationId);
const isCall = (entry: JournalEntry | undefined): boolean => entry?.type === COMMAND_TYPES.call;
const CALLS_AND_IDS: JournalFilter = {
  name: "calls-and-ids",
  keep: (entry) => (isCall(entry) ? { ...entry, body: new Uint8Array(0) } : CALLEE_IDS.keep(entry)),
};

export function killCallees(
  turn: Turn,
  { id, status }: { readonly id: InvocationId; readonly status: StartedStatus },
  { sparesSends, ...part }: JournalPart & { readonly sparesSends: boolean | undefined },
): void {
  const tenant = confiningTenantOf(status.metadata.flow);
  const caller = tenant !== undefined && { tenant, callerId: id };
  const ids = sparesSends
    ? idsOfCalls(turn, id, part)
    : turn.state.journals.select(id, { ...part, filter: CALLEE_IDS });
  for (const { body } of ids) {
    const { result } = decodeNotification(body);
    assert(result.kind === "invocation-id", "this completion names the callee");
    const targetId = result.invocationId as InvocationId;
    sendThroughOutbox(turn, { kind: "kill", targetId, ...caller, sparesSends });
  }
}

/** The id of a callee follows its command, so that of the last call may lie behind `end`. */
function idsOfCalls({ state }: Turn, id: InvocationId, { from, end }: JournalPart): JournalEntry[] {
  const entries = state.journals.select(id, { from, end: end + 1, filter: CALLS_AND_IDS });
  return entries.filter((entry, index) => !isCall(entry) && isCall(entries[index - 1]));
}
