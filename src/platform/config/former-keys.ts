/**
 * Keys of older Restate versions, from 0.x on, and the message that the node gives for each. The
 * simple cases, which Stet has always accepted, are in `foreign-keys.ts`.
 */
import { findIgnoredKey } from "./foreign-keys.ts";
import type { Setting } from "./layers.ts";
import { findKnownKey } from "./schema.ts";

interface FormerKeys {
  /** Keys separated by whitespace. Each also covers all keys below it. */
  readonly keys: string;
  /** The current key that replaces these keys. If it is set, a former key is harmless. */
  readonly successor?: string;
  /** The consequence if the successor is not set, as worded in the message. */
  readonly risk?: string;
  /**
   * True if the node refuses to start when the old key is set without its replacement. Never set
   * this for a key that a published version has accepted.
   */
  readonly stops?: true;
}

export interface FormerKeyVerdict {
  readonly level: "warn" | "refuse";
  readonly message: string;
}

const ELSEWHERE = "the port would be open at another address";

const FORMER_KEYS: readonly FormerKeys[] = [
  {
    keys: "bifrost.replicated-loglet.default-log-replication admin.default-partition-replication",
    successor: "default-replication",
    risk: "a new cluster keeps only one copy of its data",
  },
  {
    keys: `metadata-store-address metadata-store-client.address metadata-store-client.addresses
      metadata-store-client.type`,
    successor: "metadata-client.addresses",
    risk: "the node does not look for other nodes, and may create a cluster of its own",
  },
  {
    keys: "worker.invoker.retry-policy",
    successor: "default-retry-policy",
    risk: "failed invocations are retried by the default policy, and paused in the end",
  },
  {
    keys: "meta.storage-path worker.storage-rocksdb.path",
    successor: "base-dir",
    risk: "the data would be in another folder, perhaps on no lasting disk",
    stops: true,
  },
  { keys: "meta.rest-address", successor: "admin.bind-address", risk: ELSEWHERE, stops: true },
  {
    keys: "worker.ingress-grpc.bind-address",
    successor: "ingress.bind-address",
    risk: ELSEWHERE,
    stops: true,
  },
  {
    keys: "meta.proxy-uri worker.invoker.proxy-uri",
    successor: "worker.invoker.http-proxy",
    risk: "requests to deployments would bypass the proxy",
    stops: true,
  },
  {
    keys: "worker.kafka.clusters",
    successor: "ingress.kafka-clusters",
    risk: "subscriptions do not find these clusters",
  },
  {
    keys: "worker.partitions",
    successor: "default-num-partitions",
    risk: "a new cluster gets the default number of partitions, and keeps it",
  },
  ...Object.entries({
    "shutdown-grace-period": "shutdown-timeout",
    "observability.log.filter": "log-filter",
    "observability.log.format": "log-format",
    "observability.log.disable-ansi-codes": "log-disable-ansi-codes",
    "observability.tracing.endpoint": "tracing-endpoint",
    "meta.rest-concurrency-limit": "admin.concurrent-api-requests-limit",
    "worker.ingress-grpc.concurrency-limit": "ingress.concurrent-api-requests-limit",
    "worker.invoker.concurrency-limit": "worker.invoker.concurrent-invocations-limit",
    "worker.invoker.disable-eager-state": "worker.invoker.eager-state-size-limit",
    "admin.query-engine.memory-limit": "admin.query-engine.memory-size",
    "worker.storage-query-datafusion.memory-limit": "admin.query-engine.memory-size",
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
  }).map(([keys, successor]) => ({ keys, successor })),
  {
    keys: `histogram-inactivity-timeout initial-max-send-streams http2-max-frame-size
      process-total-memory-size rocksdb-total-memory-limit rocksdb-total-memtables-size-limit
      admin.log-trim-interval admin.disable-cluster-controller
      admin.storage-accounting-update-interval admin.query-engine.datafusion-options
      bifrost.local.sync-wal-before-ack bifrost.replicated-loglet.default-nodeset-size
      metadata-store.bind-address metadata-store.rocksdb
      worker.experimental-feature-disable-idempotency-table
      worker.invoker.experimental-features-propose-events
      worker.invoker.experimental-features-allow-protocol-v6
      worker.invoker.http-keep-alive-options.jitter worker.invoker.http2-keep-alive
      observability.tracing.filter observability.tracing.json-file-export-path
      tokio-runtime.worker-threads tokio-runtime.max-blocking-threads
      worker.channel-size worker.timers.num-timers-in-memory-limit worker.ingress-grpc.json
      worker.storage-query-datafusion.query-parallelism worker.storage-query-datafusion.temp-folder
      worker.storage-query-http.http-address worker.storage-query-http.http-concurrency-limit
      worker.storage-query-postgres.bind-address worker.storage-rocksdb.threads
      worker.storage-rocksdb.cache-size worker.storage-rocksdb.write-buffer-size
      worker.storage-rocksdb.max-total-wal-size`,
  },
];

