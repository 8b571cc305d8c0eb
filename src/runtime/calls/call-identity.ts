/** The id of a new invocation, which also decides its partition. */
import { assertPresent } from "#base/assert";
import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import {
  deriveInvocationId,
  formatUlid,
  type InvocationId,
  type InvocationTarget,
  keyInBucket,
  mintInvocationId,
  SERVICE_BUCKET_COUNT,
  serviceBucketOf,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";

/** The parts of a call that decide its id. */
export interface IdDetails {
  readonly target: InvocationTarget;
  /** Ignored for the run of a workflow, which its key identifies. */
  readonly idempotencyKey: string | undefined;
  /**
   * Whether the caller may not hear of the outcome. Its call then gets an idempotency key if it has
   * none: the outcome is kept, and a retry inside the cluster cannot run it twice.
   */
  readonly mayMissOutcome: boolean;
}

export interface CallIdentity {
  readonly id: InvocationId;
  /** The id was minted just now: nothing can exist under it. */
  readonly isFresh: boolean;
  readonly idempotencyKey: string | undefined;
}

/** Where fresh ids come from. */
export interface IdSources {
  readonly clock: Clock;
  readonly random: Random;
  /** Left out where calls may go anywhere. */
  readonly partitions?: Home;
}

/** Knows which calls stay with the node that took them. */
export interface Home {
  /**
   * Buckets of a plain service whose partitions are led here, one byte each, which is 1 for them;
   * undefined if its next call may go anywhere.
   */
  homeBuckets(service: string): Uint8Array | undefined;
}

/** Each ULID becomes a text before the next is made. */
const ulidBytes = new Uint8Array(16);

/** @param bucket chooses the partition where nothing else does, instead of chance */
export function identify(
  details: IdDetails,
  bucket: number | undefined,
  { clock, random, partitions }: IdSources,
): CallIdentity {
  const { target } = details;
  const idempotencyKey = target.handlerType === "workflow" ? undefined : details.idempotencyKey;
  const derived = deriveInvocationId({ target, idempotencyKey });
  if (derived !== undefined) return { id: derived, idempotencyKey, isFresh: false };
  const isSpread = target.key === undefined && target.scope === undefined;
  const home = isSpread ? partitions?.homeBuckets(target.service) : undefined;
  const ulid = ulidFromParts(clock.nowMs(), random.nextBytes(ULID_RANDOM_BYTES), ulidBytes);
  if (!details.mayMissOutcome || target.serviceType === "workflow") {
    const id = mintInvocationId(target, bucket ?? chooseBucket(random, home), ulid);
    return { id, idempotencyKey: undefined, isFresh: true };
  }
  let generatedKey = formatUlid(ulid);
  if (isSpread && bucket !== undefined) generatedKey = keyInBucket(generatedKey, bucket);
  else if (home !== undefined) generatedKey = keyAtHome(generatedKey, home);
  const id = assertPresent(
    deriveInvocationId({ target, idempotencyKey: generatedKey }),
    "an idempotency key determines the invocation id",
  );
  return { id, idempotencyKey: generatedKey, isFresh: true };
}

/** Tries for an id whose partition is led here; after that the call goes to another node. */
const HOME_TRIES_MAX = 64;

function chooseBucket(random: Random, home: Uint8Array | undefined): number {
  let bucket = random.nextBelow(SERVICE_BUCKET_COUNT);
  for (let tries = 1; home?.[bucket] === 0 && tries < HOME_TRIES_MAX; tries++) {
    bucket = random.nextBelow(SERVICE_BUCKET_COUNT);
  }
  return bucket;
}

/** The key with other last digits, if that brings its call home. */
function keyAtHome(key: string, home: Uint8Array): string {
  if (home[serviceBucketOf(key)] === 1) return key;
  const start = key.slice(0, -2);
  for (let tries = 1; tries < HOME_TRIES_MAX; tries++) {
    const other = start + tries.toString().padStart(2, "0");
    if (home[serviceBucketOf(other)] === 1) return other;
  }
  return key;
}
