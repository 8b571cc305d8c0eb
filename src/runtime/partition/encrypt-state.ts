/** Encrypts what objects have stored before there were keys. */

import type { EncryptReply } from "#core/api-types/operators";
import { splitInstance, stateVersion } from "#core/model/index";
import { instancePartitionKey } from "#runtime/partition-store/index";
import type { PartitionHost } from "./index.ts";

/** Says where to continue. The first request is empty. */
export interface EncryptRequest {
  readonly partition?: number;
  /** The last object that was looked at. */
  readonly after?: string;
}

/** One request answers after about so long, and says where the next one goes on. */
const SLICE_MS = 2_000;
/** How long to wait for the end of a call on an object. */
const CALL_MS = 500;
/** A larger state would hold up the partition: its handlers encrypt it, value by value. */
const STATE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Writes the state of objects again, as it is: the leader encrypts what it stores. A call that
 * changes the state meanwhile wins, and encrypts what it writes.
 */
export async function encryptState(
  host: PartitionHost,
  { partition = 0, after }: EncryptRequest,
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
        ...splitInstance(instance),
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
