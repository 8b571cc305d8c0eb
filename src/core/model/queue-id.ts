/**
 * The queues that SQL and operators know: each exclusive caller of an object waits in the queue of
 * its key; all others share one for each service and partition key, and for each scope and limit
 * key.
 */
import { allocateShared } from "#base/shared-bytes";
import { utf8Length, writeUtf8 } from "#base/utf8";
import type { InvocationId } from "./ids.ts";
import type { InvocationTarget } from "./invocation-target.ts";
import { xxh3 } from "./xxh3.ts";

/** What decides the queue of an invocation. */
export interface Queued {
  readonly id: InvocationId;
  readonly target: InvocationTarget;
  readonly limitKey: string | undefined;
}

/** Digits of the id of an invocation before and after its partition key. */
const ID_PREFIX = "inv_1".length;
const ID_KEY_END = ID_PREFIX + 11;

/** Where the id of a queue has the number, and where the id of an invocation has the key before. */
export const QUEUE_ID_PARTS = {
  keyStart: ID_PREFIX,
  keyEnd: ID_KEY_END,
  numberDigits: 22,
} as const;

/** Name of the lock that it needs; undefined if it needs none. */
export function lockNameOf({ target }: Pick<Queued, "target">): string | undefined {
  const isLocking = target.serviceType === "virtual-object" && target.handlerType === "exclusive";
  return isLocking ? `${target.service}/${target.key}` : undefined;
}

/** A number that the queue shares with no other. */
export function queueNumberOf(queued: Queued): bigint {
  const { id, target, limitKey = "" } = queued;
  const place = `${id.slice(ID_PREFIX, ID_KEY_END)}\0${target.service}`;
  const name = `${place}\0${lockNameOf(queued) ?? ""}\0${target.scope ?? ""}\0${limitKey}`;
  const bytes = allocateShared(utf8Length(name));
  writeUtf8(name, bytes, 0);
  return xxh3(bytes);
}

export function queueIdOf(queued: Queued): string {
  const number = String(queueNumberOf(queued)).padStart(QUEUE_ID_PARTS.numberDigits, "0");
  return `vq_1${queued.id.slice(ID_PREFIX, ID_KEY_END)}${number}`;
}

/** Reads the number of a queue from its id; undefined if nothing has such an id. */
export function queueNumberIn(id: string): bigint | undefined {
  const digits = /^vq_1\w{11}(\d{22})$/.exec(id)?.[1];
  return digits === undefined ? undefined : BigInt(digits);
}
