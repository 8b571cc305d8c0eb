/**
 * A handle names a slow call: `{invocation id}.{time}.{signature}`. It is signed because the id of
 * a workflow or an idempotent call can be guessed, and short because a model has to copy it.
 */
import { timingSafeEqual } from "node:crypto";
import type { InvocationId } from "#core/model/index";

export type Sign = (text: string) => string;

const HANDLE = /^(\w{1,64})\.([\da-z]{1,10})\.([\w-]{24})$/;
/** The allowed clock skew between the node that made a handle and the partition's leader. */
const SKEW_MS = 60_000;

export function createHandle(
  call: {
    readonly id: InvocationId;
    readonly scope: string | undefined;
    readonly madeAtMs: number;
  },
  sign: Sign,
): string {
  const named = `${call.id}.${Math.ceil(call.madeAtMs / 1_000).toString(36)}`;
  return `${named}.${sign(`handle ${named} ${call.scope ?? ""}`)}`;
}

/**
 * Returns undefined unless this cluster made the handle in this scope. An invocation that was
 * created after `createdByMs` is another call, which reuses the id.
 */
export function readHandle(handle: string, scope: string | undefined, sign: Sign) {
  const [, id, time = "", signature = ""] = HANDLE.exec(handle.trim()) ?? [];
  if (id === undefined) return undefined;
  const expected = sign(`handle ${id}.${time} ${scope ?? ""}`);
  if (!timingSafeEqual(Buffer.from(signature), Buffer.from(expected))) return undefined;
  return { id: id as InvocationId, createdByMs: Number.parseInt(time, 36) * 1_000 + SKEW_MS };
}
