/**
 * The Raft core for one consensus group. It decides the contents of a replicated log and elects the
 * leader.
 *
 * It behaves like etcd's Raft core: pre-vote, check-quorum, leadership transfer, joint membership
 * changes, learners, linearizable reads, snapshots, flow control, overlapping storage writes. It
 * does no I/O, reads no clock and is synchronous. All input arrives through calls to `RawNode`, and
 * all output leaves in `Ready`.
 *
 * The caller guarantees:
 * - Calls never overlap.
 * - Every `Ready` is processed in order, as its documentation says.
 * - Messages may be lost, repeated and reordered, but not forged or altered.
 * - An id is never reused after its storage was lost.
 * - A replica is not used again after it has thrown an error.
 */
export {
  type ConfChange,
  type ConfChangeKind,
  type ConfChangeOperation,
  type ConfChangeTransition,
  decodeConfChange,
  encodeConfChange,
  LEAVE_JOINT,
} from "./conf-change.ts";
export { type Configuration, isJoint } from "./configuration.ts";
export {
  EMPTY_BYTES,
  type Entry,
  type EntryRange,
  type EntryType,
  encodedEntrySize,
  isConfChange,
  NO_ENTRIES,
  takeEntriesWithinBytes,
  totalEncodedSize,
} from "./entry.ts";
export type { ProposalOutcome } from "./leader.ts";
export { isHeldUntilDurable } from "./message-kinds.ts";
export {
  APPEND_THREAD,
  APPLY_THREAD,
  createMessage,
  isStorageThread,
  type Message,
  type MessageDraft,
  type MessageType,
  NO_NODE,
} from "./messages.ts";
export type { RaftLogger, RaftOptions, ReadOnlyOption } from "./options.ts";
export type { ProgressState, ProgressStatus } from "./progress.ts";
export type { RaftRole } from "./raft.ts";
export { RawNode, type StepOutcome } from "./raw-node.ts";
export type { ReadState } from "./read-only.ts";
export type { Ready, SoftState } from "./ready.ts";
export {
  type ConfState,
  EMPTY_CONF_STATE,
  EMPTY_HARD_STATE,
  type HardState,
  isSameConfState,
  type Snapshot,
} from "./snapshot.ts";
export type { BasicRaftStatus, RaftStatus } from "./status.ts";
export type { InitialRaftState, MissingIndexReason, RaftStorage } from "./storage.ts";
