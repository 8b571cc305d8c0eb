/** Encrypts object state that was stored before encryption was enabled. */

import type { EncryptReply } from "#core/api-types/operators";
import { splitServiceInstanceKey, stateVersion } from "#core/model/index";
import { instancePartitionKey } from "#runtime/partition-store/index";
import type { PartitionHost } from "./index.ts";

/** Cursor from which encryption continues. The first request is empty. */
export interface EncryptStateCursor {
  readonly partition?: number;
  /** The last object that was examined. */
  readonly after?: string;
}

/** A request returns after about this long, with the cursor for the next request. */
const SLICE_MS = 2_000;
/**
 * The longest time that the encryption of one object's state waits for a running call on that
 * object to end.
 */
const CALL_MS = 500;
/**
 * Objects with more state than this are skipped, since rewriting it would stall the partition.
 * Their values are encrypted only when handlers write them again.
 */
const STATE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Rewrites the state of objects unchanged, which makes the leader encrypt it. If a call changes the
 * state concurrently, the call wins, and the values that it writes are encrypted.
 */
export async function encryptState(
  host: PartitionHost,
  { partition = 0, after }: EncryptStateCursor,
  nowMs: () => number,
): Promise<EncryptReply> {
  const endMs = nowMs() + SLICE_MS;
  const counts = { partitionCount: host.allPartitionIds.length, encrypted: 0, waiting: 0 };
  const partitionId = host.allPartitionIds[partition];
  if (partitionId === undefined) return counts;
  await host.flush();
  const { tables } = host.view(partitionId);
  for await (const instance of tables.plainInstances(after)) {
    const state: (readonly [string, Uint8Array])[] = [];
    let bytes = 0;
    for await (const { key, value } of tables.state(instance)) {
      state.push([key, value]);
      bytes += value.length;
    }
    if (bytes > STATE_BYTES_MAX) {
      counts.waiting++;
    } else {
      const { kind } = await host.requestByPartitionKey(instancePartitionKey(instance), {
        kind: "patch-state",
        ...splitServiceInstanceKey(instance),
        expectedVersion: stateVersion(new Map(state)),
        state,
        waitMs: CALL_MS,
      });
      if (kind === "done") counts.encrypted++;
      else counts.waiting++;
    }
    if (nowMs() > endMs) return { ...counts, after: instance };
  }
  return counts;
}
