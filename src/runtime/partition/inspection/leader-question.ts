/** What nodes ask the leader of a partition: it only reads, and may be asked again. */
import type { Clock, Scheduler } from "#base/clock";
import type { ServiceName } from "#base/service-table";
import type { Codec } from "#base/wire-codec";
import { ServerError } from "#core/errors/index";
import type { InvocationId } from "#core/model/index";
import type { InvokerStatus } from "#runtime/invoker/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { InvocationChanges } from "../changes/invocation-notifier.ts";
import type { WatchService } from "../feed/watch-service.ts";
import type { PartitionLeader } from "../leadership/partition-leader.ts";
import type { PartitionProcessor } from "../processor.ts";
import type { Inspector } from "./inspectors.ts";

/** Every question names the partition that it is about. */
export interface Asked {
  readonly partitionId: number;
}

/**
 * One kind of question: how it travels, and how the leader answers it. Nodes of several builds ask
 * each other: the name stays, and numbers of fields are never reused.
 */
export interface LeaderQuestion<Request extends Asked, Answer> {
  readonly service: ServiceName;
  readonly request: Codec<Request>;
  readonly answer: Codec<Answer>;
  /** May reject with `PARTITION_NOT_LEADER`: another node is asked then. */
  find(request: Request, place: AskedPlace): Promise<Answer>;
}

/** What a node has to answer with. */
export interface AskedNode {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly changes: InvocationChanges;
  readonly inspectors: ReadonlyMap<string, Inspector>;
  /** Tells other nodes what they need for their copies. */
  readonly watches: WatchService;
  attemptOf(id: InvocationId): InvokerStatus | undefined;
  tables(partitionId: number): PartitionTables;
  /** Writes what is applied, so that it can be read from the engine. */
  flush(): Promise<void>;
}

/** The node that leads a partition, and who asks it. */
export interface AskedPlace {
  readonly node: AskedNode;
  readonly processor: PartitionProcessor;
  /** Node that asks; it may be the same. */
  readonly askedBy: number;
  /** Aborts when the caller has left. */
  readonly signal: AbortSignal;
}

/** @throws ServerError `PARTITION_NOT_LEADER` */
export function requireLeader({ leader, partitionId }: PartitionProcessor): PartitionLeader {
  if (leader !== undefined) return leader;
  throw notLeader(partitionId);
}

export function notLeader(partitionId: number): ServerError {
  const text = `Partition ${partitionId} is led elsewhere`;
  return new ServerError("PARTITION_NOT_LEADER", text, { details: { partitionId } });
}
