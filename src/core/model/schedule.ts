import type { Retention } from "./command.ts";
import { type DueTime, encryptedKindOf, withDueTime } from "./encrypted-form.ts";
import type { CallFlow } from "./flow.ts";
import { formatTime } from "./format-time.ts";
import type { InvocationId } from "./ids.ts";
import { invocationIdFromParts } from "./invocation-id.ts";
import { deriveInvocationId } from "./invocation-id-derivation.ts";
import type { InvocationTarget } from "./invocation-target.ts";
import type { Header } from "./journal-entry.ts";
import { writeKeyPartition } from "./partition-key.ts";
import { sha256 } from "./sha256.ts";

/** When a schedule is due; all times in milliseconds since the Unix epoch. */
export type ScheduleTiming =
  /** Cron expression in a time zone. */
  | { readonly kind: "cron"; readonly expression: string; readonly zone: string }
  /** Every multiple of the interval since the epoch, moved by the offset. */
  | { readonly kind: "interval"; readonly everyMs: number; readonly offsetMs: number }
  /** Rising. */
  | { readonly kind: "dates"; readonly timesMs: readonly number[] };

export function isSameTiming(left: ScheduleTiming, right: ScheduleTiming): boolean {
  const fields = new Map<string, unknown>(Object.entries(right));
  return Object.entries(left).every(([name, value]) => `${value}` === `${fields.get(name)}`);
}

/** What happens to a due time while an earlier run of the schedule has not ended. */
export type ScheduleOverlap = "skip" | "queue-one" | "queue-all" | "cancel" | "allow";

/** What happens to due times that passed while no node could act on them. */
export type ScheduleCatchUp = "none" | "last" | "all";

/** What a schedule calls. `{due}` in the key stands for the due time. */
export interface ScheduledCallee {
  readonly service: string;
  readonly handler: string;
  readonly key: string | undefined;
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
  /** Member of the payload, a JSON object, that gets the due time. */
  readonly dueMember: string | undefined;
}

/** What users say of a schedule. */
export interface ScheduleDefinition {
  readonly name: string;
  /** Names those that are declared together. */
  readonly set: string | undefined;
  readonly call: ScheduledCallee;
  readonly timing: ScheduleTiming;
  /** No due time is before. */
  readonly startMs: number | undefined;
  /** No due time is after. */
  readonly endMs: number | undefined;
  /** Calls after which it is over. */
  readonly callsMax: number | undefined;
  /** Each due time is acted on up to that much later, always by the same. */
  readonly jitterMs: number;
  readonly overlap: ScheduleOverlap;
  readonly catchUp: ScheduleCatchUp;
  /** Due times that are older are not caught up with. */
  readonly catchUpWindowMs: number;
  /** Failures in a row after which it pauses; 0: never. */
  readonly failuresMax: number;
}

/** Why a schedule acts on a time. */
export type FiringCause = "time" | "backfill" | "trigger";

/** A time that leads to a call. */
export interface Firing {
  readonly dueMs: number;
  readonly cause: FiringCause;
}

/** A call that has not ended. */
export interface ScheduleRun extends Firing {
  readonly number: number;
  readonly invocationId: InvocationId;
  readonly startedAtMs: number;
  /** The schedule has cancelled it for a later due time. */
  readonly isReplaced?: boolean | undefined;
}

/** What became of a due time. */
export interface ScheduleResult extends Firing {
  readonly outcome: "succeeded" | "failed" | "skipped" | "missed";
  readonly atMs: number;
  readonly invocationId: InvocationId | undefined;
  /** Why it failed, or was skipped. */
  readonly reason: string | undefined;
  /** Last of the due times that were missed in a row, of which `dueMs` is the first. */
  readonly untilMs: number | undefined;
}

/** Due times that were left out, from the first to the last. */
export interface MissedTimes {
  readonly dueMs: number;
  readonly untilMs: number;
}

/** The next due time, and when it is acted on. */
export interface NextDue {
  readonly dueMs: number;
  readonly wakeMs: number;
}

/** Due times of the past that are acted on, one by one. */
export interface ScheduleBackfill {
  /** The next of them. */
  readonly dueMs: number;
  /** When it is acted on. */
  readonly wakeMs: number;
  /** No due time is after. */
  readonly endMs: number;
  /** Time between two of them. */
  readonly everyMs: number;
  /** What was missed meanwhile, and is made up for afterwards; in order. */
  readonly later: readonly MissedTimes[];
  /** When its times were due, if the schedule has others by now. */
  readonly timing?: ScheduleTiming | undefined;
}

