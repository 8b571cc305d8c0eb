/**
 * The table of the settings that Stet ignores or refuses: those of Restate since 0.x, and a few
 * unused ones of its own. `foreign-keys.ts` applies it. `test/tidy/configuration.test.ts` demands a
 * row in `docs/reference/differences.md` for each key that is refused or changes behaviour.
 */
import { parseDurationMs } from "./duration.ts";
import { DEFAULT_PORT_NUMBERS, parseBindAddress } from "./listener.ts";
import { ValueError } from "./value-error.ts";

/**
 * The effect of ignoring a setting, and the node's reaction:
 * - `refused`: the node does not start. Never use it for a setting that a release has accepted.
 * - `weakens`: less durability, security or limits. The node warns, and shows it in its health.
 * - `differs`: other behaviour that users may notice. The node warns.
 * - `obsolete`: none, but the user should remove the key. The node warns.
 * - `none`: the node mentions the key at the level `info`.
 */
export type Impact = "refused" | "weakens" | "differs" | "obsolete" | "none";

export interface UnsupportedSettings {
  readonly impact: Impact;
  /**
   * Keys separated by whitespace. Each also covers all keys below it. In `key=a|b`, the values `a`
   * and `b` are harmless. The first row that names a key applies.
   */
  readonly keys: string;
  /** Limits the row to some values of a key that is otherwise supported. */
  readonly only?: (value: unknown) => boolean;
  /** True for a value that changes nothing, given the other settings. */
  readonly isHarmless?: (value: unknown, read: (key: string) => unknown) => boolean;
  /** Says why the key has no effect. */
  readonly reason?: string;
  /** The part of the message that says how the node behaves, given that it ignores the setting. */
  readonly risk?: string;
  /** The current key that replaces these keys. If it is set, they are harmless. */
  readonly successor?: string;
  /** The advice on what to use in Stet instead. As a function, it can read other settings. */
  readonly advice?: string | ((read: (key: string) => unknown) => string);
}

/**
 * Storage settings that Restate accepts at the root and in the section of each of its databases.
 */
const STORAGE_KNOBS = `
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
`
  .trim()
  .split(/\s+/);

const STORAGE_SECTIONS = [
  "",
  "worker.storage.",
  "log-server.",
  "metadata-server.",
  "bifrost.local.",
];

