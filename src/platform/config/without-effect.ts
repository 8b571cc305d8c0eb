/**
 * Keys that are still accepted, but that nothing reads in this version. A node that finds one set
 * logs a warning. Remove a key here when code starts to read it; `test/tidy/configuration.test.ts`
 * keeps the list complete.
 */
export const KEYS_WITHOUT_EFFECT: readonly string[] = [
  "admin.query-engine.tmp-dir",
  "raft.check-quorum",
  "raft.disk-reserve-bytes",
  "raft.disk-stop-percent",
  "raft.group-commit-max-delay",
  "raft.leader-transfer-timeout",
  "raft.lease-margin",
  "raft.max-append-bytes",
  "raft.max-inflight-bytes",
  "raft.max-inflight-entries",
  "raft.max-uncommitted-bytes",
  "raft.pre-vote",
  "raft.read-mode",
  "raft.retain-bytes-for-lagging-follower",
  "raft.retain-entries-for-lagging-follower",
  "raft.snapshot-log-bytes",
  "raft.snapshot-log-entries",
  "raft.snapshot-transfer-bytes-per-second",
  "rocksdb-total-memory-size",
  "rocksdb-total-memtables-ratio",
  "tracing-filter",
  "tracing-runtime-endpoint",
  "worker.invoker.http2-keep-alive-jitter",
  "worker.invoker.http2-max-frame-size",
  "worker.invoker.message-size-warning",
  "worker.invoker.per-invocation-initial-memory",
  "worker.invoker.per-invocation-memory-limit",
  "worker.max-command-batch-bytes",
  "worker.max-command-batch-size",
  "worker.num-timers-in-memory-limit",
  "worker.rule-book-poll-interval",
  "worker.self-proposal-queue-memory-limit",
];

/** True for a key, or a name inside its table, that has no effect in this version. */
export function hasNoEffect(key: string): boolean {
  return KEYS_WITHOUT_EFFECT.some((other) => key === other || key.startsWith(`${other}.`));
}
