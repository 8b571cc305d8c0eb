import type { InvokedBy, Retention } from "./command.ts";
import type { InvocationResult } from "./failure.ts";
import type { CallFlow } from "./flow/flow.ts";
import type { GroupMembership } from "./flow/group.ts";
import type { DeploymentId, InvocationId } from "./ids/id-types.ts";
import type { Uint64Halves } from "./ids/random-seed.ts";
import type { InvocationTarget } from "./invocation-target.ts";
import type { Future } from "./journal/future.ts";
import type { StoredRetry } from "./stored-retry.ts";
import type { AttachedStream } from "./streams/stream-action.ts";

/**
 * The stored status of an invocation. An invocation without a row has the status `free`.
 *
 *   free       -> scheduled   a request with a future execution time
 *   free       -> inboxed     a request whose key is locked, or whose limits are used up
 *   free       -> invoked     any other request
 *   scheduled  -> inboxed     its timer fires while the key is locked
 *   scheduled  -> invoked     its timer fires
 *   inboxed    -> invoked     it is the head of its queue and may run
 *   inboxed    -> completed   it gets the result of another call of its group
 *   invoked    -> suspended   the attempt waits for something that has not arrived
 *   invoked    -> paused      retries are used up, or an operator pauses it while no step runs
 *   suspended  -> invoked     what it waits for arrives, or an operator resumes it
 *   suspended  -> paused      an operator pauses it
 *   paused     -> invoked     an operator resumes or cancels it
 *   scheduled, inboxed            -> free       stopped before the start (completed in a group)
 *   invoked, suspended, paused    -> completed  it ended, or was killed (free if not retained)
 *   completed  -> free        retention has passed, or it is purged
 */
export type InvocationStatus =
  | ScheduledStatus
  | InboxedStatus
  | InvokedStatus
  | SuspendedStatus
  | PausedStatus
  | CompletedStatus;

/** The properties of an invocation, most of which are fixed at admission. */
export interface InvocationMetadata {
  readonly target: InvocationTarget;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  readonly retention: Retention;
  readonly invokedBy: InvokedBy;
  readonly traceParent: string | undefined;
  readonly restartedFrom: InvocationId | undefined;
  readonly createdAtMs: number;
  /**
   * Log index of the record that accepted the invocation. It distinguishes this run from earlier
   * runs with the same id. It is 0 in rows from versions that did not store it.
   */
  readonly incarnation: number;
  /**
   * The random seed of the earlier invocation whose journal this invocation continues. If
   * undefined, the invocation derives its own seed.
   */
  readonly randomSeed: Uint64Halves | undefined;
  /**
   * Set for a restart that must verify the object's state: the number of commands kept from the old
   * journal. The invocation starts only if the state that they used is unchanged.
   */
  readonly checkedCommands?: number | undefined;
  /** The requested start time. Undefined if the invocation was to start immediately. */
  readonly executionTimeMs: number | undefined;
  /**
   * Identifies the client request that created the invocation (see `Command`). Undefined if no
   * client did, or if it was not stored.
   */
  readonly submission?: string | undefined;
  /**
   * A name that stays the same if a restored cluster repeats the invocation. The ids of its
   * outgoing events are derived from it; see `core/state-machine/lineage.ts`.
   */
  readonly lineage?: string | undefined;
  /**
   * For an outgoing event, the scope of the invocation that sent it. The event is encrypted with
   * that scope's encryption key.
   */
  readonly senderScope?: string | undefined;
  readonly flow?: CallFlow | undefined;
  /**
   * The invocation's membership in a debounce, batch or singleton group. Set when it joins the
   * group.
   */
  readonly seat?: GroupMembership | undefined;
  /**
   * True if a flow-control limit has applied to the invocation, which then has a `Claims` row until
   * it ends. The flag can be set at any time, and is never cleared.
   */
  readonly hasClaims?: boolean | undefined;
  /** The invocation runs the `stet.on-expiry` handler before its object expires. */
  readonly isExpiry?: boolean | undefined;
  /** The streams to notify when the invocation ends. */
  readonly streams?: readonly AttachedStream[] | undefined;
  /**
   * The size of the Input entry, so that the journal's byte count can start without reading it.
   * Undefined before data format 6, and for a restarted invocation, whose `JournalPosition` has the
   * size.
   */
  readonly inputBytes?: number | undefined;
  /** The highest index of an awakeable that a restricted token has answered. */
  readonly restrictedSignalMax?: number | undefined;
  /**
   * True if a backend's handler has used this invocation's key and was refused. That handler's
   * journal has the id. Needs `tenant-calls`.
   */
  readonly hasRefusedBackend?: boolean | undefined;
  /** A later restart that has taken over this invocation's work. Needs `marked-restarts`. */
  readonly supersededBy?: InvocationId | undefined;
}