export const UNSUPPORTED_SETTINGS: readonly UnsupportedSettings[] = [
  {
    impact: "refused",
    keys: "metadata-client.type",
    only: (value) => value === "etcd" || value === "object-store" || value === "dynamo-db",
    reason: "the nodes keep the metadata themselves",
    advice: 'Remove it and its "path", and set "metadata-client.addresses"',
  },
  {
    impact: "refused",
    keys: "bifrost.default-provider",
    only: (value) => value === "in-memory",
    reason: "Stet has one kind of log",
    advice: "Remove it",
  },
  {
    impact: "refused",
    keys: "meta.storage-path worker.storage-rocksdb.path",
    successor: "base-dir",
    risk: "the data would be in another folder, perhaps on an ephemeral disk",
  },
  {
    impact: "refused",
    keys: "meta.rest-address",
    isHarmless: isAddressOf("admin"),
    successor: "admin.bind-address",
    risk: "the port would be open at another address",
  },
  {
    impact: "refused",
    keys: "worker.ingress.bind-address worker.ingress-grpc.bind-address",
    isHarmless: isAddressOf("ingress"),
    successor: "ingress.bind-address",
    risk: "the port would be open at another address",
  },
  {
    impact: "refused",
    keys: "meta.proxy-uri worker.invoker.proxy-uri",
    isHarmless: (value) => value === "",
    successor: "worker.invoker.http-proxy",
    risk: "requests to deployments would bypass the proxy",
  },
  {
    impact: "weakens",
    keys: "worker.invoker.invocation-throttling",
    risk: "invocations start at any rate",
    advice: adviseThrottlingRule,
  },
  {
    impact: "weakens",
    keys: "worker.invoker.action-throttling",
    risk: "handlers take steps at any rate",
    advice:
      'Limit the steps that need it with "stet rules set NAME --rate" and a permit: see ' +
      '"Limit one step" in docs/flow-control.md',
  },
  {
    impact: "weakens",
    keys: "admin.query-engine.rate-limiting",
    risk: "queries run at any rate",
    advice: 'Set "admin.requests-per-identity-limit" or "admin.concurrent-api-requests-limit"',
  },
  {
    impact: "weakens",
    keys: "bifrost.record-size-limit=32MiB metadata-client.message-size-limit=32MiB",
    risk: "larger records are accepted",
    advice: 'Set "networking.message-size-limit"',
  },
  {
    impact: "weakens",
    keys: "worker.invoker.per-invocation-memory-limit",
    risk: "one invocation may take more memory",
    advice: 'Set "worker.invoker.message-size-limit" and "worker.invoker.memory-limit"',
  },
  {
    impact: "weakens",
    keys: "worker.snapshots.enable-cleanup=true",
    risk: "old snapshots are deleted",
    advice: 'Raise "worker.snapshots.num-retained"',
  },
  {
    impact: "weakens",
    keys: "worker.durability-mode=balanced|replica-set-only worker.trim-delay-interval=10m|0s",
    risk: "the log may be trimmed earlier than you ask",
    advice: 'Set "backup.destination" and "backup.continuous" to keep the log in an object store',
  },
  {
    impact: "weakens",
    keys: "log-server.rocksdb-wal-dir",
    risk: "the log is on the disk of the other data",
    advice: 'Put "base-dir" on the disk that you trust',
  },
  {
    impact: "weakens",
    keys: "hlc-max-drift=5s|0s",
    risk: "a node with a wrong clock is not refused",
    advice: "Alert on the condition CLOCKS_DIFFER",
  },
  {
    impact: "weakens",
    keys: "experimental-enable-preflight-signal-recording=false",
    risk: "a signal for an invocation that has not started may be lost",
    advice: "Use a promise of a workflow",
  },
  {
    impact: "weakens",
    keys: "experimental-enable-preflight-invocation-termination-retention=false",
    risk: "an invocation that is ended before its start may leave no result",
  },
  {
    impact: "weakens",
    keys: "bifrost.replicated-loglet.default-log-replication admin.default-partition-replication",
    successor: "default-replication",
    risk: "a new cluster may keep only one copy of its data",
  },
  {
    impact: "weakens",
    keys: `metadata-store-address metadata-store-client.address metadata-store-client.addresses
      metadata-store-client.type`,
    successor: "metadata-client.addresses",
    risk: "the node does not look for other nodes, and may create a cluster of its own",
  },
  {
    impact: "weakens",
    keys: "worker.invoker.retry-policy",
    successor: "default-retry-policy",
    risk: "failed invocations are retried by the default policy, and paused in the end",
  },
  ...replaced("weakens", {
    "meta.rest-concurrency-limit": "admin.concurrent-api-requests-limit",
    "worker.ingress-grpc.concurrency-limit": "ingress.concurrent-api-requests-limit",
    "worker.invoker.concurrency-limit": "worker.invoker.concurrent-invocations-limit",
    "admin.query-engine.memory-limit": "admin.query-engine.memory-size",
    "worker.storage-query-datafusion.memory-limit": "admin.query-engine.memory-size",
  }),
  {
    impact: "differs",
    keys: "bifrost.default-provider",
    only: (value) => value === "local",
    reason: "Stet has one kind of log, also on a single node",
  },
  {
    impact: "differs",
    keys: "networking.connect-timeout",
    only: (value) => !isDuration(value),
    reason: "its value is no duration",
    advice: 'Give it a unit, as in "3s"',
  },
  {
    impact: "differs",
    keys: "worker.kafka.clusters",
    successor: "ingress.kafka-clusters",
    risk: "subscriptions do not find these clusters",
  },
  {
    impact: "differs",
    keys: "worker.partitions",
    successor: "default-num-partitions",
    risk: "a new cluster gets the default number of partitions, and keeps it",
  },
  {
    impact: "differs",
    keys: `rocksdb-total-memory-size rocksdb-total-memory-limit process-total-memory-size
      bifrost.record-cache-memory-size=250MiB networking.fabric-memory-limit=64MiB
      worker.data-service-memory-limit=256MiB worker.self-proposal-queue-memory-limit
      worker.shuffle.inflight-memory-budget=10MiB worker.num-timers-in-memory-limit
      ingress.ingestion.inflight-memory-budget=1MiB ingress.ingestion-api.max-window-size=128KiB
      ingress.ingestion-api.max-concurrent-streams=1000`,
    reason: "Stet sizes its buffers and caches itself",
    advice: "See docs/sizing.md",
  },
  {
    impact: "differs",
    keys: `log-server.rocksdb-disable-wal-fsync=false
      bifrost.local.rocksdb-disable-wal-fsync=false`,
    reason: "Stet always syncs its log to disk",
  },
  {
    impact: "differs",
    keys: "bifrost.disable-auto-improvement=false admin.disable-cluster-controller=false",
    reason: "Stet moves replicas and leaders by itself",
    advice: 'Run "stet partitions placement freeze" and "stet partitions leadership freeze"',
  },
  {
    impact: "differs",
    keys: "metadata-server.auto-join=true",
    reason: "every node with the role metadata-server may vote on the metadata",
    advice: 'Remove that role from "roles"',
  },
  {
    impact: "differs",
    keys: "admin.query-engine.tmp-dir worker.storage-query-datafusion.temp-folder",
    reason: "queries spill to the data directory",
  },
  {
    impact: "differs",
    keys: `admin.query-engine.pgsql-bind-address worker.storage-query-postgres.bind-address
      worker.storage-query-http.http-address`,
    reason: "only the admin port answers SQL",
  },
  {
    impact: "differs",
    keys: "ingress.http2-keep-alive-interval=40s ingress.http2-keep-alive-timeout=20s",
    reason: "the checks of idle connections to the ingress cannot be tuned",
  },
  {
    impact: "differs",
    keys: "worker.invoker.message-size-warning",
    reason: "Stet does not warn about large messages",
  },
  {
    impact: "differs",
    keys: `ingress.detailed-request-metrics=false
      experimental-enable-gcp-workload-identity-federation=false`,
    reason: "this version does not support it yet",
  },
  ...replaced("differs", {
    "shutdown-grace-period": "shutdown-timeout",
    "observability.log.filter": "log-filter",
    "observability.log.format": "log-format",
    "observability.log.disable-ansi-codes": "log-disable-ansi-codes",
    "observability.tracing.endpoint": "tracing-endpoint",
    "worker.invoker.disable-eager-state": "worker.invoker.eager-state-size-limit",
    "admin.experimental-feature-force-journal-retention": "default-journal-retention",
    "worker.invoker.http-keep-alive-options.interval": "worker.invoker.http2-keep-alive-interval",
    "worker.invoker.http-keep-alive-options.timeout": "worker.invoker.http2-keep-alive-timeout",
    "streams-per-connection-limit": "worker.invoker.http2-streams-per-connection-limit",
    "idle-connection-timeout": "worker.invoker.http2-idle-connection-timeout",
    "http2-initial-stream-window-size": "worker.invoker.http2-initial-stream-window-size",
    "http2-initial-connection-window-size": "worker.invoker.http2-initial-connection-window-size",
    "metadata-store.raft-election-tick": "raft.election-ticks",
    "metadata-store.raft-heartbeat-tick": "raft.heartbeat-ticks",
    "metadata-store.raft-tick-interval": "raft.tick-interval",
  }),
  {
    impact: "obsolete",
    keys: `raft.check-quorum raft.disk-reserve-bytes raft.disk-stop-percent
      raft.group-commit-max-delay raft.leader-transfer-timeout raft.lease-margin
      raft.max-append-bytes raft.max-inflight-bytes raft.max-inflight-entries
      raft.max-uncommitted-bytes raft.pre-vote raft.read-mode
      raft.retain-bytes-for-lagging-follower raft.retain-entries-for-lagging-follower
      raft.snapshot-log-bytes raft.snapshot-log-entries raft.snapshot-transfer-bytes-per-second`,
    reason: "this version does not read it",
  },
  {
    impact: "obsolete",
    keys: `admin.log-trim-check-interval admin.log-trim-threshold
      worker.experimental-partition-driven-log-trimming metadata-store-client metadata-server.type
      bifrost.replicated-loglet.sequencer-retry-policy
      bifrost.replicated-loglet.log-server-retry-policy
      bifrost.replicated-loglet.log-server-rpc-timeout rocksdb-max-background-jobs
      log-server.rocksdb-max-wal-size log-server.rocksdb-max-background-flushes
      num-partitions-to-share-memory-budget http-keep-alive-options
      worker.storage.persist-lsn-interval worker.storage.persist-lsn-threshold
      tokio-console-bind-address rocksdb-write-stall-threshold rocksdb-enable-stall-on-memory-limit
      worker.storage.rocksdb-max-background-jobs bifrost.local.rocksdb-max-background-jobs
      metadata-server.rocksdb-max-background-jobs log-server.rocksdb-max-background-jobs
      worker.storage.num-partitions-to-share-memory-budget admin.metadata-sync-interval
      admin.log-tail-update-interval ingress.experimental-feature-enable-separate-ingress-role
      networking.outbound-queue-length networking.num-concurrent-connections
      log-server.writer-batch-commit-count log-server.incoming-network-queue-length
      experimental-kafka-batch-ingestion experimental-shuffler-batch-ingestion
      histogram-inactivity-timeout initial-max-send-streams http2-max-frame-size
      rocksdb-total-memtables-size-limit admin.log-trim-interval
      admin.storage-accounting-update-interval admin.query-engine.datafusion-options
      bifrost.local.sync-wal-before-ack bifrost.replicated-loglet.default-nodeset-size
      metadata-store.bind-address metadata-store.rocksdb
      worker.experimental-feature-disable-idempotency-table
      worker.invoker.experimental-features-propose-events
      worker.invoker.experimental-features-allow-protocol-v6
      worker.invoker.http-keep-alive-options.jitter worker.invoker.http2-keep-alive
      observability.tracing.filter observability.tracing.json-file-export-path
      tokio-runtime.worker-threads tokio-runtime.max-blocking-threads worker.channel-size
      worker.timers.num-timers-in-memory-limit worker.ingress-grpc.json
      worker.storage-query-datafusion.query-parallelism
      worker.storage-query-http.http-concurrency-limit worker.storage-rocksdb.threads
      worker.storage-rocksdb.cache-size worker.storage-rocksdb.write-buffer-size
      worker.storage-rocksdb.max-total-wal-size`,
    reason: "Restate has removed it",
  },
  {
    impact: "none",
    keys: `metadata-update-interval metadata-fetch-from-peer-timeout network-error-retry-policy
      gossip-tick-interval gossip-failure-threshold gossip-num-peers gossip-fd-stability-threshold
      gossip-suspect-interval gossip-loneliness-threshold gossip-extras-exchange-frequency
      gossip-time-skew-threshold networking.handshake-timeout
      networking.connect-retry-policy networking.http2-keep-alive-interval
      networking.http2-keep-alive-timeout networking.http2-adaptive-window
      networking.disable-compression networking.data-stream-window-size metadata-client.path
      metadata-client.connect-timeout metadata-client.keep-alive-interval
      metadata-client.keep-alive-timeout metadata-client.backoff-policy
      metadata-server.status-update-interval metadata-server.log-trim-threshold
      metadata-server.request-queue-length admin.heartbeat-interval
      worker.shuffle.request-batch-size worker.shuffle.connection-retry-policy
      ingress.ingestion.request-batch-size ingress.ingestion.connection-retry-policy`,
    reason: "messages between parts and nodes go another way here, which needs no tuning",
  },
  {
    impact: "none",
    keys: `bifrost.append-retry-min-interval bifrost.append-retry-max-interval
      bifrost.auto-recovery-interval bifrost.seal-retry-interval bifrost.read-retry-policy
      bifrost.replicated-loglet.maximum-inflight-records bifrost.replicated-loglet.rpc-timeout
      bifrost.replicated-loglet.store-timeout
      bifrost.replicated-loglet.sequencer-inactivity-timeout
      bifrost.replicated-loglet.readahead-records bifrost.replicated-loglet.read-batch-size
      bifrost.replicated-loglet.readahead-trigger-ratio worker.internal-queue-length
      worker.invoker.in-memory-queue-length-limit worker.invoker.tmp-dir
      worker.invoker.http2-initial-max-send-streams worker.use-multi-db-layout
      worker.cleanup-max-in-flight-purges worker.vqueue-metadata-cache-size
      bifrost.local.writer-batch-commit-count bifrost.local.writer-batch-commit-duration
      storage-high-priority-bg-threads storage-low-priority-bg-threads default-thread-pool-size
      default-thread-stack-size admin.query-engine.query-parallelism tracing-json-path
      disable-config-sql-table log-server.write-batch-commit-count
      log-server.write-batch-commit-bytes experimental-enable-invoker-yield
      experimental-enable-migrate-scoped-tables experimental-enable-kafka-scope
      experimental-enable-vqueues-migration-skip-completed
      experimental-enable-schema-bilrost-encoding
      experimental-enable-scoped-promise-table-migration
      experimental-enable-scoped-state-table-migration experimental-enable-vqueue-obsolete-cleanup
      experimental-enable-vqueues-async-refill experimental-enable-invocation-source-ingestion
      experimental-enable-inconsistent-state-mutation-cleanup tracing-filter
      tracing-runtime-endpoint rocksdb-total-memtables-ratio worker.invoker.http2-keep-alive-jitter
      worker.invoker.http2-max-frame-size worker.invoker.per-invocation-initial-memory
      worker.max-command-batch-bytes worker.max-command-batch-size worker.rule-book-poll-interval`,
    reason: "it tunes a part of Restate that Stet does not have",
  },
  {
    impact: "none",
    keys: STORAGE_SECTIONS.flatMap((section) => STORAGE_KNOBS.map((knob) => section + knob)).join(
      " ",
    ),
    reason: "the storage of Stet does not expose it",
  },
  {
    impact: "none",
    keys: "disable-telemetry",
    reason: "no usage data is ever sent",
  },
];

