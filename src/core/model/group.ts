/** What calls say about their group; `state-machine/groups/` combines them. */
import type { InvocationId } from "./ids.ts";
import { invocationIdToBytes } from "./invocation-id.ts";
import { mintInvocationId } from "./invocation-id-derivation.ts";
import type { InvocationTarget } from "./invocation-target.ts";
import { SERVICE_BUCKET_COUNT } from "./partition-key.ts";
import { sha256 } from "./sha256.ts";

/** What a new call does while another call of its group is unfinished. */
export const SINGLETON_MODES = ["join", "refuse", "replace", "next"] as const;

/** Calls that one run answers, and calls that wait for the next run. */
export const GROUP_CALLS_MAX = 1_000;
/** Bytes of the lists in one batch. A larger list runs alone. */
export const BATCH_BYTES_MAX = 1024 * 1024;

export const RECORD_ORDER = {
  /** A group waits this long for the previous record of a source. */
  waitMs: 60_000,
  /** A subscription hands over at most so many records of groups at once, or so many bytes. */
  callsMax: 1_024,
  bytesMax: 4 * BATCH_BYTES_MAX,
} as const;

/** Where a record stands among those of its source that go to the same group. */
export interface RecordPosition {
  /** The hash of the name of a stream or producer. */
  readonly source: string;
  readonly offset: number;
  /** When the sender handed over this record. */
  readonly sentMs: number;
  /** When it handed over the first record of this chain, which has no `previous`. */
  readonly chainMs: number;
  /** The offset of the record that has to join first; undefined if none may still be under way. */
  readonly previous?: number | undefined;
}

/** Why a call cannot be a part of a batch. */
export const NO_LIST_PROBLEM =
  "this handler takes batches (stet.batch), so its input must be a JSON list";

/** How the calls of a group are combined. */
export interface GroupPolicy {
  readonly mode: "debounce" | "batch" | (typeof SINGLETON_MODES)[number];
  /** The waiting calls run when no other has come for this long. */
  readonly quietMs: number | undefined;
  /** They run at the latest this long after the first of them came. */
  readonly maxWaitMs: number | undefined;
  /** Items in a batch. A longer list runs alone. */
  readonly itemsMax: number | undefined;
}

/** A policy without its mode and its numbers. */
export const NO_OPTIONS = {
  quietMs: undefined,
  maxWaitMs: undefined,
  itemsMax: undefined,
} as const;

/** What the node that prepared a call has found out about its group. */
export interface CallGroup extends GroupPolicy {
  /** Names the group, and the partition that decides for it. */
  readonly id: InvocationId;
  /** Of a call for a batch: the length of its list; undefined if its input is no list. */
  readonly items: number | undefined;
  /** Only of the invocation that runs a batch: the length of each list in its input. */
  readonly parts: readonly number[];
  /** All calls of the group need one object key, so the group has its home with that object. */
  readonly isOfKey?: boolean | undefined;
  /** Its caller waits for the result, and so hears a refusal. */
  readonly isAwaited?: boolean | undefined;
  /** A run of the same singleton has sent it without a delay. */
  readonly isSequel?: boolean | undefined;
  /** Only a record has this, until it has joined. */
  readonly position?: RecordPosition | undefined;
  /** Only of an ended call: the invocation that has run for it, or that was to. */
  readonly runId?: InvocationId | undefined;
  /** Only of a call that has ended without a start: whether a repeat of it is a new try. */
  readonly isRefused?: boolean | undefined;
}

/** Where an invocation reports its end, and the number by which it is known there. */
export interface GroupSeat {
  readonly homeId: InvocationId;
  /** Tells it from other invocations that have had the same id. */
  readonly ticket: number;
  /** It waits in its group, and the row of its object counts it. */
  readonly isCounted?: boolean | undefined;
  /** When a newer call of its singleton has cancelled it. */
  readonly replacedAtMs?: number | undefined;
}

const encoder = new TextEncoder();

/**
 * The id of a group. It has the partition key that a call of this target could have.
 *
 * @param target without a key if the group has calls of several keys
 * @param name   tells it from the other groups of the target
 */
export function groupIdOf(target: InvocationTarget, name: readonly unknown[]): InvocationId {
  const { scope, service, key, handler } = target;
  const digest = sha256(encoder.encode(JSON.stringify([scope, service, key, handler, name])));
  return mintInvocationId(target, bucketIn(digest), digest);
}

/** The bucket in which calls of a plain service are in the partition of their group. */
export function bucketOfGroup({ id }: CallGroup): number {
  return bucketIn(invocationIdToBytes(id).subarray(8));
}

function bucketIn([high = 0, low = 0]: Uint8Array): number {
  return (high * 256 + low) % SERVICE_BUCKET_COUNT;
}