/** Storage settings that the section of each of Restate's databases used to take. */
const STORAGE_KNOB = new RegExp(
  "^((worker|worker\\.storage|log-server|metadata-server|bifrost\\.local)\\.)?" +
    "(always-commit-in-background|rocksdb-(write-buffer-size|max-total-wal-size|" +
    "batch-wal-flushes|max-open-files|max-successive-merges))$",
);

/** Names that were spelled with underscores until 0.9, and have dashes today. */
const RESPELLED = new RegExp(
  "^(aws_(profile|assume_role_external_id)|" +
    "worker\\.invoker\\.((abort|inactivity)_timeout|message_size_(limit|warning)))$",
);

let byName: ReadonlyMap<string, FormerKeys> | undefined;

/**
 * Returns the warning or refusal for a key of an older Restate version, or undefined for any other
 * key.
 * @param isSet whether the user has set a given current key, or any key below it
 */
export function judgeFormerKey(
  { key, value, origin }: Setting,
  isSet: (key: string) => boolean,
): FormerKeyVerdict | undefined {
  if (key === "bifrost.default-provider" && value === "local") {
    const message = `"${key}" has no effect: Stet has one kind of log, also on a single node`;
    return { level: "warn", message };
  }
  const former = findKnownKey(key) === undefined ? findFormer(key) : undefined;
  if (former === undefined) return undefined;
  const { successor, risk, stops } = former;
  const noEffect = `"${key}" has no effect`;
  if (successor === undefined) {
    return {
      level: "warn",
      message: `${noEffect}: it is a setting of Restate that Stet does not have`,
    };
  }
  if (isSet(successor))
    return { level: "warn", message: `${noEffect}: "${successor}" replaces it` };
  const advice = `${risk === undefined ? "" : `, so ${risk}`}. Set "${successor}" instead`;
  if (stops) return { level: "refuse", message: `"${key}" (${origin}) has no effect${advice}` };
  return { level: "warn", message: `${noEffect}${advice}` };
}

function findFormer(written: string): FormerKeys | undefined {
  byName ??= new Map(
    FORMER_KEYS.flatMap((row) => row.keys.split(/\s+/).map((name) => [name, row] as const)),
  );
  // Restate versions before 0.9 use underscores, and so do some release notes.
  const key = written.replaceAll("_", "-");
  if (RESPELLED.test(written)) {
    return { keys: key, successor: key.includes(".") ? key : `worker.invoker.${key}` };
  }
  for (let end = key.length; end > 0; end = key.lastIndexOf(".", end - 1)) {
    const former = byName.get(key.slice(0, end));
    if (former !== undefined) return former;
  }
  const moved = key
    .replace(/^metadata-store\./, "metadata-server.")
    .replace(/^worker\.(?=rocksdb-)/, "worker.storage.");
  const isIgnored = moved !== written && findIgnoredKey(moved) !== undefined;
  // The release notes of Restate 1.7 put experimental flags under `common`, which no version reads.
  const flag = /^common\.(experimental-.*)/.exec(key)?.[1];
  const isFlag = flag !== undefined && (findKnownKey(flag) ?? findIgnoredKey(flag)) !== undefined;
  return isIgnored || isFlag || STORAGE_KNOB.test(moved) ? { keys: key } : undefined;
}
