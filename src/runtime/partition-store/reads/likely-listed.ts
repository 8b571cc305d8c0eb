/**
 * Finds the invocations that a list most likely shows first, with a bounded number of reads. No
 * table orders invocations by time or status, so the result may lack any of them.
 */
import { decode } from "#base/wire-codec";
import { type InvocationId, invocationIdToBytes } from "#core/model/index";
import { inboxItemCodec, statusCodec } from "#core/records/row-codec";
import type { AnyTimer, RetentionExpiry } from "#core/state-machine/index";
import type { KeyValueReader } from "#engine";
import {
  invocationIdOfKey,
  invocationKey,
  prefixEnd,
  sequenceKey,
  TABLES,
  tablePrefix,
} from "../keys.ts";
import { readTimerKey } from "../rows/timer-keys.ts";

/** The most rows of one read. */
export const LIKELY_ROWS_MAX = 128;
/** This many expiries at each end of their table show which retentions are in use. */
const SAMPLED_EXPIRIES = 16;
const RETENTIONS_MAX = 4;
const INBOX_BYTES_MAX = 1024 * 1024;

/** Returns the 24-byte ids of a partition's lately ended and probably unfinished invocations. */
export async function findLikelyListedIds(
  reader: KeyValueReader,
  partitionId: number,
  nowMs: number,
): Promise<readonly Uint8Array[]> {
  const ended = await findLatelyEnded(reader, partitionId, nowMs);
  const unfinished = await findProbablyUnfinished(reader, partitionId);
  return [...new Set([...ended, ...unfinished])].map((id) => invocationIdToBytes(id));
}

/** Reads the beginning of each table in which unfinished invocations have rows. */
async function findProbablyUnfinished(reader: KeyValueReader, partitionId: number) {
  const first = (table: number, options: { keysOnly: true } | { bytesMax: number }) => {
    const start = tablePrefix(partitionId, table);
    return reader.scan({ start, end: prefixEnd(start) }, { limit: LIKELY_ROWS_MAX, ...options });
  };
  const ids: InvocationId[] = [];
  for (const table of [TABLES.invoked, TABLES.event, TABLES.journal]) {
    for (const { key } of await first(table, { keysOnly: true })) ids.push(invocationIdOfKey(key));
  }
  for (const { key } of await first(TABLES.timer, { keysOnly: true })) {
    const timer = readTimerKey<AnyTimer>(key);
    if ("invocationId" in timer) ids.push(timer.invocationId);
  }
  for (const { value } of await first(TABLES.inbox, { bytesMax: INBOX_BYTES_MAX })) {
    const item = decode(inboxItemCodec, value);
    if (item.kind === "invocation") ids.push(item.invocationId);
  }
  return ids;
}

/**
 * An invocation expires one retention after its end. So the latest ones of each retention are just
 * before the present time plus that retention.
 */
async function findLatelyEnded(reader: KeyValueReader, partitionId: number, nowMs: number) {
  const start = tablePrefix(partitionId, TABLES.expiry);
  const read = async (end: Uint8Array, limit: number, reverse = true) => {
    const rows = await reader.scan({ start, end }, { limit, reverse, keysOnly: true });
    return rows.map(({ key }) => readTimerKey<RetentionExpiry>(key));
  };
  const last = await read(prefixEnd(start), SAMPLED_EXPIRIES);
  const first = await read(prefixEnd(start), SAMPLED_EXPIRIES, false);
  const statuses = tablePrefix(partitionId, TABLES.invocation);
  const retentionsMs = new Set<number>();
  for (const { invocationId, timeMs } of [...last, ...first]) {
    const row = await reader.get(invocationKey(statuses, invocationId));
    const status = row && decode(statusCodec, row);
    if (status?.kind === "completed") retentionsMs.add(timeMs - status.completedAtMs);
  }
  const ids: InvocationId[] = [];
  for (const retentionMs of [...retentionsMs].slice(0, RETENTIONS_MAX)) {
    const end = sequenceKey(start, Math.min(nowMs + retentionMs + 1, Number.MAX_SAFE_INTEGER));
    for (const { invocationId } of await read(end, LIKELY_ROWS_MAX)) ids.push(invocationId);
  }
  return ids;
}
