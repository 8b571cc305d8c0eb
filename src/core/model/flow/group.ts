/**
 * The group data that calls carry for debounce, batches and singletons. `state-machine/groups/`
 * combines the calls.
 */

import { sha256 } from "../encoding/sha256.ts";
import type { InvocationId } from "../ids/id-types.ts";
import { invocationIdToBytes } from "../ids/invocation-id.ts";
import { mintInvocationId } from "../ids/invocation-id-derivation.ts";
import { SERVICE_BUCKET_COUNT } from "../ids/partition-key.ts";
import type { InvocationTarget } from "../invocation-target.ts";

/** The ways to handle a new call while another call of its singleton is unfinished. */
export const SINGLETON_MODES = ["join", "refuse", "replace", "next"] as const;

/** The most calls that can share one run's result, and the most that can wait for the next run. */
export const GROUP_CALLS_MAX = 1_000;
/** Bytes of the lists in one batch. A larger list runs alone. */
export const BATCH_BYTES_MAX = 1024 * 1024;

export const RECORD_ORDER = {
  /** A group waits this long for the previous record of a source. */
  waitMs: 60_000,
  /** A subscription has at most this many grouped records, or this many bytes, in flight. */
  callsMax: 1_024,
  bytesMax: 4 * BATCH_BYTES_MAX,
} as const;

/** The position of a record among the records of its source that go to the same group. */
export interface SourceRecordPosition {
  /** The hash of the name of a stream or producer. */
  readonly source: string;
  readonly offset: number;
  /** When the sender handed over this record. */
  readonly sentMs: number;
  /** When it handed over the first record of this chain, which has no `previous`. */
  readonly chainMs: number;
  /** Offset of the record that must join first. Undefined if no earlier record can be in flight. */
  readonly previous?: number | undefined;
}

/** The error message for a call that cannot be part of a batch. */
export const NO_LIST_PROBLEM =
  "this handler takes batches (stet.batch), so its input must be a JSON list";

/** The policy by which the calls of a group are combined. */
export interface GroupPolicy {
  readonly mode: "debounce" | "batch" | (typeof SINGLETON_MODES)[number];
  /** The waiting calls run once no new call has arrived for this long. */
  readonly quietMs: number | undefined;
  /** The waiting calls run at the latest this long after the first of them arrived. */
  readonly maxWaitMs: number | undefined;
  /** The most items in a batch. A longer list runs alone. */
  readonly itemsMax: number | undefined;
}

/** The optional fields of a `GroupPolicy`, all unset. */
export const NO_GROUP_OPTIONS = {
  quietMs: undefined,
  maxWaitMs: undefined,
  itemsMax: undefined,
} as const;

/** The group data of a call, computed by the node that prepared the call. */
export interface CallGroup extends GroupPolicy {
  /** Identifies the group, and determines its coordinator partition. */
  readonly id: InvocationId;
  /**
   * For a call to a batch handler, the length of its list. Undefined if its input is not a list.
   */
  readonly items: number | undefined;
  /**
   * For the invocation that runs a batch, the length of each list in its input. Otherwise empty.
   */
  readonly parts: readonly number[];
  /**
   * All calls of the group have the same object key, so the object's partition is the coordinator.
   */
  readonly isOfKey?: boolean | undefined;
  /** The caller waits for the result, and so would receive a refusal. */
  readonly isAwaited?: boolean | undefined;
  /** The call is a sequel: a run of the same singleton sent it, without a delay. */
  readonly isSequel?: boolean | undefined;
  /** Set only for a record of a source, until it has joined the group. */
  readonly position?: SourceRecordPosition | undefined;
  /** Set only on an ended call: the invocation that ran on its behalf, or was meant to. */
  readonly runId?: InvocationId | undefined;
  /**
   * Set only on a call that ended without starting. If true, a repeated request counts as a new
   * try.
   */
  readonly isRefused?: boolean | undefined;
}

/**
 * An invocation's membership in a group: the group row to which it reports its end, and its ticket
 * number there.
 */
export interface GroupMembership {
  readonly homeId: InvocationId;
  /** Distinguishes the invocation from earlier invocations with the same id. */
  readonly ticket: number;
  /** The invocation waits in its group, and the row of its object counts it. */
  readonly isCounted?: boolean | undefined;
  /** The time at which a newer call of the singleton cancelled the invocation. */
  readonly replacedAtMs?: number | undefined;
}

const encoder = new TextEncoder();

/**
 * Derives the id of a group. The id has a partition key that a call of this target could have.
 *
 * @param target has no key if the group combines calls of several keys
 * @param name distinguishes the group from the other groups of the target
 */
export function groupIdOf(target: InvocationTarget, name: readonly unknown[]): InvocationId {
  const { scope, service, key, handler } = target;
  const digest = sha256(encoder.encode(JSON.stringify([scope, service, key, handler, name])));
  return mintInvocationId(target, bucketIn(digest), digest);
}

/** Returns the bucket that puts calls of a plain service into the partition of their group. */
export function bucketOfGroup({ id }: CallGroup): number {
  return bucketIn(invocationIdToBytes(id).subarray(8));
}

function bucketIn([high = 0, low = 0]: Uint8Array): number {
  return (high * 256 + low) % SERVICE_BUCKET_COUNT;
}
