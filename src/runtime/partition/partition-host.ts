import { assert } from "#base/assert";
import type { ScheduledCall } from "#base/clock";
import type { PartitionLog, StateMachine } from "#cluster";
import { hasCode } from "#core/errors/index";
import type { InvocationId, ScheduleProblem } from "#core/model/index";
import { formatAllows, NEWEST_FORMAT } from "#core/records/formats";
import type { PartitionRule } from "#core/state-machine/index";
import { isStoreFailure } from "#engine";
import type { InvocationAttemptStatus } from "#runtime/invoker/index";
import {
  type CacheBudgets,
  ChangeNotes,
  createCacheBudgets,
  PartitionImage,
  PartitionStore,
  PartitionTables,
  preparePartitionTables,
  StoreFlusher,
  wipePartition,
} from "#runtime/partition-store/index";
import { restoreImage } from "./backup/restore-image.ts";
import { startCacheAging } from "./cache-aging.ts";
import { type WaitingCaller, withDelayedAbandon } from "./caller.ts";
import { InvocationChangeService } from "./changed-ids/change-service.ts";
import { ClusterInvocationChanges } from "./changed-ids/cluster-changes.ts";
import { type InvocationChanges, InvocationNotifier } from "./changed-ids/invocation-notifier.ts";
import type { PartitionClient, PartitionReply, PartitionRequest } from "./client.ts";
import type { DigestVerdict } from "./digest/compare-digests.ts";
import { Digester } from "./digest/digester.ts";
import { registerVerifyService } from "./digest/verify-service.ts";
import { FlushSchedule } from "./flush-schedule.ts";
import type { DigestReport, PartitionHostOptions } from "./host-options.ts";
import type {
  InspectionRequest,
  Inspector,
  InspectorClient,
  LeaderTimeoutOption,
} from "./inspection/inspectors.ts";
import {
  ATTEMPTS_QUERY,
  INDEX_WATCH_QUERY,
  INSPECTION_QUERY,
  PROGRESS_QUERY,
  SCOPES_QUERY,
} from "./inspection/leader-queries.ts";
import { notLeaderError } from "./inspection/leader-query.ts";
import { serveBusyHandlers } from "./leadership/busy-handlers.ts";
import { PartitionRuleCache } from "./leadership/known-rules.ts";
import type { LeaderServices } from "./leadership/leader-services.ts";
import type { LeaderStatistics } from "./leadership/leader-statistics.ts";
import { createSharedLeaderBudgets } from "./leadership/waiting-budget.ts";
import { SLOT_INSPECTORS } from "./leadership/wanted-slots.ts";
import { LogBacklog } from "./log-backlog.ts";
import { LogCompaction } from "./log-compaction.ts";
import { type PartitionMetrics, requestOutcomeOfError } from "./partition-metrics.ts";
import { type PartitionImages, PartitionProcessor } from "./processor.ts";
import type { InvocationProgress, ProgressRequest } from "./progress/progress.ts";
import { RetainedCounter } from "./retained-counter.ts";
import { partitionOfId } from "./routing/partition-of-id.ts";
import { PartitionRouter } from "./routing/partition-router.ts";
import { requireFormatForRequest, traitsOfRequest } from "./rpc/request-kinds.ts";
import { ScanBudget, type ScanProblem } from "./scan-budget.ts";
import { SqlIndexFeed } from "./sql-index-feed/sql-index-feed.ts";
import { IndexWatchService } from "./sql-index-feed/watch-service.ts";

const ACCEPT_MS = 2_000;
const DIGEST_INTERVAL_MS = 10 * 60_000;
const DIGEST_SLICE_BYTES = 8 * 1024 * 1024;
/** Delay before retrying the replacement of a replica. */
const REBUILD_RETRY_MS = 5_000;
/** Number of random bytes in the id that deduplicates a request. */
const DEDUPLICATION_ID_BYTES = 12;

/** Identifies a replica to create or remove. */
export interface ReplicaInfo {
  /** Id of the replica in its Raft group. Tables left by an earlier replica are removed. */
  readonly replicaId: number;
}

/**
 * The tables of a partition and the status of its attempts, read from its local or remote leader.
 */
