import type { ByteBudget } from "#async/byte-budget";
import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import type { InvocationId } from "#core/model/index";
import type { CommandOf } from "#core/state-machine/index";
import type { BuiltInCalls, NodeInvoker } from "#runtime/invoker/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { SchemaView } from "#runtime/schema/index";
import type { Encryption } from "#security/encryption/index";
import type { InvocationNotifier } from "../changes/invocation-notifier.ts";
import type { DigestVerdict } from "../digest/compare-digests.ts";
import type { PartitionInspection } from "../inspection/inspectors.ts";
import type { PartitionMetrics } from "../partition-metrics.ts";
import type { PartitionTracer } from "../partition-tracer.ts";
import type { BackgroundPace } from "./background-pace.ts";
import type { KnownRules } from "./known-rules.ts";
import type { DeliveryOutcome, Handover } from "./outbox-shuffle.ts";

/** What leaders of all partitions of a node share. */
export interface LeaderServices {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly invoker: NodeInvoker;
  /** Reads the calls of streams in a journal, for a restart. */
  readonly builtIn?: BuiltInCalls | undefined;
  readonly pace: BackgroundPace;
  readonly cleanupIntervalMs: number;
  readonly metrics: PartitionMetrics;
  /** How contents are encrypted and opened; undefined if the cluster keeps them as they are. */
  encryption?(): Encryption | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: PartitionTracer | undefined;
  /** The readers that follow changes. */
  readonly changes: InvocationNotifier;
  /** Large requests that wait for room in the log. */
  readonly waitingRequests: ByteBudget;
  /** Messages to other partitions that are in memory. */
  readonly outboxMemory: ByteBudget;
  schema(): SchemaView;
  /** Stored format in which records may be written. */
  format(): number;
  partitionOf(id: InvocationId): number;
  readonly nodeId: number;
  /** How often replicas are compared; 0 does it on request only. */
  readonly digestIntervalMs: number;
  /** How busy this node is, from 0 to 1. */
  busyShare(): number;
  /** While the cluster is paused, the only services that run; otherwise undefined. */
  released(): ReadonlySet<string> | undefined;
  readonly rules: KnownRules;
  replicaNodes(partitionId: number): readonly number[];
  /** Hands messages to the leader of another partition, wherever it is. */
  deliver(partitionId: number, command: CommandOf<"deliver">, outcome: DeliveryOutcome): Handover;
  /** Invocations of a partition whose handlers are still at work for other nodes. */
  busyElsewhere(partitionId: number): Promise<ReadonlySet<InvocationId>>;
  /** Asks the leader of any partition, outside the log. */
  readonly inspect: PartitionInspection["inspect"];
  /** Digest of a replica at a log index; undefined if it has none. */
  digestOf(
    node: number,
    state: { readonly partitionId: number; readonly index: number },
  ): Promise<string | undefined>;
  /** What a replica here knows of the leader has changed. */
  onLeadership(partitionId: number): void;
  /** A replica here differs from the others: it has to be replaced. */
  onQuarantined(partitionId: number): void;
  /** Replicas were compared. */
  onDigestVerdict(partitionId: number, verdict: DigestVerdict, index: number): void;
  /** Writes the stores, so that tables can be read from the engine. */
  flush(): Promise<void>;
  /** Reads the engine's tables of one partition. */
  tables(partitionId: number): PartitionTables;
  /** Something failed that leaves this leader incomplete: it must not go on. */
  onLeaderFailed(partitionId: number, error: unknown): void;
}
