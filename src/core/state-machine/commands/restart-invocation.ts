import { assertNever } from "#base/assert";
import {
  type CompletedStatus,
  type InvocationId,
  type InvocationMetadata,
  type InvocationStatus,
  invocationIdToBytes,
  isEventService,
  isExclusive,
  type JournalEntry,
  randomSeedOf,
  type Uint64Halves,
} from "#core/model/index";
import type { CommandOf } from "../command.ts";
import { withClaims } from "../flow-control/claims.ts";
import { journalWithInput, journalWithStepResult } from "../given-results.ts";
import { admitOrJoinGroup, groupMetadataForRestart } from "../groups/member.ts";
import { journalPositionAfter } from "../journal-draft.ts";
import { completionIdOf, missingCompletionIds, selectJournalPrefix } from "../journal-prefix.ts";
import { hasLinkCall } from "../linked.ts";
import { reply } from "../messages.ts";
import type { PartitionReply } from "../partition-reply.ts";
import { removeForRerun } from "../replace-failed.ts";
import { reopenWriters } from "../streams/callers.ts";
import type { Turn } from "../turn.ts";
import { pinAfterChange } from "./resume-invocation.ts";

/** The first protocol version that allows a restart from a journal prefix. */
const PREFIX_PROTOCOL_VERSION_MIN = 6;
/** The most restarts of restarts that one record reads to find the latest. */
const CHAIN_LENGTH_MAX = 256;

/** Starts a completed invocation again, from its input or a journal prefix. */
export function applyRestartInvocation(turn: Turn, command: CommandOf<"restart-invocation">): void {
  reply(turn, command.requestId, restart(turn, command));
}

function restart(turn: Turn, command: CommandOf<"restart-invocation">): PartitionReply {
  const status = turn.state.invocations.get(command.invocationId);
  if (status === undefined) return { kind: "not-found" };
  switch (status.kind) {
    case "scheduled":
    case "inboxed":
      return { kind: "refused", reason: { kind: "not-started" } };
    case "invoked":
    case "suspended":
    case "paused":
      return { kind: "refused", reason: { kind: "still-running" } };
    case "completed":
      return restartCompleted(turn, command, status);
    default:
      return assertNever(status);
  }
}

function restartCompleted(
  turn: Turn,
  command: CommandOf<"restart-invocation">,
  status: CompletedStatus,
): PartitionReply {
  const { invocationId, newInvocationId, from, pinChange, given } = command;
  const { metadata, pin } = status;
  const keepsKey = newInvocationId === invocationId;
  if (command.once === true && metadata.supersededBy !== undefined) {
    return { kind: "refused", reason: { kind: "already-restarted" } };
  }
  // A rerun under the same key replaces the result, so it must never follow a success.
  if (keepsKey ? status.result.kind !== "failure" : metadata.target.serviceType === "workflow") {
    return { kind: "refused", reason: { kind: "unsupported-restart" } };
  }
  if (status.journalLength === 0) {
    return { kind: "refused", reason: { kind: "input-not-available" } };
  }
  if (from > 0 && (pin === undefined || pin.protocolVersion < PREFIX_PROTOCOL_VERSION_MIN)) {
    return { kind: "refused", reason: { kind: "unsupported-restart" } };
  }
  const lastIndex = Math.max(from, given?.index ?? 0);
  const stored = selectJournalPrefix(turn.state.journals, invocationId, lastIndex);
  const recorded = journalWithInput(stored, command);
  const entries = given === undefined ? recorded : journalWithStepResult(recorded, given);
  if (entries === undefined) return { kind: "refused", reason: { kind: "index-out-of-range" } };
  const prefix = cutJournal(entries, from);
  if (prefix === undefined) return { kind: "refused", reason: { kind: "incomplete-prefix" } };
  // The old run's links are dead, and nothing has guarded their promises since it ended.
  if (keepsKey && hasLinkCall(prefix)) {
    return { kind: "refused", reason: { kind: "unsupported-restart" } };
  }
  // A restart without steps takes the order that its handler declares then.
  const kept = from === 0 && pin?.libraryOrder ? { ...pin, libraryOrder: undefined } : pin;
  const newPin = pinAfterChange(kept, pinChange);
  if ("refusal" in newPin) return newPin.refusal;

  const id = newInvocationId;
  if (command.once !== undefined) markSuperseded(turn, command, status);
  if (keepsKey) removeForRerun(turn, id, status, from);
  turn.state.journals.create(id);
  for (const [index, { type, body }] of prefix.entries()) {
    turn.state.journals.append(id, index, { type, body, appendedAtMs: turn.nowMs });
  }
  const journal = journalPositionAfter(turn, prefix);
  // Do not compare the object's state here, where its values may be encrypted. Only mark the
  // invocation, so that the leader compares the state later.
  const isChecked = command.checksState === true && isExclusive(metadata.target);
  const checkedCommands = isChecked ? journal.commandCount : undefined;
  const restarted = { ...restartedMetadata(turn, command, metadata), checkedCommands };
  const { permits, writers = [] } = command;
  const fresh = { id, metadata: reopenWriters(turn, { id, metadata: restarted }, writers) };
  admitOrJoinGroup(turn, {
    id,
    metadata: permits ? withClaims(turn, fresh, { permits, owesStart: true }) : fresh.metadata,
    sinks: [],
    resumed: { journal, pin: newPin.pin, inboxedAtMs: undefined, runningAtMs: 0 },
    inboxedAtMs: undefined,
  });
  return { kind: "restarted", newInvocationId };
}