/** Why a schedule rests. */
export interface SchedulePause {
  readonly atMs: number;
  readonly reason: "operator" | "failures";
  /** It was paused together with others, and is resumed with them. */
  readonly isJoint?: boolean | undefined;
}

/** How the handler was registered when it was called last. */
export interface ResolvedCallee {
  readonly target: InvocationTarget;
  readonly retention: Retention;
  readonly flow?: CallFlow | undefined;
  /** Its service requires a scope and the schedule has none, so each call fails. */
  readonly lacksScope?: boolean | undefined;
  /**
   * The leader reads each call as it starts, since key, input and headers depend on the due time.
   * Without this, as in format 5, all calls have the `flow` that was read last.
   */
  readonly isReadPerCall?: boolean | undefined;
  /** The due time of the one call that `flow` and `problem` are for. Rows keep none of them. */
  readonly readForMs?: number | undefined;
  /** Why that call fails without an invocation, as that of a client would with 400. */
  readonly problem?: string | undefined;
}

/** What the server knows of a schedule. */
export interface ScheduleStatus {
  readonly definition: ScheduleDefinition;
  /** Log index of its creation: results of an earlier schedule of that name are none of its. */
  readonly incarnation: number;
  /** Log index of the last change of its definition. */
  readonly revision: number;
  readonly createdAtMs: number;
  readonly modifiedAtMs: number;
  readonly pause: SchedulePause | undefined;
  /** Undefined when nothing is due any more. */
  readonly next: NextDue | undefined;
  readonly backfill: ScheduleBackfill | undefined;
  readonly callee: ResolvedCallee | undefined;
  /** Calls so far, and those of them that were for a due time, not for a trigger or a backfill. */
  readonly callCount: number;
  readonly dueCallCount: number;
  /**
   * No schedule of this name has ever called for a later due time, so that such a call is new.
   * Undefined if that is not known.
   */
  readonly calledUpToMs: number | undefined;
  readonly failuresInRow: number;
  readonly running: readonly ScheduleRun[];
  /** Due times that wait for the end of a run, in order. */
  readonly waiting: readonly Firing[];
  /** The last ones, newest first. */
  readonly results: readonly ScheduleResult[];
}

/** Why a schedule makes no calls though it should. */
export type ScheduleTrouble = "stopped" | "no-handler";

/** Undefined if calls are made, or an operator has paused it. */
export function troubleOf(status: ScheduleStatus): ScheduleTrouble | undefined {
  const { pause, callee, failuresInRow, next } = status;
  if (pause !== undefined) return pause.reason === "failures" ? "stopped" : undefined;
  const isCallable = callee !== undefined && callee.lacksScope !== true;
  const isLost = !isCallable && failuresInRow > 0 && next !== undefined;
  return isLost ? "no-handler" : undefined;
}

/**
 * Due times that are acted on later than this were missed: the schedule says what becomes of them.
 */
export const LATE_MS_MAX = 60_000;

/** Headers that tell a handler which schedule called it, and for which time. */
export const SCHEDULE_HEADER = "stet-schedule";
export const DUE_HEADER = "stet-due";
/** Stands for the due time in the key of a callee. */
export const DUE_PLACEHOLDER = "{due}";

const encoder = new TextEncoder();
const partitionKey = new Uint8Array(8);

/** Identity of a schedule, in the form of an invocation's, so that messages find it. */
export function scheduleIdOf(name: string): InvocationId {
  writeKeyPartition(name, partitionKey);
  return invocationIdFromParts(partitionKey, sha256(encoder.encode(`schedule,${name}`)));
}

/** Calls of one schedule that run side by side, where that is allowed. */
export const SCHEDULE_RUNS_MAX = 1_000;

/** Whether the first waiting due time may start. It then waits only until the leader reads it. */
export function mayStartWaiting(status: ScheduleStatus): boolean {
  const { pause, waiting, running, callee, definition } = status;
  if (pause !== undefined || waiting.length === 0) return false;
  const overlaps = definition.overlap === "allow" && callee?.isReadPerCall === true;
  return running.length < (overlaps ? SCHEDULE_RUNS_MAX : 1);
}

/** The id of a call follows from its time, so each trigger needs a time of its own. */
export function unusedTriggerTime(status: ScheduleStatus, fromMs: number): number {
  const { running, waiting, results } = status;
  const used = [...running, ...waiting, ...results].filter(({ cause }) => cause === "trigger");
  return used.reduce((latest, { dueMs }) => Math.max(latest, dueMs + 1), fromMs);
}

