/**
 * Restate keys that Stet accepts but ignores, with the reason. They never prevent a start, since
 * charts and test harnesses set them. Each is reported once.
 *
 * A name also covers all keys below it, so that a table such as a retry policy needs one entry.
 * `loud` reasons are logged as warnings, because the user expects an effect that does not happen.
 */
export interface IgnoredKeys {
  readonly reason: string;
  readonly loud: boolean;
  readonly keys: ReadonlySet<string>;
}

const MESSAGES = words(`
  metadata-update-interval metadata-fetch-from-peer-timeout
  network-error-retry-policy hlc-max-drift
  gossip-tick-interval gossip-failure-threshold gossip-num-peers gossip-fd-stability-threshold
  gossip-suspect-interval gossip-loneliness-threshold gossip-extras-exchange-frequency
  gossip-time-skew-threshold
  networking.connect-timeout networking.handshake-timeout networking.connect-retry-policy
  networking.http2-keep-alive-interval networking.http2-keep-alive-timeout
  networking.http2-adaptive-window networking.disable-compression
  networking.data-stream-window-size networking.fabric-memory-limit
  metadata-client.path
  metadata-client.connect-timeout metadata-client.keep-alive-interval
  metadata-client.keep-alive-timeout metadata-client.backoff-policy
  metadata-client.message-size-limit
  metadata-server.auto-join metadata-server.status-update-interval
  metadata-server.log-trim-threshold metadata-server.request-queue-length
  admin.heartbeat-interval worker.data-service-memory-limit
  worker.shuffle.inflight-memory-budget worker.shuffle.request-batch-size
  worker.shuffle.connection-retry-policy
  ingress.ingestion.inflight-memory-budget ingress.ingestion.request-batch-size
  ingress.ingestion.connection-retry-policy ingress.ingestion-api.max-window-size
  ingress.ingestion-api.max-concurrent-streams
`);

const OTHER_DESIGN = words(`
  bifrost.record-cache-memory-size bifrost.record-size-limit bifrost.append-retry-min-interval
  bifrost.append-retry-max-interval bifrost.auto-recovery-interval bifrost.seal-retry-interval
  bifrost.disable-auto-improvement bifrost.read-retry-policy
  bifrost.replicated-loglet.maximum-inflight-records bifrost.replicated-loglet.rpc-timeout
  bifrost.replicated-loglet.store-timeout bifrost.replicated-loglet.sequencer-inactivity-timeout
  bifrost.replicated-loglet.readahead-records bifrost.replicated-loglet.read-batch-size
  bifrost.replicated-loglet.readahead-trigger-ratio
  worker.internal-queue-length worker.durability-mode worker.trim-delay-interval
  worker.invoker.in-memory-queue-length-limit worker.invoker.tmp-dir
  worker.invoker.http2-initial-max-send-streams worker.use-multi-db-layout
  worker.cleanup-max-in-flight-purges worker.vqueue-metadata-cache-size
  ingress.http2-keep-alive-interval ingress.http2-keep-alive-timeout
  bifrost.local.writer-batch-commit-count bifrost.local.writer-batch-commit-duration
  storage-high-priority-bg-threads storage-low-priority-bg-threads default-thread-pool-size
  default-thread-stack-size admin.query-engine.query-parallelism tracing-json-path
  disable-config-sql-table log-server.write-batch-commit-count
  log-server.write-batch-commit-bytes
  experimental-enable-invoker-yield experimental-enable-migrate-scoped-tables
  experimental-enable-kafka-scope experimental-enable-vqueues-migration-skip-completed
  experimental-enable-schema-bilrost-encoding experimental-enable-scoped-promise-table-migration
  experimental-enable-scoped-state-table-migration experimental-enable-vqueue-obsolete-cleanup
  experimental-enable-vqueues-async-refill experimental-enable-invocation-source-ingestion
  experimental-enable-inconsistent-state-mutation-cleanup
`);

/** Keys that Restate has removed in some version, but that old charts and tools still set. */
const REMOVED = words(`
  admin.log-trim-check-interval admin.log-trim-threshold
  worker.experimental-partition-driven-log-trimming worker.invoker.retry-policy
  metadata-store-client metadata-store-address metadata-server.type
  bifrost.replicated-loglet.default-log-replication
  bifrost.replicated-loglet.sequencer-retry-policy
  bifrost.replicated-loglet.log-server-retry-policy
  bifrost.replicated-loglet.log-server-rpc-timeout
  rocksdb-max-background-jobs log-server.rocksdb-max-wal-size
  log-server.rocksdb-max-background-flushes num-partitions-to-share-memory-budget
  http-keep-alive-options worker.storage.persist-lsn-interval
  worker.storage.persist-lsn-threshold
  tokio-console-bind-address rocksdb-write-stall-threshold rocksdb-enable-stall-on-memory-limit
  worker.storage.rocksdb-max-background-jobs bifrost.local.rocksdb-max-background-jobs
  metadata-server.rocksdb-max-background-jobs log-server.rocksdb-max-background-jobs
  worker.storage.num-partitions-to-share-memory-budget
  admin.metadata-sync-interval admin.log-tail-update-interval
  admin.query-engine.pgsql-bind-address ingress.experimental-feature-enable-separate-ingress-role
  networking.outbound-queue-length networking.num-concurrent-connections
  log-server.writer-batch-commit-count log-server.incoming-network-queue-length
  experimental-kafka-batch-ingestion experimental-shuffler-batch-ingestion
`);

