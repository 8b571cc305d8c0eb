/** Partition keys: how targets are spread over partitions. */

import { writeUtf8 } from "#base/utf8";
import { xxh3Into, xxh3Low32 } from "../encoding/xxh3.ts";
import type { InvocationTarget } from "../invocation-target.ts";
import { readUint64BigEndian } from "./invocation-id.ts";

/** Buckets over which the invocations of a plain service are spread. */
export const SERVICE_BUCKET_COUNT = 512;

const STRING_END = 0xff;
const DIGIT_ZERO = 0x30;
const SCRATCH_BYTES = 4096;
const scratch = new Uint8Array(SCRATCH_BYTES);

/** Partition key of a keyed service instance without a scope. */
export function keyedPartitionKey(key: string): bigint {
  return asBigint((target) => hashString(key, target));
}

/** Partition key of everything in a scope. */
export function scopePartitionKey(scope: string): bigint {
  return keyedPartitionKey(scope);
}

/** Partition key of a bucket of a plain service without a scope. */
export function servicePartitionKey(service: string, bucket: number): bigint {
  return asBigint((target) => hashServiceBucket(service, bucket, target));
}

/**
 * Hashes an idempotency key to one of the buckets that spread a plain service's calls over the
 * partitions.
 */
export function serviceBucketOf(idempotencyKey: string): number {
  const bytes = scratchFor(idempotencyKey.length);
  const end = writeString(idempotencyKey, bytes, 0);
  return xxh3Low32(bytes, 0, end) % SERVICE_BUCKET_COUNT;
}

/**
 * Replaces the last four characters of an idempotency key with digits that put it into the given
 * bucket. That takes 512 tries on average, so each try rewrites only the bytes of the digits.
 */
export function idempotencyKeyForBucket(idempotencyKey: string, bucket: number): string {
  const bytes = scratchFor(idempotencyKey.length);
  const end = writeString(idempotencyKey, bytes, 0);
  for (let digits = 1_000; digits < 10_000; digits++) {
    for (let rest = digits, at = end - 2; rest > 0; rest = Math.floor(rest / 10)) {
      bytes[at--] = DIGIT_ZERO + (rest % 10);
    }
    if (xxh3Low32(bytes, 0, end) % SERVICE_BUCKET_COUNT === bucket) {
      return idempotencyKey.slice(0, -4) + digits;
    }
  }
  return idempotencyKeyForBucket(`${idempotencyKey}0`, bucket);
}

/**
 * Writes the partition key of a target, eight bytes big-endian, at the start of `output`.
 *
 * @param bucket bucket of a plain service without a scope; ignored for all others
 */
export function writePartitionKey(
  target: InvocationTarget,
  bucket: number,
  output: Uint8Array,
): void {
  if (target.scope !== undefined) hashString(target.scope, output);
  else if (target.key !== undefined) hashString(target.key, output);
  else hashServiceBucket(target.service, bucket, output);
}

/** Writes the partition key of a keyed instance without a scope, eight bytes big-endian. */
export function writeKeyedPartitionKey(key: string, output: Uint8Array): void {
  hashString(key, output);
}

function hashString(value: string, target: Uint8Array): void {
  const bytes = scratchFor(value.length);
  const end = writeString(value, bytes, 0);
  xxh3Into(bytes, { start: 0, end }, { target, offset: 0 });
}

function hashServiceBucket(service: string, bucket: number, target: Uint8Array): void {
  const bytes = scratchFor(service.length + 32);
  const end = writeString("unscoped/service", bytes, writeString(service, bytes, 0));
  for (let i = 2; i < 8; i++) bytes[end + i] = 0;
  bytes[end] = bucket & 0xff;
  bytes[end + 1] = bucket >>> 8;
  xxh3Into(bytes, { start: 0, end: end + 8 }, { target, offset: 0 });
}

/** Returns a buffer for a string of `length` UTF-16 units. Only long strings allocate a new one. */
function scratchFor(length: number): Uint8Array {
  const needed = length * 3 + 1;
  return needed <= SCRATCH_BYTES ? scratch : new Uint8Array(needed);
}

function writeString(value: string, bytes: Uint8Array, start: number): number {
  const end = writeUtf8(value, bytes, start);
  bytes[end] = STRING_END;
  return end + 1;
}

function asBigint(hash: (target: Uint8Array) => void): bigint {
  const target = new Uint8Array(8);
  hash(target);
  return readUint64BigEndian(target, 0);
}
