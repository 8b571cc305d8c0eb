/** Queries that nodes send to the leader of a partition. They only read, and may be repeated. */
import type { Clock, Scheduler } from "#base/clock";
import type { NodeRpcServiceName } from "#base/service-table";
import type { Codec } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { InvocationChanges } from "../changed-ids/invocation-notifier.ts";
import type { PartitionLeader } from "../leadership/partition-leader.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { IndexWatchService } from "../sql-index-feed/watch-service.ts";
import type { Inspector } from "./inspectors.ts";

/** Every query names its partition. */
export interface PartitionQueryRequest {
  readonly partitionId: number;
}

/**
 * One kind of query: its wire format, and how the leader handles it. Nodes of different versions
 * query each other, so the service name must not change and field numbers are never reused.
 */
export interface LeaderQuery<Request extends PartitionQueryRequest, Answer> {
  readonly service: NodeRpcServiceName;
  readonly request: Codec<Request>;
  readonly answer: Codec<Answer>;
  /**
   * Handles the query. If it rejects with `PARTITION_NOT_LEADER`, the caller tries another node.
   */
  find(request: Request, context: LeaderQueryContext): Promise<Answer>;
}

/** The parts of a node that query handlers use. */
export interface LeaderQueryNode {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly changes: InvocationChanges;
  readonly inspectors: ReadonlyMap<string, Inspector>;
  /** Serves other nodes' polls for changes, with which they update their SQL index. */
  readonly watches: IndexWatchService;
  attemptOf(id: InvocationId): InvocationAttemptStatus | undefined;
  tables(partitionId: number): PartitionTables;
  /** Flushes applied records, so that they can be read from the engine. */
  flush(): Promise<void>;
}

/** Context of a query handler: the leading node, its replica and the caller. */
export interface LeaderQueryContext {
  readonly node: LeaderQueryNode;
  readonly processor: PartitionProcessor;
  /** Id of the calling node, which may be this node. */
  readonly callerNodeId: number;
  /** Aborts when the caller has left. */
  readonly signal: AbortSignal;
}

/**
 * Returns the leader role of a replica.
 *
 * @throws ServerError `PARTITION_NOT_LEADER`
 */
export function requireLeader({ leader, partitionId }: PartitionProcessor): PartitionLeader {
  if (leader !== undefined) return leader;
  throw notLeaderError(partitionId);
}

export function notLeaderError(partitionId: number): ServerError {
  const text = `Partition ${partitionId} is led elsewhere`;
  return new ServerError("PARTITION_NOT_LEADER", text, { details: { partitionId } });
}