export interface PartitionView {
  readonly tables: PartitionTables;
  /** The leader's store, or undefined unless this node leads the partition. */
  readonly store: PartitionStore | undefined;
  attempts(ids: readonly InvocationId[]): Promise<readonly (InvocationAttemptStatus | undefined)[]>;
}

/**
 * Owns all partition replicas of this node, and is the rest of the server's entry point to
 * partitions.
 *
 * The cluster calls it to create and remove replicas. Requests and queries go directly to a local
 * leader, or through `PartitionRouter` to a remote one. The host also runs the work that replicas
 * share: flushing stores, compacting logs, computing digests and reporting changed invocations.
 */
export class PartitionHost implements PartitionClient, InspectorClient {
  readonly #options: PartitionHostOptions;
  readonly #processors = new Map<number, PartitionProcessor>();
  readonly #flusher: StoreFlusher;
  readonly #flushes: FlushSchedule;
  /** All replicas share the caches' capacity, so a busy one can use what others leave free. */
  readonly #cacheBudgets: CacheBudgets;
  readonly #services: LeaderServices;
  readonly #metrics: PartitionMetrics;
  readonly #router: PartitionRouter;
  readonly #digester: Digester;
  readonly #retained: RetainedCounter;
  readonly #compaction: LogCompaction;
  /** Sends a query to the leader of a partition, on this node or another. */
  readonly ask: PartitionRouter["ask"] = (...args) => this.#router.ask(...args);
  /** Feed of this node's changed invocations, for the SQL index. */
  readonly feed: SqlIndexFeed;
  readonly #changes = new InvocationNotifier();
  /** Reports changed invocations of the whole cluster. */
  readonly clusterChanges: ClusterInvocationChanges;
  readonly #inspectors = new Map<string, Inspector>(SLOT_INSPECTORS);
  /** Records that the leaders of this node have proposed and not applied yet. */
  readonly backlog: LogBacklog;
  readonly rules = new PartitionRuleCache();
  readonly scans: ScanBudget;
  #cacheAging: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: PartitionHostOptions) {
    this.#options = options;
    this.#cacheBudgets = createCacheBudgets(options.journalPieceBytes, options.memoryScale);
    const { metrics } = options;
    this.#metrics = metrics;
    const { engine, scheduler, clock, invoker, onFatal } = options;
    const processor = (partitionId: number) => this.#processors.get(partitionId);
    this.#flusher = new StoreFlusher(engine);
    this.#flushes = new FlushSchedule({
      flusher: this.#flusher,
      scheduler,
      clock,
      writeDuration: metrics.storeWriteDuration,
      onFatal,
    });
    this.backlog = new LogBacklog(clock, () => this.#processors.values());
    this.scans = new ScanBudget(options);
    this.#digester = new Digester({ ...options, scans: this.scans, format: () => this.#format() });
    this.#retained = new RetainedCounter({ ...options, scans: this.scans });
    this.#compaction = new LogCompaction({
      ...options,
      flushes: this.#flushes,
      replicas: () => this.#processors.values(),
    });
    const flush = () => this.#flushes.flush();
    const tables = (partitionId: number) => this.tables(partitionId);
    const { nodeId, calls } = options.peers;
    new InvocationChangeService(this.#changes, clock.nowMs()).register(calls);
    this.clusterChanges = new ClusterInvocationChanges({
      nodeId,
      calls,
      scheduler,
      feed: this.#changes,
      nodeIds: () => [...new Set(this.allPartitionIds.flatMap(this.#services.holderNodes))],
    });
    const watches = new IndexWatchService({ nodeId, clock, invoker, processor, tables, flush });
    this.#router = new PartitionRouter({
      ...options,
      metrics,
      processor,
      node: {
        nodeId,
        clock,
        scheduler,
        changes: this.#changes,
        inspectors: this.#inspectors,
        watches,
        attemptOf: (id) => invoker.status(id),
        tables,
        flush,
      },
      // Apply backpressure: the invoker reads less from deployments while a reply is unsent.
      holdAnswer: (bytes) => {
        invoker.holdReports(bytes);
        return () => invoker.releaseReports(bytes);
      },
    });
    this.feed = new SqlIndexFeed({
      engine,
      invoker,
      partitionIds: this.allPartitionIds,
      processor,
      tables: (partitionId) =>
        processor(partitionId) ? tables(partitionId) : this.#router.remoteTables(partitionId),
      pollLeader: (request) => this.#router.ask(INDEX_WATCH_QUERY, request),
      watches,
      notes: new ChangeNotes({
        engine,
        // An engine without a directory, as in simulations, has no SQL index that survives a
        // restart, so it needs no session id.
        session: engine.directory === undefined ? "" : this.#mintId(),
        isAllowed: () => formatAllows(this.#format(), "side-notes"),
      }),
      flush,
    });
    this.#services = this.#leaderServices();
    registerVerifyService({
      calls: options.peers.calls,
      digester: this.#digester,
      ledPartitions: () =>
        [...this.#processors].filter(([, each]) => each.isLeader).map(([id]) => id),
      check: (partitionId) => this.checkDigest(partitionId),
    });
  }

  /**
   * Creates the state machine of a replica; the cluster may call this at any time. If it has
   * stopped the replica before, the state machine continues from the existing tables.
   */
  async createStateMachine(
    partitionId: number,
    log: PartitionLog,
    info?: ReplicaInfo,
  ): Promise<StateMachine> {
    const { engine, logger } = this.#options;
    await this.#closeReplica(partitionId);
    assert(!this.#processors.has(partitionId), "a node holds one replica of a partition");
    const isEmptied = await preparePartitionTables(engine, partitionId, info?.replicaId);
    if (isEmptied) logger.info("Removed unusable partition data", { partition: partitionId });
    const store = await this.#openStore(partitionId);
    const processor = new PartitionProcessor({
      log,
      store,
      images: this.#imagesOf(partitionId),
      digester: this.#digester,
      flushes: this.#flushes,
      services: this.#services,
      logger: logger.child({ partition: partitionId }),
    });
    this.#processors.set(partitionId, processor);
    this.feed.opened(partitionId);
    this.#metrics.onReplicaStarted(partitionId);
    return processor;
  }

  /**
   * Durably removes a replica and its tables. The cluster has already stopped it, and deletes its
   * log afterwards. The partition may then be created again as a new replica.
   */
  async removeStateMachine(partitionId: number): Promise<void> {
    await this.#closeReplica(partitionId);
    await wipePartition(this.#options.engine, partitionId);
  }

  /** Closes a stopped replica. Its tables stay, and unflushed records remain in its log. */
  async #closeReplica(partitionId: number): Promise<void> {
    const processor = this.#processors.get(partitionId);
    if (processor === undefined) return;
    processor.close();
    processor.store.close();
    this.#processors.delete(partitionId);
    this.#router.wake(partitionId);
    this.#metrics.onReplicaStopped(partitionId, "normal");
    await this.#flusher.remove(processor.store);
    this.feed.reset(partitionId);
  }

  /** Starts the background work for all partitions. */
  start(): void {
    const { scheduler } = this.#options;
    this.#cacheAging = startCacheAging(scheduler, this.#cacheBudgets, this.#processors);
    this.#compaction.start();
  }

  /** Ids of the partitions that have a replica on this node. */
  get partitionIds(): readonly number[] {
    return [...this.#processors.keys()];
  }

  /** Ids of all partitions of the cluster. */
  get allPartitionIds(): readonly number[] {
    return this.#options.table.partitions.map(({ partitionId }) => partitionId);
  }

  get leaderCount(): number {
    let count = 0;
    for (const processor of this.#processors.values()) if (processor.isLeader) count++;
    return count;
  }

  /**
   * Returns the statistics of each leader on this node, such as its waiting requests, by partition.
   */
  leaderStatistics(): ReadonlyMap<number, LeaderStatistics> {
    const statistics = new Map<number, LeaderStatistics>();
    for (const [partitionId, { leader }] of this.#processors) {
      if (leader !== undefined) statistics.set(partitionId, leader.statistics());
    }
    return statistics;
  }

  /**
   * Returns the schedules that fail to make their calls, in the partitions that this node leads.
   */
  scheduleProblems(): readonly (readonly [name: string, trouble: ScheduleProblem])[] {
    const processors = [...this.#processors.values()];
    return processors.flatMap(({ leader }) => [...(leader?.scheduleProblems ?? [])]);
  }

  /** Returns the background scans that cannot finish. Followers also report a difference. */
  scanProblems(): readonly ScanProblem[] {
    const problems = [...this.scans.problems];
    for (const [partition, { leader, store }] of this.#processors) {
      const reason = leader ? leader.statistics().comparisonProblem : store.digestSlice?.difference;
      if (reason !== undefined) problems.push({ scan: "replicas", partition, reason });
      problems.push(...this.#retained.problemsOf(store));
    }
    return problems;
  }

  /** Number of rows that wait to be flushed. */
  get unwrittenCount(): number {
    return this.#flusher.dirtyCount;
  }

  partitionOf(id: InvocationId): number {
    return partitionOfId(this.#options.table, id);
  }

  partitionOfKey(partitionKey: bigint): number {
    return this.#options.table.partitionIdOf(partitionKey);
  }

  localBuckets(service: string): Uint8Array | undefined {
    return this.#router.localBuckets.next(service);
  }

  bucketsBeside(service: string, callerId: InvocationId): readonly number[] | undefined {
    return this.#router.localBuckets.nextBeside(service, this.partitionOf(callerId));
  }

  request(
    invocationId: InvocationId,
    request: PartitionRequest,
    caller?: WaitingCaller,
  ): Promise<PartitionReply> {
    return this.#submit(this.partitionOf(invocationId), request, caller);
  }

  requestByPartitionKey(
    partitionKey: bigint,
    request: PartitionRequest,
    caller?: WaitingCaller,
  ): Promise<PartitionReply> {
    return this.#submit(this.#options.table.partitionIdOf(partitionKey), request, caller);
  }

  async progress(
    request: ProgressRequest,
    signal?: AbortSignal,
  ): Promise<InvocationProgress | undefined> {
    const partitionId = this.partitionOf(request.invocationId);
    const { progress } = await this.#router.ask(
      PROGRESS_QUERY,
      { partitionId, ...request },
      signal,
    );
    return progress;
  }

  /** Registers an inspector, which serves one kind of query for partitions that this node leads. */
  addInspector(name: string, inspector: Inspector): void {
    this.#inspectors.set(name, inspector);
  }

  async inspect(request: InspectionRequest & LeaderTimeoutOption): Promise<Uint8Array | undefined> {
    const { answer } = await this.#router.ask(INSPECTION_QUERY, request);
    return answer;
  }

  /** Reports changed invocations of the partitions that have a replica here. */
  get changes(): InvocationChanges {
    return this.#changes;
  }

  /** Resolves when every partition with a replica on this node has a leader, local or remote. */
  async whenReady(): Promise<void> {
    for (const partitionId of this.partitionIds) await this.#router.whenLed(partitionId);
  }

  /** Sets new rules, and proposes them to every partition that this node leads, now or later. */
  updateRules(rules: readonly PartitionRule[]): void {
    this.rules.set(rules, this.#processors.values());
  }

  /**
   * Makes the leaders on this node start the work of services that were resumed during a cluster
   * pause.
   */
  followPause(): void {
    for (const processor of this.#processors.values()) processor.leader?.followPause();
  }

  nowMs(): number {
    return this.#options.clock.nowMs();
  }

  /** Flushes the stores, so that everything applied so far can be read from the engine. */
  flush(): Promise<void> {
    return this.#flushes.flush();
  }

  /**
   * Returns the tables of this node's replica of a partition. Call `flush` first. Throws
   * `PARTITION_NOT_LEADER` if there is no replica; reads reject with that code once the replica is
   * gone.
   */
  tables(partitionId: number): PartitionTables {
    const contents = this.#options.encryption?.()?.decryptor;
    return new PartitionTables(this.#readerOf(partitionId), partitionId, contents);
  }

  #readerOf(partitionId: number): PartitionStore["reader"] {
    const store = this.#processors.get(partitionId)?.store;
    if (store === undefined) throw notLeaderError(partitionId);
    return store.reader;
  }

  /** Returns the tables of a partition as its leader has them. Call `flush` first. */
  view(partitionId: number): PartitionView {
    const { invoker } = this.#options;
    const processor = this.#processors.get(partitionId);
    if (processor?.isLeader) {
      const attempts = async (ids: readonly InvocationId[]) => ids.map((id) => invoker.status(id));
      return { tables: this.tables(partitionId), store: processor.store, attempts };
    }
    return {
      tables: this.#router.remoteTables(partitionId, this.#options.encryption?.()?.decryptor),
      store: undefined,
      attempts: async (invocationIds) => {
        const { attempts } = await this.#router.ask(ATTEMPTS_QUERY, { partitionId, invocationIds });
        return attempts.map(({ attempt }) => attempt);
      },
    };
  }

  /**
   * Returns the scopes in which a partition has objects or workflows, or undefined if no complete
   * list is available.
   */
  async scopes(partitionId: number): Promise<readonly string[] | undefined> {
    const { isKnown, scopes } = await this.#router.ask(SCOPES_QUERY, { partitionId });
    return isKnown ? scopes : undefined;
  }

  processor(partitionId: number): PartitionProcessor | undefined {
    return this.#processors.get(partitionId);
  }

  /**
   * Compacts a partition's log up to `index`, but not beyond what is durable in the local tables.
   */
  cutLog(partitionId: number, index: number): Promise<void> {
    return this.#compaction.cut(partitionId, index);
  }

  /**
   * Compares the replicas of a partition that this node leads. Returns undefined if no comparison
   * is possible.
   */
  async checkDigest(partitionId: number): Promise<DigestVerdict | undefined> {
    return this.#processors.get(partitionId)?.leader?.checkDigest();
  }

  /** Stops leading and writes what is applied; call before the cluster closes. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.clusterChanges.close();
    this.#router.close();
    for (const processor of this.#processors.values()) processor.close();
    this.scans.close();
    this.#cacheAging?.cancel();
    await this.#compaction.close();
    await this.#digester.close();
    await this.#retained.close();
    await this.#flushes.close();
  }

  async #submit(
    partitionId: number,
    request: PartitionRequest,
    leaving: WaitingCaller | undefined,
  ): Promise<PartitionReply> {
    requireFormatForRequest(request, this.#format());
    const deduplicationId = traitsOfRequest(request).isRepeatable(request)
      ? undefined
      : this.#mintId();
    const processor = this.#processors.get(partitionId);
    const { scheduler, acceptMs = ACCEPT_MS } = this.#options;
    const caller = leaving && withDelayedAbandon(leaving, scheduler, acceptMs);
    let isRepeated = false;
    if (processor?.isLeader) {
      try {
        const reply = await processor.submit(request, deduplicationId, caller);
        this.#metrics.onRequest(partitionId, "completed");
        return reply;
      } catch (error) {
        this.#metrics.onRequest(partitionId, requestOutcomeOfError(error));
        if (!hasCode(error, "PARTITION_NOT_LEADER") && !isStoreFailure(error)) throw error;
        isRepeated = true;
      }
    }
    return this.#router.submit(partitionId, request, { deduplicationId, isRepeated, caller });
  }

  #format(): number {
    return this.#options.format?.() ?? NEWEST_FORMAT;
  }

  #mintId(): string {
    const bytes = this.#options.random.nextBytes(DEDUPLICATION_ID_BYTES);
    return Buffer.from(bytes).toString("base64url");
  }

  async #openStore(partitionId: number): Promise<PartitionStore> {
    const { encryption } = this.#options;
    const store = await PartitionStore.open({
      engine: this.#options.engine,
      partitionId,
      isLocal: (id) => this.partitionOf(id) === partitionId,
      budgets: this.#cacheBudgets,
      follower: this.feed,
      format: () => this.#format(),
      readable: encryption && ((state) => encryption()?.decrypt(state) ?? state),
    });
    this.#retained.count(store);
    // Open the SQL index feed again, since a restored snapshot may have replaced the partition's
    // tables.
    await this.feed.open(partitionId);
    this.#flusher.add(store);
    return store;
  }

  #imagesOf(partitionId: number): PartitionImages {
    const { engine } = this.#options;
    return {
      take: async () => {
        const reader = this.#readerOf(partitionId);
        await this.#flushes.flush();
        reader.requireOpen();
        return PartitionImage.take(engine, partitionId);
      },
      restore: async (store, chunks, index) => {
        store.close();
        await this.#flusher.remove(store);
        const isLocal = (id: InvocationId) => this.partitionOf(id) === partitionId;
        await restoreImage({ engine, partitionId, isLocal }, { chunks, index });
        return this.#openStore(partitionId);
      },
    };
  }

  #leaderServices(): LeaderServices {
    const { peers, invoker } = this.#options;
    return {
      ...this.#options,
      nodeId: peers.nodeId,
      digestIntervalMs: this.#options.digestIntervalMs ?? DIGEST_INTERVAL_MS,
      digestSliceBytes: this.#options.digestSliceBytes ?? DIGEST_SLICE_BYTES,
      scans: this.scans,
      metrics: this.#metrics,
      changes: this.#changes,
      ...createSharedLeaderBudgets(this.#options),
      schema: () => this.#options.schema(),
      format: () => this.#format(),
      released: () => this.#options.released?.(),
      rules: this.rules,
      partitionOf: (id) => this.partitionOf(id),
      replicaNodes: (partitionId) => peers.nodesOf(partitionId),
      holderNodes: (id) => peers.holdersOf(id),
      deliver: (partitionId, command, outcome) =>
        this.#router.deliver(partitionId, command, outcome),
      busyHandlersOf: serveBusyHandlers(peers, invoker, (id) => this.#processors.get(id)),
      silentMsOf: (node) => peers.silentMsOf?.(node) ?? Number.POSITIVE_INFINITY,
      forward: (partitionId, report) => this.#submit(partitionId, report, undefined),
      inspect: (request) => this.inspect(request),
      digestOf: (node, state) => this.#router.digestOf(node, state),
      flush: () => this.#flushes.flush(),
      tables: (partitionId) => new PartitionTables(this.#readerOf(partitionId), partitionId),
      onLeadership: (partitionId) => this.#noteLeadership(partitionId),
      onQuarantined: (partitionId) => this.#rebuild(partitionId),
      onDigestVerdict: (partitionId, verdict, index) =>
        this.#takeVerdict({ partitionId, index, verdict }),
      onLeaderFailed: (partitionId, error) => this.#failLeader(partitionId, error),
    };
  }

  /** After a failed read, another replica can lead while the node repairs its store in its turn. */
  #failLeader(partitionId: number, error: unknown): void {
    const { logger, onFatal } = this.#options;
    logger.error("Partition leader failed", { partition: partitionId, error });
    if (isStoreFailure(error) && this.#services.replicaNodes(partitionId).length > 1) {
      this.#processors.get(partitionId)?.log.fail(error);
    } else onFatal(error instanceof Error ? error : new Error(String(error)));
  }

  #noteLeadership(partitionId: number): void {
    this.#router.wake(partitionId);
    for (const { leader } of this.#processors.values()) leader?.retryOutbox(partitionId);
  }

  /** Requests a replacement for a quarantined replica. */
  #rebuild(partitionId: number): void {
    const { scheduler, logger } = this.#options;
    const processor = this.#processors.get(partitionId);
    if (this.#isClosed || processor?.isQuarantined !== true) return;
    this.#options.rebuildReplica?.(partitionId).catch((error: unknown) => {
      logger.warn("A replica cannot be replaced now", { partition: partitionId, error });
      scheduler.after(REBUILD_RETRY_MS, () => this.#rebuild(partitionId));
    });
  }

  #takeVerdict(report: DigestReport): void {
    const { partitionId, index, verdict } = report;
    if (verdict.kind === "diverged" || verdict.kind === "undecided") {
      const { kind, nodes } = verdict;
      const info = { partition: partitionId, index, verdict: kind, nodes };
      this.#options.logger.error("Replicas of a partition differ", info);
    }
    if (verdict.kind === "diverged") {
      for (const node of verdict.nodes) void this.#router.quarantine(node, { partitionId, index });
    }
    this.#options.onDigestReport?.(report);
  }
}
