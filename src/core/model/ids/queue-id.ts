/**
 * Identifies the queues that SQL and operators see. An exclusive call of an object waits in the
 * queue of its key. All other calls share one queue for each combination of service, partition key,
 * scope and limit key.
 */
import { allocateFromSharedChunk } from "#base/shared-bytes";
import { utf8Length, writeUtf8 } from "#base/utf8";
import { xxh3 } from "../encoding/xxh3.ts";
import type { InvocationTarget } from "../invocation-target.ts";
import type { InvocationId } from "./id-types.ts";

/** The fields of an invocation that determine its queue. */
export interface QueueIdInputs {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly limitKey: string | undefined;
}

/**
 * The length of the prefix `inv_1` of an invocation id. The partition key takes up the characters
 * from there to `ID_KEY_END`.
 */
const ID_PREFIX = "inv_1".length;
const ID_KEY_END = ID_PREFIX + 11;

/**
 * The layout of a queue id. It contains the partition key, copied from characters `keyStart` to
 * `keyEnd` of an invocation id, and then a queue number of `numberDigits` digits.
 */
export const QUEUE_ID_PARTS = {
  keyStart: ID_PREFIX,
  keyEnd: ID_KEY_END,
  numberDigits: 22,
} as const;

/** Returns the name of the lock that the invocation needs, if it needs one. */
export function lockNameOf({ target }: Pick<QueueIdInputs, "target">): string | undefined {
  const isLocking = target.serviceType === "virtual-object" && target.handlerType === "exclusive";
  return isLocking ? `${target.service}/${target.key}` : undefined;
}

/** Returns the 64-bit hash that identifies the invocation's queue. */
export function queueNumberOf(queued: QueueIdInputs): bigint {
  const { id, target, limitKey = "" } = queued;
  const prefix = `${id.slice(ID_PREFIX, ID_KEY_END)}\0${target.service}`;
  const name = `${prefix}\0${lockNameOf(queued) ?? ""}\0${target.scope ?? ""}\0${limitKey}`;
  const bytes = allocateFromSharedChunk(utf8Length(name));
  writeUtf8(name, bytes, 0);
  return xxh3(bytes);
}

export function queueIdOf(queued: QueueIdInputs): string {
  const number = String(queueNumberOf(queued)).padStart(QUEUE_ID_PARTS.numberDigits, "0");
  return `vq_1${queued.id.slice(ID_PREFIX, ID_KEY_END)}${number}`;
}

/** Reads the number of a queue from its id. Returns undefined if the id is malformed. */
export function parseQueueNumber(id: string): bigint | undefined {
  const digits = /^vq_1\w{11}(\d{22})$/.exec(id)?.[1];
  return digits === undefined ? undefined : BigInt(digits);
}
