import type { ByteBudget } from "#async/byte-budget";
import type { Clock, Scheduler } from "#base/clock";
import type { Random } from "#base/random";
import type { InvocationId } from "#core/model/index";
import type { CommandOf, Effect } from "#core/state-machine/index";
import type { BuiltInCallParser, NodeInvoker } from "#runtime/invoker/index";
import type { PartitionTables } from "#runtime/partition-store/index";
import type { SchemaView } from "#runtime/schema/index";
import type { Encryption } from "#security/encryption/index";
import type { InvocationNotifier } from "../changed-ids/invocation-notifier.ts";
import type { PartitionReply } from "../client.ts";
import type { DigestVerdict } from "../digest/compare-digests.ts";
import type { ReplicaDigest } from "../digest/digester.ts";
import type { InspectorClient } from "../inspection/inspectors.ts";
import type { PartitionMetrics } from "../partition-metrics.ts";
import type { PartitionTracer } from "../partition-tracer.ts";
import type { PartitionPeers } from "../routing/partition-router.ts";
import type { ScanBudget } from "../scan-budget.ts";
import type { BackgroundThrottle } from "./background-pace.ts";
import type { BusyHandlers } from "./busy-handlers.ts";
import type { PartitionRuleCache } from "./known-rules.ts";
import type { OutboxMemory } from "./outbox-queue.ts";
import type { DeliveryAcceptance, DeliveryCallbacks } from "./outbox-shuffle.ts";

/** Dependencies that all partition leaders on a node share. */
export interface LeaderServices {
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly invoker: NodeInvoker;
  /** Decodes the built-in stream calls in a journal, for a restart. */
  readonly builtIn?: BuiltInCallParser | undefined;
  readonly pace: BackgroundThrottle;
  readonly cleanupIntervalMs: number;
  readonly metrics: PartitionMetrics;
  /** Returns the encryption for contents, or undefined if the cluster stores them unencrypted. */
  encryption?(): Encryption | undefined;
  /** Undefined unless the node exports traces. */
  readonly tracer?: PartitionTracer | undefined;
  /** Notifies the readers that subscribe to changed invocations. */
  readonly changes: InvocationNotifier;
  /** See `precompress` in `#compression`. Without it, the event loop compresses everything. */
  precompress?(payload: Uint8Array): Promise<void> | undefined;
  /** Memory budget for large requests that wait for space in the log. */
  readonly waitingRequests: ByteBudget;
  /** Memory budget for outbox messages to other partitions. */
  readonly outboxMemory: OutboxMemory;
  schema(): SchemaView;
  /** Returns the storage format in which records may be written. */
  format(): number;
  partitionOf(id: InvocationId): number;
  readonly nodeId: number;
  /** Interval at which replicas are compared; 0 means only on request. */
  readonly digestIntervalMs: number;
  readonly digestSliceBytes: number;
  /** Paces the tasks that read a whole table again and again. */
  readonly scans: ScanBudget;
  /**
   * While the cluster is paused, returns the resumed services, which alone may run. Otherwise
   * returns undefined.
   */
  released(): ReadonlySet<string> | undefined;
  readonly rules: PartitionRuleCache;
  replicaNodes(partitionId: number): readonly number[];
  /** Also returns the nodes whose replica is moving away. */
  holderNodes(partitionId: number): readonly number[];
  /** Sends messages to the leader of another partition, on any node. */
  deliver(
    partitionId: number,
    command: CommandOf<"deliver">,
    outcome: DeliveryCallbacks,
  ): DeliveryAcceptance;
  /** Asks a node, which may be this one, what it still runs. Undefined if it does not answer. */
  busyHandlersOf(node: number, partitionId: number): Promise<BusyHandlers | undefined>;
  readonly silentMsOf: NonNullable<PartitionPeers["silentMsOf"]>;
  /** Sends a report of an earlier leadership to the partition's leader, on any node. */
  forward(partitionId: number, report: CommandOf<"attempt-event">): Promise<PartitionReply>;
  /** Queries the leader of any partition, without going through the log. */
  readonly inspect: InspectorClient["inspect"];
  /** Digest of a replica at a log index; undefined if it has none. */
  digestOf(
    node: number,
    state: { readonly partitionId: number; readonly index: number },
  ): Promise<ReplicaDigest | undefined>;
  /** Called when a local replica learns of a leadership change. */
  onLeadership(partitionId: number): void;
  /** Called when a local replica has diverged and must be replaced. */
  onQuarantined(partitionId: number): void;
  /** Called after the replicas of a partition were compared. */
  onDigestVerdict(partitionId: number, verdict: DigestVerdict, index: number): void;
  /** Called when a partition has dropped a message for another owner's invocation. */
  onMessageDropped?(refused: Effect & { readonly kind: "message-dropped" }): void;
  /** Writes the stores, so that tables can be read from the engine. */
  flush(): Promise<void>;
  /** Reads the engine's tables of one partition. */
  tables(partitionId: number): PartitionTables;
  /**
   * Called after a failure that leaves the leader's state incomplete. The leader must not continue.
   */
  onLeaderFailed(partitionId: number, error: unknown): void;
}

/** True if another node may lead a partition next. A replica that is moving away still can. */
export function hasOtherHolders(services: LeaderServices, partitionId: number): boolean {
  return services.holderNodes(partitionId).some((nodeId) => nodeId !== services.nodeId);
}