/** When the schedule next has something to do by itself; undefined if never. */
export function wakeTimeOf(status: ScheduleStatus): number | undefined {
  const { pause, next, backfill, running, definition } = status;
  if (pause !== undefined) return undefined;
  if (mayStartWaiting(status)) return status.modifiedAtMs;
  // The past waits for the end of a call, so that none of its times is left out.
  const runsMax = definition.overlap === "allow" ? SCHEDULE_RUNS_MAX : 1;
  const pastMs = running.length < runsMax ? backfill?.wakeMs : undefined;
  if (next === undefined || pastMs === undefined) return next?.wakeMs ?? pastMs;
  return Math.min(next.wakeMs, pastMs);
}

/**
 * Whether a call for a due time certainly is the first one, so that there is no need to look for
 * another. Others can only make calls of the same id where a key or a scope leads to it.
 */
export function isFirstCall(
  { calledUpToMs }: ScheduleStatus,
  { target: { key, scope } }: ResolvedCallee,
  { dueMs, cause }: Firing,
): boolean {
  const isSpread = key === undefined && scope === undefined;
  return isSpread && cause === "time" && calledUpToMs !== undefined && dueMs > calledUpToMs;
}

/** A call as it follows from schedule and due time. */
export interface FiredCall {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly idempotencyKey: string | undefined;
  readonly headers: readonly Header[];
  readonly payload: Uint8Array;
}

/** The call of a due time; the same schedule and time always give the same id. */
export function callOf(
  { name, call }: Pick<ScheduleDefinition, "name" | "call">,
  { target: { key, ...registered } }: Pick<ResolvedCallee, "target">,
  { dueMs, cause }: Firing,
): FiredCall {
  const due = textOfDue(dueMs);
  const target = { ...registered, key: key?.replaceAll(DUE_PLACEHOLDER, due) };
  const suffix = cause === "trigger" ? "/triggered" : "";
  const { id, idempotencyKey } = identityOf(target, name, `schedule/${name}/${due}${suffix}`);
  const headers = [...call.headers, [SCHEDULE_HEADER, encodeURI(name)], [DUE_HEADER, due]] as const;
  return { id, target, idempotencyKey, headers, payload: payloadOf(call, due) };
}

/** Many schedules are due at one moment. */
let recentDueMs = 0;
let recentDueText = formatTime(0);

function textOfDue(dueMs: number): string {
  if (dueMs !== recentDueMs) {
    recentDueText = formatTime(dueMs);
    recentDueMs = dueMs;
  }
  return recentDueText;
}

/** Where a call lives, and under which id. */
function identityOf(
  target: InvocationTarget,
  schedule: string,
  firing: string,
): Pick<FiredCall, "id" | "idempotencyKey"> {
  if (target.key === undefined && target.scope === undefined) {
    // It may live anywhere, and starts soonest in the partition of its schedule.
    writeKeyPartition(schedule, partitionKey);
    const id = invocationIdFromParts(partitionKey, sha256(encoder.encode(firing)));
    return { id, idempotencyKey: undefined };
  }
  // A run of a workflow is named by its key alone.
  const idempotencyKey = target.handlerType === "workflow" ? undefined : firing;
  const id = deriveInvocationId({ target, idempotencyKey });
  if (id === undefined) throw new Error("A workflow run, or a key, determines the id");
  return { id, idempotencyKey };
}

const OPENING = 0x7b;
const CLOSING = 0x7d;
const SPACE = 0x20;

/** The payload with the due time as its first member; the rest stays as it was written. */
function payloadOf({ payload, dueMember }: ScheduledCallee, due: string): Uint8Array {
  if (dueMember === undefined) return payload;
  if (encryptedKindOf(payload) !== undefined)
    return withDueTime(payload, { member: dueMember, due });
  return withMember(payload, { member: dueMember, due });
}

/** A JSON object with the due time as its first member. */
export function withMember(payload: Uint8Array, { member: name, due }: DueTime): Uint8Array {
  const rest = payload.subarray(payload.indexOf(OPENING) + 1);
  const first = rest.find((byte) => byte > SPACE);
  const comma = first === CLOSING ? "" : ",";
  const member = `{${JSON.stringify(name)}:${JSON.stringify(due)}${comma}`;
  const start = encoder.encode(member);
  const whole = new Uint8Array(start.length + rest.length);
  whole.set(start);
  whole.set(rest, start.length);
  return whole;
}