/** A caller that waits for the result of an invocation. */
export type ResponseSink =
  | {
      /**
       * A client request that waits for the result at the partition's leader. It is valid only
       * during the Raft term `epoch`.
       */
      readonly kind: "request";
      readonly epoch: number;
      readonly sequence: number;
    }
  | {
      /** A Call or AttachInvocation entry of another invocation. */
      readonly kind: "invocation";
      readonly invocationId: InvocationId;
      readonly completionId: number;
      /** Wire type of the completion: Call or AttachInvocation. */
      readonly notificationType: number;
      /**
       * The log index at which the waiting invocation was accepted. A later invocation that reuses
       * its id does not get the result.
       */
      readonly incarnation: number;
      /**
       * Set only for a call that waits in a debounce, batch or singleton: the invocation whose
       * result it gets.
       */
      readonly runId?: InvocationId | undefined;
    }
  /**
   * A pointer to a separate row (a page) with more waiting callers. Pages keep the invocation's own
   * row small when many callers wait.
   */
  | { readonly kind: "page"; readonly page: number };

/** The deployment and protocol version to which an invocation is pinned. */
export interface DeploymentPin {
  readonly deploymentId: DeploymentId;
  readonly protocolVersion: number;
  /** The order in which `stet-library` writes this journal. See `library-order.ts`. */
  readonly libraryOrder?: string | undefined;
}

/** The counters of a journal. Entry indexes count commands and notifications from 0. */
export interface JournalPosition {
  readonly length: number;
  /**
   * Total size of the entries' bodies as they are stored, which includes the overhead of
   * encryption. Undefined if the journal began before format 6.
   */
  readonly bytes?: number | undefined;
  readonly commandCount: number;
  /** Entry index of the last Output command; undefined before there is one. */
  readonly outputIndex: number | undefined;
  readonly eventCount: number;
  /**
   * The fingerprint of the last failed attempt (TransientError event) since the last command. It
   * keeps a repeated failure from being stored again.
   */
  readonly lastEvent: string | undefined;
  /** The latest sleeps that have a timer; see `core/state-machine/open-sleeps.ts`. Format 8. */
  readonly sleeps?: readonly OpenSleep[] | undefined;
  /** The number of pages that hold earlier sleeps. Undefined if there are none. */
  readonly sleepPageCount?: number | undefined;
}

/** A sleep that has not completed, with the time of its timer. */
export interface OpenSleep {
  readonly timeMs: number;
  readonly completionId: number;
}

interface LiveStatus {
  readonly metadata: InvocationMetadata;
  readonly sinks: readonly ResponseSink[];
  readonly modifiedAtMs: number;
}

/** The invocation waits for its execution time. */
export interface ScheduledStatus extends LiveStatus {
  readonly kind: "scheduled";
}

/**
 * The invocation is queued: in a call group, for the lock of its key, or for a concurrency limit of
 * its scope.
 */
export interface InboxedStatus extends LiveStatus {
  readonly kind: "inboxed";
  readonly inboxedAtMs: number;
  readonly queue: InboxedPosition;
  /**
   * Set if the invocation ran before it was queued again: the journal position, pinned deployment
   * and start time with which it continues.
   */
  readonly resumed: StartedInvocationFields | undefined;
}

/** The kind of queue in which an inboxed invocation waits, and its sequence number there. */
export interface InboxedPosition {
  readonly kind: "inbox" | "limit" | "group";
  readonly sequence: number;
}