function replaced(impact: Impact, successors: Record<string, string>): UnsupportedSettings[] {
  return Object.entries(successors).map(([keys, successor]) => ({ impact, keys, successor }));
}

/**
 * Returns a test for the address that a port has by default, or by its `bind-ip` and `bind-port`.
 * The test kits of the SDKs for Go and Java set the default addresses with former keys.
 */
function isAddressOf(section: "admin" | "ingress"): NonNullable<UnsupportedSettings["isHarmless"]> {
  const usual = DEFAULT_PORT_NUMBERS[section];
  const printAddress = (host: unknown, port: unknown) =>
    `${host === "0.0.0.0" ? "::" : host} ${port}`;
  return (value, read) => {
    const given = parseBindAddress(String(value));
    const host = read(`${section}.bind-ip`) ?? read("bind-ip") ?? "::";
    const used = printAddress(host, read(`${section}.bind-port`) ?? usual);
    return (
      given !== undefined &&
      [printAddress("::", usual), used].includes(printAddress(given.host, given.port))
    );
  };
}

function isDuration(value: unknown): boolean {
  try {
    parseDurationMs(value);
    return true;
  } catch (error) {
    if (error instanceof ValueError) return false;
    throw error;
  }
}

/** Translates Restate's token bucket, such as `100/s` or `6000/min`, into a rule. */
function adviseThrottlingRule(read: (key: string) => unknown): string {
  const [rate, capacity] = ["rate", "capacity"].map((name) => {
    const value = read(`worker.invoker.invocation-throttling.${name}`);
    return typeof value === "object" ? "" : String(value).trim();
  });
  const [, count = "COUNT", unit = "s"] = /^(\d+) *(?:\/ *([smh])[a-z]*)?$/.exec(rate ?? "") ?? [];
  const burst = /^\d+$/.test(capacity ?? "") ? ` --burst ${capacity}` : "";
  return (
    `Run "stet rules set starts --rate ${count}/1${unit}${burst}", and give your services the ` +
    'metadata "stet.limit": "starts". The rule counts for the whole cluster, not for each node'
  );
}
