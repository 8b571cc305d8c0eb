import { type ConfState, EMPTY_BYTES, EMPTY_CONF_STATE, type Entry, isConfChange } from "#raft";
import type { GroupLog } from "../log-store/group-log.ts";
import type { LogStore } from "../log-store/log-store.ts";
import { firstTermAfterRecovery } from "./histories.ts";

/** The most bytes of entries per read, while searching the log for a membership change. */
const PAGE_BYTES = 4 * 1024 * 1024;

/**
 * Makes a stopped replica the only member of its group. Returns the sequence number of the batch
 * that makes this durable.
 *
 * Membership changes above the applied index, committed or not, would bring back lost members, and
 * the replica would wait for their votes. So they become empty entries. The group begins a new
 * history, whose terms are higher than all terms of the other replicas.
 */
export function forceSingleMemberGroup(
  store: LogStore,
  log: GroupLog,
  { replicaId, appliedIndex }: { readonly replicaId: number; readonly appliedIndex: number },
): number {
  // Start no lower than the compacted index: the log may begin at a snapshot that the state machine
  // has not restored yet.
  const index = Math.max(appliedIndex, log.compacted.index);
  const first = firstChange(log, index + 1);
  if (first !== undefined) {
    const entries = read(log, first, Number.POSITIVE_INFINITY).map((entry) =>
      isConfChange(entry.type) ? { ...entry, type: "normal" as const, data: EMPTY_BYTES } : entry,
    );
    store.append(log, entries, undefined);
  }
  const { term, commit } = log.hardState;
  store.append(log, [], { term: firstTermAfterRecovery(term), vote: 0, commit });
  return store.saveConfiguration(log, index, { ...EMPTY_CONF_STATE, voters: [replicaId] });
}

/** True if no other member has a vote. */
export function isLoneVoter(
  { voters, votersOutgoing }: Pick<ConfState, "voters" | "votersOutgoing">,
  replicaId: number,
): boolean {
  return votersOutgoing.length === 0 && voters.length === 1 && voters[0] === replicaId;
}

function firstChange(log: GroupLog, from: number): number | undefined {
  for (let next = from; next <= log.lastIndex();) {
    const entries = read(log, next, PAGE_BYTES);
    const change = entries.find(({ type }) => isConfChange(type));
    if (change !== undefined) return change.index;
    next += entries.length;
  }
  return undefined;
}

function read(log: GroupLog, from: number, bytesMax: number): readonly Entry[] {
  const entries = log.entries(from, log.lastIndex() + 1, bytesMax);
  if (typeof entries === "string") throw new Error(`Entry ${from} of a log is ${entries}`);
  return entries;
}
