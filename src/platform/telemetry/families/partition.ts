import type { MetricRegistry } from "../registry.ts";

/** Metrics of partition processors and leaders. */
export function partitionFamilies(registry: MetricRegistry) {
  return { ...replicaFamilies(registry), ...leaderFamilies(registry), ...storeFamilies(registry) };
}

function replicaFamilies(registry: MetricRegistry) {
  return {
    starts: registry.counter("partition_start_total", "Replicas that were started on this node.", [
      "partition",
    ]),
    /** Counts the replicas that were stopped, by partition and by type: `normal` or `error`. */
    stops: registry.counter("partition_stop_total", "Replicas that were stopped on this node.", [
      "partition",
      "type",
    ]),
    /**
     * Labels: partition; reason = apply-failed. The series exists only while the replica is
     * blocked.
     */
    blocked: registry.readGauge(
      "partition_blocked_flare",
      "1 if a replica has stopped after an internal error and cannot run.",
      ["partition", "reason"],
    ),
    appliedLag: registry.readGauge(
      "partition_applied_lsn_lag",
      "Committed records that are not applied yet, over the replicas of this node.",
      ["quantile"],
    ),
    unknownLag: registry.readGauge(
      "partition_num_unknown_applied_lsn_lag",
      "Replicas that know of no leader, so that their lag is unknown.",
    ),
    /** The seconds to apply one record, by command. The label `leader` is 1 on leaders, else 0. */
    applyDuration: registry.summary(
      "partition_apply_command_duration_seconds",
      "Applying one record to the state in memory.",
      ["command", "leader"],
    ),
    commitToApply: registry.summary(
      "partition_record_committed_to_read_latency_seconds",
      "From the commit of records until the state machine is given them.",
      ["leader"],
    ),
  };
}

function leaderFamilies(registry: MetricRegistry) {
  return {
    leaderActions: registry.counter(
      "partition_handle_leader_action_total",
      "What leaders have done after a record was applied, by kind.",
      ["action"],
    ),
    shuffledMessages: registry.counter(
      "partition_shuffle_message_total",
      "Messages from invocations to other partitions that have arrived.",
      ["partition"],
    ),
    endedInvocations: registry.counter(
      "stet_invocations_ended_total",
      "Invocations that have ended in the partitions that this node leads: succeeded, failed, " +
        "cancelled, killed, or refused by a limit or group. Handlers beyond 399 count as other. " +
        "A change of leader may miss a few.",
      ["service", "handler", "outcome"],
    ),
    expiredObjects: registry.counter(
      "stet_objects_expired_total",
      "Objects whose state has expired, in the partitions that this node leads.",
      ["service"],
    ),
    shuffleInflight: registry.readGauge(
      "partition_shuffle_inflight",
      "Messages to other partitions that are on their way.",
      ["partition"],
    ),
    outboxMessages: registry.readGauge(
      "stet_outbox_messages",
      "Messages from partitions led here to others, on their way or waiting.",
    ),
    /** Labels: entry, such as Command/Call. */
    journalEntries: registry.counter(
      "usage_leader_journal_entry_count_total",
      "Journal entries by kind.",
      ["entry"],
    ),
    timerFireDelay: registry.summary("timer_fire_delay_seconds", "How late timers fire."),
    timersLoaded: registry.readGauge(
      "stet_timers_loaded",
      "Timers in memory: a bounded number of the earliest ones of the partitions led here. " +
        "One that was removed from the store counts until it is due or displaced.",
    ),
    scanAge: registry.readGauge(
      "stet_background_scan_age_seconds",
      "Time since a background scan last finished a round on this node. Missing until the first.",
      ["scan"],
    ),
    replicasEqualAge: registry.readGauge(
      "stet_replicas_equal_age_seconds",
      "Time since all replicas were last found equal, in the partitions led here. Missing until " +
        "the first such round, and for a partition with one replica.",
      ["partition"],
    ),
    retainedInvocations: registry.readGauge(
      "stet_retained_invocations",
      "Invocations that have ended and are kept with their results, in the partitions led here. " +
        "Missing until those are counted that were there when the node started.",
      ["partition"],
    ),
    pausedInvocations: registry.readGauge(
      "stet_paused_invocations",
      "Invocations that are paused, in the partitions led here. Missing until those are counted " +
        "that were there when the node started; that count misses those that an import has paused.",
      ["partition"],
    ),
    requestsPending: registry.readGauge(
      "stet_partition_requests_pending",
      "Requests that wait for their answer at the leaders of this node.",
    ),
  };
}

function storeFamilies(registry: MetricRegistry) {
  return {
    openStores: registry.readGauge("partition_store_num_open", "Open partition stores."),
    unwrittenRows: registry.readGauge(
      "stet_store_unwritten_rows",
      "Rows in memory that wait for the next write of the store.",
    ),
    storeWriteDuration: registry.summary(
      "stet_store_write_duration_seconds",
      "Writing what was applied.",
    ),
  };
}