/** The fields that an invocation has once it has started. */
export interface StartedInvocationFields {
  readonly journal: JournalPosition;
  readonly pin: DeploymentPin | undefined;
  readonly inboxedAtMs: number | undefined;
  /**
   * Time of the first start. It is 0 while an invocation restarted with a journal waits to start.
   */
  readonly runningAtMs: number;
}

/** The invocation has been handed to the invoker. */
export interface InvokedStatus extends LiveStatus, StartedInvocationFields {
  readonly kind: "invoked";
  /**
   * A fencing token: the log index of the record that handed the invocation to the invoker. Events
   * of earlier attempts have another token, and are dropped.
   */
  readonly token: number;
  /**
   * An operator requested a pause. The status becomes `paused` once a running step has had the
   * chance to deliver its result.
   */
  readonly isPausing?: boolean | undefined;
  /** No attempt has failed since a cancellation, which the handler may not have seen. Format 7. */
  readonly isNewlyCancelled?: boolean | undefined;
  readonly retry?: StoredRetry | undefined;
  /** These two are those of the latest report that was applied; see the command `attempt-event`. */
  readonly leadership?: number | undefined;
  readonly sequence?: number | undefined;
}

/** The invocation waits for notifications. */
export interface SuspendedStatus extends LiveStatus, StartedInvocationFields {
  readonly kind: "suspended";
  readonly awaiting: Future;
}

/** The invocation waits for an operator to resume it. */
export interface PausedStatus extends LiveStatus, StartedInvocationFields {
  readonly kind: "paused";
  /** The handler finished after the pause was requested, and its result is in the journal. */
  readonly hasEnded?: boolean | undefined;
}

/** The invocation has ended. Its result is kept for `retention.completionMs`. */
export interface CompletedStatus {
  readonly kind: "completed";
  readonly metadata: InvocationMetadata;
  readonly modifiedAtMs: number;
  readonly completedAtMs: number;
  readonly result: InvocationResult;
  readonly pin: DeploymentPin | undefined;
  /** Journal entries that are kept; 0 when none are. */
  readonly journalLength: number;
  /** The stored size of the journal when the invocation ended. Undefined if no entries are kept. */
  readonly journalBytes?: number | undefined;
  readonly commandCount: number;
  readonly eventCount: number;
  readonly inboxedAtMs: number | undefined;
  readonly runningAtMs: number;
  /**
   * Whether the handler failed because it was cancelled. Undefined if it succeeded or was killed,
   * and for invocations that ended before "stet cluster finish-upgrade".
   */
  readonly wasCancelled?: boolean | undefined;
}

/** Last millisecond of the year 9999, the last that RFC 3339 can print. */
export const TIME_MS_MAX = 253_402_300_799_999;

/**
 * Returns when the result of an invocation expires. A result kept "for ever" gets `TIME_MS_MAX`.
 */
export function resultExpiresAtMs({ completedAtMs, metadata }: CompletedStatus): number {
  return Math.min(completedAtMs + metadata.retention.completionMs, TIME_MS_MAX);
}

/** The size of a journal. `bytes` is undefined if the journal began before format 6. */
export type JournalSize = Pick<JournalPosition, "length" | "bytes">;

/** Returns the size of an invocation's journal, in any status. */
export function journalSizeOf(status: InvocationStatus): JournalSize {
  if (status.kind === "completed") {
    const { journalLength: length, journalBytes } = status;
    return { length, bytes: length === 0 ? 0 : journalBytes };
  }
  if (status.kind !== "scheduled" && status.kind !== "inboxed") return status.journal;
  const resumed = status.kind === "inboxed" ? status.resumed : undefined;
  return resumed?.journal ?? { length: 1, bytes: status.metadata.inputBytes };
}

/** True if the invocation has started, and has neither ended nor gone back into a queue. */
export function isStarted(
  status: InvocationStatus,
): status is InvokedStatus | SuspendedStatus | PausedStatus {
  return status.kind === "invoked" || status.kind === "suspended" || status.kind === "paused";
}
