import { type Entry, NO_ENTRIES } from "./entry.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  createMessage,
  type Message,
  type MessageDraft,
} from "./messages.ts";
import type { Raft, RaftRole } from "./raft.ts";
import type { ReadState } from "./read-only.ts";
import type { HardState, Snapshot } from "./snapshot.ts";

/** Volatile state that is useful for routing and is never persisted. */
export interface SoftState {
  /** The current leader's id, or 0 if no leader is known. */
  readonly leaderId: number;
  readonly role: RaftRole;
}

/**
 * A batch of work that the Raft core hands to its caller.
 *
 * Without `asyncStorageWrites`: make `hardState`, `entries` and `snapshot` durable in one step,
 * then send `messages`, apply `committedEntries` in order, and call `advance()`. Messages for which
 * `isHeldUntilDurable` is false may be sent before the write is durable. Only one `Ready` is
 * outstanding at a time.
 *
 * With `asyncStorageWrites`, storage work is in `messages`, addressed to the storage threads, and
 * the other fields only describe that work. Each thread processes its messages in order. Deliver
 * the `responses` of a message when it is done. A snapshot may be installed before entries that
 * were handed out earlier are applied. Skip the entries at or below the applied index, including
 * membership changes.
 *
 * The arrays must not be changed, and entries and payloads are shared with the log.
 */
export interface Ready {
  /** The new leader id and role, if either has changed. */
  readonly softState: SoftState | undefined;
  /** The state to persist, if the term, vote or commit index has changed. */
  readonly hardState: HardState | undefined;
  /** Reads confirmed since the last `Ready`. */
  readonly readStates: readonly ReadState[];
  /**
   * Entries to append to the stable log. They replace any stored entries from their first index on.
   */
  readonly entries: readonly Entry[];
  /** Snapshot to install. Never together with committed entries. */
  readonly snapshot: Snapshot | undefined;
  /** Entries to apply, in order. */
  readonly committedEntries: readonly Entry[];
  readonly messages: readonly Message[];
  /** True if the write must be synced; a change of `commit` alone need not be. */
  readonly mustSync: boolean;
}

/** The parts of a `Ready` that a storage write consists of. */
export type StorageWrite = Pick<Ready, "entries" | "hardState" | "snapshot">;

/** True if something must be written, or messages wait for writes that were started earlier. */
export function needsStorageAppend(raft: Raft, write: StorageWrite): boolean {
  return (
    write.entries.length > 0 ||
    write.hardState !== undefined ||
    write.snapshot !== undefined ||
    raft.heldMessages.length > 0
  );
}

/**
 * True if the Raft core needs an acknowledgement when this write is durable.
 *
 * Even a write without entries needs one while older entries are not yet durable. After a change of
 * term, the core ignores the acknowledgement of those entries, and relies on this one instead.
 */
export function needsStorageResponse(raft: Raft, write: StorageWrite): boolean {
  return raft.log.unstable.entries.length > 0 || write.snapshot !== undefined;
}

/** Creates the message that requests a write from the append thread. */
export function createStorageAppend(raft: Raft, write: StorageWrite): Message {
  const message = createMessage("storage-append", APPEND_THREAD);
  message.from = raft.id;
  message.entries = write.entries;
  if (write.hardState !== undefined) {
    message.term = write.hardState.term;
    message.vote = write.hardState.vote;
    message.commit = write.hardState.commit;
  }
  message.snapshot = write.snapshot;
  // The storage response comes last, so that the leader handles its own append acknowledgement
  // while the entries' terms can still be read from the unstable log.
  message.responses = needsStorageResponse(raft, write)
    ? [...raft.heldMessages, createStorageResponse(raft, write.snapshot)]
    : raft.heldMessages;
  return message;
}

/** The acknowledgement that everything handed to storage so far is durable. */
export function createStorageResponse(raft: Raft, snapshot: Snapshot | undefined): MessageDraft {
  const message = createMessage("storage-append-response", raft.id);
  message.from = APPEND_THREAD;
  // Record the current term, so that the core can ignore this acknowledgement of entries if the
  // term changes before it arrives.
  message.term = raft.term;
  if (raft.log.unstable.entries.length > 0) {
    message.index = raft.log.lastIndex();
    message.logTerm = raft.log.lastTerm();
  }
  message.snapshot = snapshot;
  return message;
}

/** Creates the message that hands committed entries to the apply thread. */
export function createStorageApply(raft: Raft, entries: readonly Entry[]): Message {
  const response = createMessage("storage-apply-response", raft.id);
  response.from = APPLY_THREAD;
  response.entries = entries;
  const message = createMessage("storage-apply", APPLY_THREAD);
  message.from = raft.id;
  message.entries = entries;
  message.responses = [response];
  return message;
}

/** Entries of the unstable log that storage has not been given yet. */
export function nextUnstableEntries(raft: Raft): readonly Entry[] {
  const { unstable } = raft.log;
  return unstable.hasNextEntries() ? unstable.nextEntries() : NO_ENTRIES;
}
