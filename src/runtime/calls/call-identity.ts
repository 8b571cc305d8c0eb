/** The id of a new invocation, which also decides its partition. */
import { assertPresent } from "#base/assert";
import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import {
  deriveInvocationId,
  formatUlid,
  type InvocationId,
  type InvocationTarget,
  idempotencyKeyForBucket,
  mintInvocationId,
  SERVICE_BUCKET_COUNT,
  serviceBucketOf,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import { storedIdempotencyKey } from "#core/model/security/end-user-keys";

/** The parts of a call that decide its id. */
export interface CallIdInputs {
  readonly target: InvocationTarget;
  /** Ignored for a workflow run, since the workflow key already identifies the run. */
  readonly idempotencyKey: string | undefined;
  /**
   * True if the response to the call may get lost. A call without an idempotency key then gets a
   * generated one, unless it goes to a workflow, so that its result is retained and a retry inside
   * the cluster cannot run it twice.
   */
  readonly mayMissOutcome: boolean;
  /** Set for an end user's call. Its idempotency key, given or generated, begins with this. */
  readonly keyPrefix?: string | undefined;
  /**
   * The call prefers the partition of this invocation, its caller, if nothing else determines one.
   * Its start and its result then need no log records of their own.
   */
  readonly beside?: InvocationId | undefined;
}

export interface CallIdentity {
  readonly id: InvocationId;
  /** True if the id was just generated, so no invocation with it can exist. */
  readonly isFresh: boolean;
  readonly idempotencyKey: string | undefined;
}

/** The dependencies for generating invocation ids. */
export interface CallIdDependencies {
  readonly clock: Clock;
  readonly random: Random;
  /** Reports the partitions that this node leads. If it is omitted, new ids do not prefer them. */
  readonly partitions?: LocalBucketSource;
}

/** Lets a node choose ids in partitions that it leads, so that calls need not be forwarded. */
export interface LocalBucketSource {
  /**
   * Returns one byte per hash bucket of an unkeyed service: 1 if this node leads the bucket's
   * partition. Returns undefined if the service's next call may go to any partition.
   */
  localBuckets(service: string): Uint8Array | undefined;
  /** See `LocalBuckets.nextBeside`. Only the calls of handlers need it. */
  bucketsBeside?(service: string, callerId: InvocationId): readonly number[] | undefined;
}

/** A shared buffer. Each ULID is formatted as a string before the next is generated. */
const ulidBytes = new Uint8Array(16);

/**
 * Derives or generates the id of a call.
 * @param givenBucket selects the partition if nothing else determines it; undefined picks one
 */
export function identifyCall(
  details: CallIdInputs,
  givenBucket: number | undefined,
  { clock, random, partitions }: CallIdDependencies,
): CallIdentity {
  const { target, idempotencyKey: given, keyPrefix, beside } = details;
  const isKeyed = target.handlerType !== "workflow" && given !== undefined;
  const idempotencyKey = isKeyed ? storedIdempotencyKey(given, keyPrefix) : undefined;
  const derived = deriveInvocationId({ target, idempotencyKey });
  if (derived !== undefined) return { id: derived, idempotencyKey, isFresh: false };
  const isSpread = target.key === undefined && target.scope === undefined;
  const near = isSpread && beside ? partitions?.bucketsBeside?.(target.service, beside) : undefined;
  const bucket = givenBucket ?? near?.[random.nextBelow(near.length)];
  const localBuckets = isSpread && !near ? partitions?.localBuckets(target.service) : undefined;
  const ulid = ulidFromParts(clock.nowMs(), random.nextBytes(ULID_RANDOM_BYTES), ulidBytes);
  if (!details.mayMissOutcome || (target.serviceType === "workflow" && keyPrefix === undefined)) {
    const id = mintInvocationId(target, bucket ?? chooseBucket(random, localBuckets), ulid);
    return { id, idempotencyKey: undefined, isFresh: true };
  }
  let generatedKey = (keyPrefix ?? "") + formatUlid(ulid);
  if (isSpread && bucket !== undefined)
    generatedKey = idempotencyKeyForBucket(generatedKey, bucket);
  else if (localBuckets !== undefined) generatedKey = keyInLocalBucket(generatedKey, localBuckets);
  const id = assertPresent(
    deriveInvocationId({ target, idempotencyKey: generatedKey }),
    "an idempotency key determines the invocation id",
  );
  return { id, idempotencyKey: generatedKey, isFresh: true };
}

/**
 * Maximum of tries to generate an id in a partition that this node leads. After that, the call goes
 * to another node.
 */
const LOCAL_TRIES_MAX = 64;

function chooseBucket(random: Random, localBuckets: Uint8Array | undefined): number {
  let bucket = random.nextBelow(SERVICE_BUCKET_COUNT);
  for (let tries = 1; localBuckets?.[bucket] === 0 && tries < LOCAL_TRIES_MAX; tries++) {
    bucket = random.nextBelow(SERVICE_BUCKET_COUNT);
  }
  return bucket;
}

/**
 * Varies a generated idempotency key's last two digits until it hashes to a partition that this
 * node leads. If none does, returns the key unchanged.
 */
function keyInLocalBucket(key: string, localBuckets: Uint8Array): string {
  if (localBuckets[serviceBucketOf(key)] === 1) return key;
  const start = key.slice(0, -2);
  for (let tries = 1; tries < LOCAL_TRIES_MAX; tries++) {
    const other = start + tries.toString().padStart(2, "0");
    if (localBuckets[serviceBucketOf(other)] === 1) return other;
  }
  return key;
}