const NOT_YET = words(`
  worker.invoker.invocation-throttling
  worker.invoker.action-throttling admin.query-engine.rate-limiting
  ingress.detailed-request-metrics
  experimental-enable-preflight-signal-recording
  experimental-enable-preflight-invocation-termination-retention
  experimental-enable-gcp-workload-identity-federation
`);

/**
 * Storage settings that Restate accepts at the root and in the section of each of its databases.
 */
const SHARED_STORAGE_KNOBS = words(`
  rocksdb-block-size rocksdb-compaction-readahead-size rocksdb-disable-direct-io-for-reads
  rocksdb-disable-direct-io-for-flush-and-compactions rocksdb-disable-statistics
  rocksdb-statistics-level rocksdb-disable-auto-compactions rocksdb-disable-wal-compression
  rocksdb-disable-l0-l1-compression rocksdb-log-level rocksdb-log-keep-file-num
  rocksdb-log-max-file-size rocksdb-memory-budget rocksdb-memory-ratio
  rocksdb-disable-auto-memory-reclaimer rocksdb-disable-compact-on-deletion
  rocksdb-compact-on-deletions-window rocksdb-compact-on-deletions-count
  rocksdb-compact-on-deletions-ratio rocksdb-compact-on-deletions-min-sst-file-size
  rocksdb-max-background-flushes rocksdb-max-background-compactions rocksdb-max-sub-compactions
  rocksdb-max-file-size rocksdb-writable-file-max-buffer-size rocksdb-l0-num-compaction-trigger
  rocksdb-max-write-rate-per-second rocksdb-high-priority-threads rocksdb-low-priority-threads
  rocksdb-high-priority-bg-threads rocksdb-bg-threads rocksdb-perf-level rocksdb-wal-dir
  rocksdb-write-rate-limiter-mode rocksdb-disable-wal rocksdb-disable-wal-fsync
  rocksdb-enable-blob-separation rocksdb-partition-sst-by-log rocksdb-partition-sst-by-loglet
  rocksdb-disable-whole-key-filtering rocksdb-enable-l6-filters
`);

const STORAGE_SECTIONS = [
  "",
  "worker.storage.",
  "log-server.",
  "metadata-server.",
  "bifrost.local.",
];

export const IGNORED_KEYS: readonly IgnoredKeys[] = [
  {
    reason: "messages between parts and nodes go another way here, which needs no tuning",
    loud: false,
    keys: new Set(MESSAGES),
  },
  {
    reason: "it tunes a part of Restate that Stet does not have",
    loud: false,
    keys: new Set(OTHER_DESIGN),
  },
  {
    reason: "Restate has removed it",
    loud: true,
    keys: new Set(REMOVED),
  },
  {
    reason: "the storage of Stet does not expose it",
    loud: false,
    keys: new Set(
      STORAGE_SECTIONS.flatMap((section) => SHARED_STORAGE_KNOBS.map((knob) => section + knob)),
    ),
  },
  {
    reason: "this version does not support it yet",
    loud: true,
    keys: new Set(NOT_YET),
  },
  {
    reason: "no usage data is ever sent",
    loud: false,
    keys: new Set(["disable-telemetry"]),
  },
];

/** Maps former or misplaced spellings of keys to the current keys. */
export const RENAMED_KEYS: ReadonlyMap<string, string> = new Map([
  ["networking.max-message-size", "networking.message-size-limit"],
  ["worker.snapshots.experimental-num-retained", "worker.snapshots.num-retained"],
  // In Stet, `[raft]` configures all Raft groups, including the metadata group.
  ["metadata-server.raft-election-tick", "raft.election-ticks"],
  ["metadata-server.raft-heartbeat-tick", "raft.heartbeat-ticks"],
  ["metadata-server.raft-tick-interval", "raft.tick-interval"],
  ["worker.bootstrap-num-partitions", "default-num-partitions"],
  ["bootstrap-num-partitions", "default-num-partitions"],
  ["allow-bootstrap", "auto-provision"],
  ["metadata-client.address", "metadata-client.addresses"],
  ["admin.advertised-admin-endpoint", "admin.advertised-address"],
  ["ingress.advertised-ingress-endpoint", "ingress.advertised-address"],
  ...words(`
    http-proxy no-proxy connect-timeout aws-profile aws-assume-role-external-id
    request-compression-threshold request-identity-private-key-pem-file
    additional-request-headers
  `).map((key): [string, string] => [key, `worker.invoker.${key}`]),
]);

/** Finds why a key is ignored; `undefined` for keys that are unknown or used. */
export function findIgnoredKey(key: string): IgnoredKeys | undefined {
  for (let end = key.length; end > 0; end = key.lastIndexOf(".", end - 1)) {
    const name = key.slice(0, end);
    const ignored = IGNORED_KEYS.find(({ keys }) => keys.has(name));
    if (ignored !== undefined) return ignored;
  }
  return undefined;
}

function words(text: string): string[] {
  return text.trim().split(/\s+/);
}
