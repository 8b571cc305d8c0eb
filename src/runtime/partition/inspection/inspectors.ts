/** Questions about a partition that are worked out where it is led, so that only answers travel. */

import { decodeJson } from "#base/json-bytes";
import type { InvocationId } from "#core/model/index";
import type { PartitionState } from "#core/state-machine/index";
import type { InvokerStatus } from "#runtime/invoker/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import { type Asked, type AskedPlace, notLeader, requireLeader } from "./leader-question.ts";

/** A partition that is led here. */
export interface InspectedPartition {
  readonly partitionId: number;
  /** Asks the tables in memory; the question only reads, and may be asked again. */
  read<T>(question: (state: PartitionState) => T): Promise<T>;
  /** Like `read`, but the question sees contents as they are stored, perhaps encrypted. */
  readStored<T>(question: (state: PartitionState) => T): T | Promise<T>;
  /** The tables on disk, with everything that is applied when it is called. */
  tables(): Promise<PartitionTables>;
  attemptOf(id: InvocationId): InvokerStatus | undefined;
}

/**
 * Answers one kind of question.
 *
 * @param request a JSON value; of another node, which may have another version
 * @returns bytes, or a JSON value; undefined if there is nothing
 */
export type Inspector = (partition: InspectedPartition, request: unknown) => Promise<unknown>;

/** A question for one of the inspectors. */
export interface InspectionRequest extends Asked {
  /** Name of the inspector. */
  readonly name: string;
  /** Any JSON value. */
  readonly request: unknown;
}

export interface Patience {
  /** How long the node waits for a leader that answers, if not as long as for calls; not sent. */
  readonly patienceMs?: number | undefined;
}

/** Puts questions to leaders, wherever they are. */
export interface PartitionInspection {
  readonly allPartitionIds: readonly number[];
  /** Those with a replica on this node. */
  readonly partitionIds: readonly number[];
  partitionOf(id: InvocationId): number;
  partitionOfKey(partitionKey: bigint): number;
  /** Resolves with undefined if there is nothing; rejects like other requests to partitions. */
  inspect(request: InspectionRequest & Patience): Promise<Uint8Array | undefined>;
}

/**
 * Sends a request to an inspector on the partition's leader, and decodes its JSON answer. The
 * inspector must always return a value: call `inspect` for one that returns bytes or undefined.
 */
export async function askLeader<Answer>(
  partitions: Pick<PartitionInspection, "inspect">,
  request: InspectionRequest & Patience,
): Promise<Answer> {
  return decodeJson<Answer>((await partitions.inspect(request)) ?? new Uint8Array(0));
}

/** Rejects with `PARTITION_NOT_LEADER` also while the node is not ready to answer. */
export async function findInspected(
  { partitionId, name, request }: InspectionRequest,
  { node, processor }: AskedPlace,
): Promise<{ readonly answer: Uint8Array | undefined }> {
  const inspector = node.inspectors.get(name);
  if (inspector === undefined) throw notLeader(partitionId);
  await requireLeader(processor).confirm();
  const partition: InspectedPartition = {
    partitionId,
    read: async (question) => processor.store.read(question),
    readStored: (question) => processor.store.readStored(question),
    tables: async () => {
      await node.flush();
      return node.tables(partitionId);
    },
    attemptOf: (id) => node.attemptOf(id),
  };
  const answer = await inspector(partition, request);
  const isPlain = answer === undefined || answer instanceof Uint8Array;
  return { answer: isPlain ? answer : Buffer.from(JSON.stringify(answer)) };
}
