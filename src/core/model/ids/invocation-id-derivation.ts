/** Derives invocation ids from the target and the idempotency key. */
import { writeUtf8 } from "#base/utf8";
import { sha256 } from "../encoding/sha256.ts";
import { type InvocationTarget, isWorkflowRun } from "../invocation-target.ts";
import type { InvocationId } from "./id-types.ts";
import { invocationIdFromParts } from "./invocation-id.ts";
import { serviceBucketOf, writePartitionKey } from "./partition-key.ts";

const partitionKey = new Uint8Array(8);
const digest = new Uint8Array(32);
/**
 * Scratch buffer for the UTF-8 input of the id's hash, large enough for nearly all calls. Using a
 * `TextEncoder` instead would double the time to derive an id.
 */
const scratch = new Uint8Array(1024);

/** The values from which a deterministic invocation id is derived. */
export interface InvocationIdentity {
  readonly target: InvocationTarget;
  readonly idempotencyKey: string | undefined;
}

/**
 * Derives the deterministic id of a workflow run or of a call with an idempotency key. Returns
 * undefined for all other calls, which get their id from `mintInvocationId`.
 */
export function deriveInvocationId(identity: InvocationIdentity): InvocationId | undefined {
  const { target, idempotencyKey } = identity;
  const parts = identityParts(target, idempotencyKey);
  if (parts === undefined) return undefined;
  const spread = target.scope === undefined && target.key === undefined;
  const bucket = spread && idempotencyKey !== undefined ? serviceBucketOf(idempotencyKey) : 0;
  writePartitionKey(target, bucket, partitionKey);
  const bytes = parts.length * 3 <= scratch.length ? scratch : new Uint8Array(parts.length * 3);
  const end = writeUtf8(parts, bytes, 0);
  return invocationIdFromParts(partitionKey, sha256(bytes.subarray(0, end), digest));
}

function identityParts(
  target: InvocationTarget,
  idempotencyKey: string | undefined,
): string | undefined {
  const { service, handler, key, scope } = target;
  const scopePart = scope === undefined ? "" : `,${scope}`;
  if (isWorkflowRun(target)) return `wf${scopePart},${service},${key ?? ""}`;
  if (idempotencyKey === undefined) return undefined;
  const keyPart = key === undefined ? "" : `,${key}`;
  return `ik${scopePart},${service}${keyPart},${handler},${idempotencyKey}`;
}

/**
 * Makes a fresh id for an invocation that has no deterministic id.
 *
 * @param bucket uniform in `[0, SERVICE_BUCKET_COUNT)`; used for plain services without a scope
 * @param ulid 16 bytes, never used before
 */
export function mintInvocationId(
  target: InvocationTarget,
  bucket: number,
  ulid: Uint8Array,
): InvocationId {
  writePartitionKey(target, bucket, partitionKey);
  return invocationIdFromParts(partitionKey, ulid);
}
