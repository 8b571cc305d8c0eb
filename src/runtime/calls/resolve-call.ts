/**
 * Where a call becomes an invocation, whichever way it came in: the target, the id, and how long it
 * is kept. It has two halves, since an edge refuses a bad target before it reads the body.
 */
import { assertPresent } from "#base/assert";
import type { Clock } from "#base/clock";
import type { Random } from "#base/random";
import {
  deriveInvocationId,
  formatUlid,
  type InvocationId,
  type InvocationTarget,
  mintInvocationId,
  type Retention,
  SERVICE_BUCKET_COUNT,
  serviceBucketOf,
  ULID_RANDOM_BYTES,
  ulidFromParts,
} from "#core/model/index";
import type { HandlerEntry } from "./handler-cache.ts";
import { type Checked, checkLimitKey, checkScope, type FlowFeatures } from "./scope-checks.ts";

/** Which instance of a service is called. */
export interface Instance {
  /** Undefined exactly for plain services. */
  readonly key: string | undefined;
  readonly scope: string | undefined;
}

/** The target of a call of this handler. */
export function resolveTarget(
  { plainTarget }: HandlerEntry,
  { key, scope }: Instance,
  features: FlowFeatures,
): Checked<InvocationTarget> {
  if (scope === undefined) {
    return { ok: true, value: key === undefined ? plainTarget : { ...plainTarget, key } };
  }
  const checked = checkScope(scope, plainTarget.serviceType, features);
  return checked.ok ? { ok: true, value: { ...plainTarget, key, scope: checked.value } } : checked;
}

/** What callers say about a call besides its target. */
export interface CallDetails {
  /** Ignored for the run of a workflow, which its key identifies. */
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  /**
   * Whether the caller may not hear of the outcome. Its call then gets an idempotency key if it has
   * none: the outcome is kept, and a retry inside the cluster cannot run it twice.
   */
  readonly mayMissOutcome: boolean;
  /** Chooses the partition where nothing else does, instead of chance. */
  readonly bucket?: number;
}

/** What follows for the new invocation. */
export interface CallResolution {
  readonly id: InvocationId;
  /** The id was minted just now: nothing can exist under it. */
  readonly isFresh: boolean;
  readonly idempotencyKey: string | undefined;
  readonly limitKey: string | undefined;
  readonly retention: Retention;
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

/** Resolves a call whose target is known. */
export function resolveCall(
  entry: HandlerEntry,
  { target, details }: { readonly target: InvocationTarget; readonly details: CallDetails },
  sources: IdSources,
): Checked<CallResolution> {
  const limitKey = checkLimitKey(details.limitKey, target.scope);
  if (!limitKey.ok) return limitKey;
  const { id, isFresh, idempotencyKey } = identify(target, details, sources);
  const { retention, retentionWithKey } = entry;
  const value = {
    id,
    isFresh,
    idempotencyKey,
    limitKey: limitKey.value,
    retention: idempotencyKey === undefined ? retention : retentionWithKey,
  };
  return { ok: true, value };
}

type Identity = Pick<CallResolution, "id" | "isFresh" | "idempotencyKey">;

/** Each ULID becomes a text before the next is made. */
const ulidBytes = new Uint8Array(16);

function identify(
  target: InvocationTarget,
  details: CallDetails,
  { clock, random, partitions }: IdSources,
): Identity {
  const idempotencyKey = target.handlerType === "workflow" ? undefined : details.idempotencyKey;
  const derived = deriveInvocationId({ target, idempotencyKey });
  if (derived !== undefined) return { id: derived, idempotencyKey, isFresh: false };
  const isSpread = target.key === undefined && target.scope === undefined;
  const home = isSpread ? partitions?.homeBuckets(target.service) : undefined;
  const ulid = ulidFromParts(clock.nowMs(), random.nextBytes(ULID_RANDOM_BYTES), ulidBytes);
  if (!details.mayMissOutcome || target.serviceType === "workflow") {
    const id = mintInvocationId(target, details.bucket ?? chooseBucket(random, home), ulid);
    return { id, idempotencyKey: undefined, isFresh: true };
  }
  let generatedKey = formatUlid(ulid);
  if (isSpread && details.bucket !== undefined)
    generatedKey = keyInBucket(generatedKey, details.bucket);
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

/** The key with last digits that bring its call into a bucket, which takes 512 tries on average. */
function keyInBucket(key: string, bucket: number): string {
  const start = key.slice(0, -4);
  for (let digits = 1_000; ; digits++) {
    if (serviceBucketOf(start + digits) === bucket) return start + digits;
  }
}