/**
 * Marks the restarted invocation, and the latest of its earlier restarts, which may still run. So
 * among all invocations for the same work, only the newest has no mark.
 */
function markSuperseded(
  { state: { invocations } }: Turn,
  { invocationId, newInvocationId: supersededBy }: CommandOf<"restart-invocation">,
  status: CompletedStatus,
): void {
  const mark = (id: InvocationId, old: InvocationStatus) =>
    invocations.put(id, { ...old, metadata: { ...old.metadata, supersededBy } });
  let laterId = status.metadata.supersededBy;
  for (let count = 0; laterId !== undefined && count < CHAIN_LENGTH_MAX; count++) {
    const later = invocations.get(laterId);
    // The restart may be purged, and a new call with its key may have its id by now.
    if (later?.metadata.restartedFrom === undefined) break;
    if (later.metadata.supersededBy === undefined) mark(laterId, later);
    laterId = later.metadata.supersededBy;
  }
  if (supersededBy !== invocationId) mark(invocationId, status);
}

function restartedMetadata(
  turn: Turn,
  command: CommandOf<"restart-invocation">,
  old: InvocationMetadata,
): InvocationMetadata {
  const { invocationId, newInvocationId, from, flow } = command;
  const keepsKey = newInvocationId === invocationId;
  return {
    ...groupMetadataForRestart(flow === undefined ? old : { ...old, flow, seat: undefined }),
    idempotencyKey: keepsKey ? old.idempotencyKey : undefined,
    retention: command.retention,
    invokedBy: { kind: "restart-as-new", invocationId },
    // An event keeps the id of its first delivery, however often it is sent again.
    restartedFrom: (isEventService(old.target.service) && old.restartedFrom) || invocationId,
    // The time is also the tag of a rerun under its key, so it must differ from the old run's.
    createdAtMs: keepsKey ? Math.max(turn.nowMs, old.createdAtMs + 1) : turn.nowMs,
    incarnation: turn.logIndex,
    randomSeed: from > 0 ? seedOf(invocationId, old) : undefined,
    executionTimeMs: undefined,
    submission: undefined,
    supersededBy: undefined,
    hasClaims: undefined,
    streams: undefined,
    inputBytes: undefined,
    restrictedSignalMax: keepsKey && from === 0 ? undefined : old.restrictedSignalMax,
    hasRefusedBackend: keepsKey ? old.hasRefusedBackend : undefined,
    // Clear `isExpiry`, so that a restarted `stet.on-expiry` call does not expire the object. Its
    // replayed steps may have seen other state, or renewed the object with a write.
    isExpiry: undefined,
  };
}

/**
 * Returns the old invocation's random seed, so that the handler replays the kept commands with the
 * same random numbers.
 */
function seedOf(id: InvocationId, { randomSeed, createdAtMs }: InvocationMetadata): Uint64Halves {
  return randomSeed ?? randomSeedOf(invocationIdToBytes(id), createdAtMs);
}

/**
 * Returns the entries 0 to `from`, followed by any later completions of the commands among them.
 * Returns undefined if `from` is outside the journal, or if one of those commands has no
 * completion.
 */
function cutJournal(
  entries: readonly JournalEntry[],
  from: number,
): readonly JournalEntry[] | undefined {
  if (from >= entries.length) return undefined;
  const prefix = entries.slice(0, from + 1);
  const missing = missingCompletionIds(prefix);
  for (const entry of entries.slice(from + 1)) {
    if (missing.size === 0) break;
    if (missing.delete(completionIdOf(entry) ?? -1)) prefix.push(entry);
  }
  return missing.size === 0 ? prefix : undefined;
}
