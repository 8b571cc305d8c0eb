import type { InvokedBy, Retention } from "./command.ts";
import type { InvocationResult } from "./failure.ts";
import type { CallFlow } from "./flow.ts";
import type { Future } from "./future.ts";
import type { GroupSeat } from "./group.ts";
import type { DeploymentId, InvocationId } from "./ids.ts";
import type { InvocationTarget } from "./invocation-target.ts";
import type { Uint64Halves } from "./random-seed.ts";
import type { StreamTie } from "./stream-action.ts";

/**
 * What the server knows of an invocation. Absence is the status `free`.
 *
 *   free       -> scheduled   a request with a future execution time
 *   free       -> inboxed     a request whose key is locked, or whose limits are used up
 *   free       -> invoked     any other request
 *   scheduled  -> inboxed     its timer fires while the key is locked
 *   scheduled  -> invoked     its timer fires
 *   inboxed    -> invoked     it is the head of its queue and may run
 *   inboxed    -> completed   it gets the result of another call of its group
 *   invoked    -> suspended   the attempt waits for something that has not come
 *   invoked    -> paused      retries are used up, or an operator asks and no step is running
 *   suspended  -> invoked     what it waits for arrives, or an operator resumes it
 *   suspended  -> paused      an operator asks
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

/** Facts fixed at admission. */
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
   * Log index of the record that accepted it, which tells its run from earlier ones under the same
   * id; 0 in rows of builds that did not note it.
   */
  readonly incarnation: number;
  /** Seed that the handler saw in the journal it goes on with; undefined: its own. */
  readonly randomSeed: Uint64Halves | undefined;
  /** Commands that a rerun has kept, if it starts only on the state that these have seen. */
  readonly checkedCommands?: number | undefined;
  /** Requested start; undefined if it was to start at once. */
  readonly executionTimeMs: number | undefined;
  /** Which request of a client made it (`Command`); undefined if none did, or it was not noted. */
  readonly submission?: string | undefined;
  /** What the ids of its events follow from; see `core/state-machine/lineage.ts`. */
  readonly lineage?: string | undefined;
  /** Of an event: the scope of the invocation that has sent it, whose key encrypts it. */
  readonly senderScope?: string | undefined;
  readonly flow?: CallFlow | undefined;
  /** Set when it enters its group. */
  readonly seat?: GroupSeat | undefined;
  /** It has met a limit, and has a row of claims until it ends. Set at any time, never cleared. */
  readonly hasClaims?: boolean | undefined;
  /** It runs before its object expires. */
  readonly isExpiry?: boolean | undefined;
  /** The streams that have to hear of its end. */
  readonly streams?: readonly StreamTie[] | undefined;
}

/** Someone who waits for the result. */
export type ResponseSink =
  | {
      /** A request at the leader of `epoch`; no caller waits for stale ones any more. */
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
      /** Run of the invocation that waits; a later run under its id is not answered. */
      readonly incarnation: number;
      /** Only of a call that waits in a group: the invocation whose result it gets. */
      readonly runId?: InvocationId | undefined;
    }
  /** More of them, in a row of their own: a popular invocation keeps a small one. */
  | { readonly kind: "page"; readonly page: number };

/** Deployment and protocol version that the invocation keeps. */
export interface Pin {
  readonly deploymentId: DeploymentId;
  readonly protocolVersion: number;
}

/** Where the journal stands. Entry indexes count commands and notifications from 0. */
export interface JournalPosition {
  readonly length: number;
  readonly commandCount: number;
  /** Entry index of the last Output command; undefined before there is one. */
  readonly outputIndex: number | undefined;
  readonly eventCount: number;
  /** Fingerprint of the last TransientError event since the last command, to drop repeats. */
  readonly lastEvent: string | undefined;
}

interface LiveStatus {
  readonly metadata: InvocationMetadata;
  readonly sinks: readonly ResponseSink[];
  readonly modifiedAtMs: number;
}

/** Waits for its execution time. */
export interface ScheduledStatus extends LiveStatus {
  readonly kind: "scheduled";
}

/** Waits in its group, for its key, or for a concurrency limit of its scope. */
export interface InboxedStatus extends LiveStatus {
  readonly kind: "inboxed";
  readonly inboxedAtMs: number;
  readonly queue: QueuePosition;
  /** Present when it had started before: journal, pin and start are kept. */
  readonly resumed: StartedFacts | undefined;
}

/** Which queue, and where in it. */
export interface QueuePosition {
  readonly kind: "inbox" | "limit" | "group";
  readonly sequence: number;
}

/** Facts of an invocation that has run. */
export interface StartedFacts {
  readonly journal: JournalPosition;
  readonly pin: Pin | undefined;
  readonly inboxedAtMs: number | undefined;
  /** First start; 0 if it was restarted with a journal and waits for its first start. */
  readonly runningAtMs: number;
}

/** In the hands of the invoker. */
export interface InvokedStatus extends LiveStatus, StartedFacts {
  readonly kind: "invoked";
  /** Log index of the record that handed it over; fences earlier attempts. */
  readonly token: number;
  /** An operator has paused it, and a step may still deliver its result: then it is `paused`. */
  readonly isPausing?: boolean | undefined;
}

/** Waits for notifications. */
export interface SuspendedStatus extends LiveStatus, StartedFacts {
  readonly kind: "suspended";
  readonly awaiting: Future;
}

/** Waits for an operator. */
export interface PausedStatus extends LiveStatus, StartedFacts {
  readonly kind: "paused";
  /** Its handler has finished since it was asked to pause: the result is in the journal. */
  readonly hasEnded?: boolean | undefined;
}

/** Ended; the result is kept for `retention.completionMs`. */
export interface CompletedStatus {
  readonly kind: "completed";
  readonly metadata: InvocationMetadata;
  readonly modifiedAtMs: number;
  readonly completedAtMs: number;
  readonly result: InvocationResult;
  readonly pin: Pin | undefined;
  /** Journal entries that are kept; 0 when none are. */
  readonly journalLength: number;
  readonly commandCount: number;
  readonly eventCount: number;
  readonly inboxedAtMs: number | undefined;
  readonly runningAtMs: number;
  /**
   * Whether its handler failed because it was cancelled. Undefined if it succeeded or was killed,
   * and for all that ended before "stet cluster finish-upgrade".
   */
  readonly wasCancelled?: boolean | undefined;
}

/** Last millisecond of the year 9999, the last that RFC 3339 can print. */
export const TIME_MS_MAX = 253_402_300_799_999;

/** When the result of an invocation is forgotten; one that is kept "for ever" has a date, too. */
export function resultExpiresAtMs({ completedAtMs, metadata }: CompletedStatus): number {
  return Math.min(completedAtMs + metadata.retention.completionMs, TIME_MS_MAX);
}
