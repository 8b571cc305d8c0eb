/**
 * Inspectors evaluate queries on the node that leads a partition, so only results cross the
 * network.
 */

import { decodeJson } from "#base/json-bytes";
import type { InvocationId, InvocationStatus } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import { attemptStatusOf } from "#runtime/invoker/retries/stored-retry";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { AppBoundGate } from "../leadership/app-bound-gate.ts";
import {
  type LeaderQueryContext,
  notLeaderError,
  type PartitionQueryRequest,
  requireLeader,
} from "./leader-query.ts";

/** An inspector's access to a partition that this node leads. */
export interface InspectedPartition {
  readonly partitionId: number;
  readonly appBound: AppBoundGate;
  /** Runs a function on the in-memory tables. It must only read, and may be run more than once. */
  read<T>(query: (state: PartitionState) => T): Promise<T>;
  /** Like `read`, but the function sees contents as they are stored, possibly encrypted. */
  readStored<T>(query: (state: PartitionState) => T): T | Promise<T>;
  /** Flushes, and returns the tables on disk with everything that was applied before the call. */
  tables(): Promise<PartitionTables>;
  /** @param stored stands in if no invoker has the invocation, as during a long back-off */
  attemptOf(
    id: InvocationId,
    stored: InvocationStatus | undefined,
  ): InvocationAttemptStatus | undefined;
}

/**
 * Handles one kind of query.
 *
 * @param request a JSON value, possibly from a node that runs another version
 * @returns bytes or a JSON value; undefined if there is no result
 */
export type Inspector = (partition: InspectedPartition, request: unknown) => Promise<unknown>;

/** A query for one of the inspectors. */
export interface InspectionRequest extends PartitionQueryRequest {
  /** Name of the inspector. */
  readonly name: string;
  /** Any JSON value. */
  readonly request: unknown;
}

export interface LeaderTimeoutOption {
  /**
   * Timeout for finding a leader that responds. Defaults to the timeout that invocation requests
   * use. Not sent to the leader.
   */
  readonly leaderTimeoutMs?: number | undefined;
}

/** Sends queries to the inspectors of partition leaders, on any node. */
export interface InspectorClient {
  readonly allPartitionIds: readonly number[];
  /** Ids of the partitions that have a replica on this node. */
  readonly partitionIds: readonly number[];
  partitionOf(id: InvocationId): number;
  partitionOfKey(partitionKey: bigint): number;
  /** Resolves with undefined if there is no result. Rejects like other requests to partitions. */
  inspect(request: InspectionRequest & LeaderTimeoutOption): Promise<Uint8Array | undefined>;
}

/**
 * Sends a request to an inspector on the partition's leader, and decodes its JSON answer. The
 * inspector must always return a value: call `inspect` for one that returns bytes or undefined.
 */
export async function queryInspector<Answer>(
  partitions: Pick<InspectorClient, "inspect">,
  request: InspectionRequest & LeaderTimeoutOption,
): Promise<Answer> {
  return decodeJson<Answer>((await partitions.inspect(request)) ?? new Uint8Array(0));
}

/**
 * Runs the requested inspector. Rejects with `PARTITION_NOT_LEADER` if this node does not lead, and
 * also while the inspector is not registered yet.
 */
export async function runInspector(
  { partitionId, name, request }: InspectionRequest,
  { node, processor }: LeaderQueryContext,
): Promise<{ readonly answer: Uint8Array | undefined }> {
  const inspector = node.inspectors.get(name);
  if (inspector === undefined) throw notLeaderError(partitionId);
  const leader = requireLeader(processor);
  await leader.confirm();
  const partition: InspectedPartition = {
    partitionId,
    appBound: leader.appBound,
    read: async (query) => processor.store.read(query),
    readStored: (query) => processor.store.readStored(query),
    tables: async () => {
      await node.flush();
      return node.tables(partitionId);
    },
    attemptOf: (id, stored) => attemptStatusOf(stored, node.attemptOf(id)),
  };
  const answer = await inspector(partition, request);
  const isPlain = answer === undefined || answer instanceof Uint8Array;
  return { answer: isPlain ? answer : Buffer.from(JSON.stringify(answer)) };
}
