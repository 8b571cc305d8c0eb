/**
 * Keeps restricted tokens from answering an awakeable or promise that has a signed link. Its id can
 * be guessed, so only the link shows that an answer comes from whom the handler has asked.
 *
 * The parameters of link calls may be encrypted, so the leader searches the journal before the
 * answer is proposed, and the answer says how far it has read (`checkedLength`). The state machine
 * covers the rest: a link call beyond that length, and a link call after the answer.
 */
import {
  COMMAND_TYPES,
  failureOf,
  type InvocationId,
  type InvocationMetadata,
  type InvocationResult,
  type JournalEntry,
  LINKS_SERVICE,
  type LinkedWait,
  serviceInstanceKeyOf,
} from "#core/model/index";
import { COMMAND_READERS } from "#core/service-protocol/index";
import type { JournalFilter } from "./journal-selection.ts";
import { signalKey } from "./notification-head.ts";
import { takesNotifications } from "./notifications.ts";
import type { PartitionState } from "./partition-state.ts";

const LINK_CALLS: JournalFilter = {
  name: "link calls",
  keep(entry) {
    if (entry.type !== COMMAND_TYPES.call) return undefined;
    const { service, handler } = COMMAND_READERS.call(entry.body).request;
    return service === LINKS_SERVICE && handler !== "result" ? entry : undefined;
  },
};

const ANSWERED_EARLY: InvocationResult = {
  kind: "failure",
  failure: failureOf(
    409,
    `${LINKS_SERVICE}: a token with limits has answered before this link was made, so the answer ` +
      "may be forged. Make links before you give out the id",
  ),
};

/** Returns the calls with which a running invocation has made links that take an answer. */
export function linkCallsOf(
  state: PartitionState,
  id: InvocationId,
  from = 0,
): readonly JournalEntry[] {
  const status = state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return [];
  return state.journals.select(id, { from, filter: LINK_CALLS });
}

export function hasLinkCall(entries: readonly JournalEntry[]): boolean {
  return entries.some((entry) => LINK_CALLS.keep(entry) !== undefined);
}

/** Records that a restricted token answers an awakeable. */
export function noteRestrictedSignal(
  state: PartitionState,
  id: InvocationId,
  signal: number,
): void {
  const status = state.invocations.get(id);
  if (status === undefined || !takesNotifications(status)) return;
  if (signal <= (status.metadata.restrictedSignalMax ?? 0)) return;
  const metadata = { ...status.metadata, restrictedSignalMax: signal };
  state.invocations.put(id, { ...status, metadata });
}

/** Returns the failure of a link call, if a restricted token has answered what the link is for. */
export function refusalOfLink(
  state: PartitionState,
  { id, metadata }: { readonly id: InvocationId; readonly metadata: InvocationMetadata },
  { invocationId, signal, promise }: LinkedWait,
): InvocationResult | undefined {
  if (invocationId !== id) return undefined;
  if (promise !== undefined) {
    const found = state.objects.promise(serviceInstanceKeyOf(metadata.target), promise);
    return found?.isRestricted ? ANSWERED_EARLY : undefined;
  }
  if (signal === undefined || signal > (metadata.restrictedSignalMax ?? 0)) return undefined;
  return state.journals.index(id).notifications.has(signalKey(signal)) ? ANSWERED_EARLY : undefined;
}
