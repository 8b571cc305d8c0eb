/**
 * The conditions (operational problems) that a node can report, with the texts that all outputs
 * share: `/health`, `stet cluster health`, the log, the metric `stet_condition` and the alerts in
 * `deploy/monitoring`.
 *
 * Codes are public: they are never renamed or reused.
 */
import { CLUSTER_CONDITIONS, type ConditionKind } from "#base/condition-table";
import type { Conditions as ConditionsWith } from "#base/conditions";
import { CUT_OFF_ADVICE } from "#core/errors/attempt-codes";
import { SCAN_CONDITIONS } from "./scan-conditions.ts";
import { SERVICE_NOTICES } from "./service-notices.ts";
import { SIGNATURE_CONDITIONS } from "./signature-conditions.ts";

type Component =
  | "admin"
  | "cluster"
  | "deployment"
  | "ingress"
  | "invoker"
  | "log"
  | "partition"
  | "process"
  | "snapshots";

// Take `CERTIFICATE_MISSING` out of the conditions of `cluster/`, so that the table below can list
// it with the security conditions. The alerts and the manual follow the table's order.
const { CERTIFICATE_MISSING, ...NETWORK_CONDITIONS } = CLUSTER_CONDITIONS;

/** All kinds of conditions, by code. */
export const CONDITION_KINDS = {
  STORAGE_FULL: {
    component: "log",
    severity: "critical",
    isNodeUnfit: true,
    meaning: "The log disk is full: writes are refused until space is freed",
    action: "Free up space on the data disk, or enlarge it; the node then continues by itself",
    alertAfter: "0s",
  },
  STORAGE_FAILED: {
    component: "log",
    severity: "critical",
    isNodeUnfit: true,
    meaning: "The log cannot be written any more",
    action: "Check the disk of the data directory; restart the node when the disk works again",
    alertAfter: "0s",
  },
  STOPPED_BY_DEFECT: {
    component: "partition",
    severity: "critical",
    isNodeUnfit: true,
    meaning: "Stopped on this node until it restarts",
    action:
      "If the store is damaged, see STORE_DAMAGED. Otherwise restart the node, and report a bug " +
      "with its log",
    alertAfter: "0s",
  },
  PARTITION_WITHOUT_LEADER: {
    component: "partition",
    severity: "critical",
    meaning: "No leader is known: calls to this partition wait",
    action:
      'Start the nodes that are down, or repair the network to them; "stet partitions list" ' +
      "shows where its replicas are",
    lastsMs: 5_000,
    alertAfter: "10s",
  },
  LEADER_UNREACHABLE: {
    component: "partition",
    severity: "critical",
    isNodeUnfit: true,
    meaning: "This node cannot reach the leader: it does not serve the keys, and other nodes do",
    action: "Look at the network between the two nodes; meanwhile send calls to the others",
    lastsMs: 5_000,
    alertAfter: "10s",
  },
  ...NETWORK_CONDITIONS,
  REPLICA_BEHIND: {
    component: "partition",
    severity: "warning",
    meaning: "The replica is far behind its log: it could not take over soon",
    action: "Check the node's CPU and disk; a replica that has just come back catches up",
    lastsMs: 60_000,
    alertAfter: "5m",
  },
  ...SCAN_CONDITIONS,
  OVERLOADED: {
    component: "ingress",
    severity: "critical",
    meaning: "Calls are temporarily refused because of overload",
    action: "Let clients retry after the time in the answer; if it lasts, add nodes",
    lastsMs: 10_000,
    holdsMs: 15_000,
    alertAfter: "1m",
  },
  CONNECTIONS_REFUSED: {
    component: "ingress",
    severity: "critical",
    meaning: "New clients are rejected: the limit of open files allows no more connections",
    action: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node",
    holdsMs: 15_000,
    alertAfter: "0s",
  },
  CONNECTIONS_SHORT: {
    component: "ingress",
    severity: "warning",
    meaning:
      "Idle connections are closed to make room for new clients, since open files are running out",
    action: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node",
    holdsMs: 60_000,
    alertAfter: "5m",
  },
  INVOKER_FULL: {
    component: "invoker",
    severity: "warning",
    meaning: "The limit of concurrent invocations is reached, and others wait",
    action:
      "Check which invocations run long; raise worker.invoker.concurrent-invocations-limit if " +
      "deployments and memory allow it",
    lastsMs: 30_000,
    alertAfter: "5m",
  },
  INVOKER_MEMORY_FULL: {
    component: "invoker",
    severity: "warning",
    meaning:
      "Messages from deployments have used up their memory: some attempts fail and are retried",
    action: "Raise worker.invoker.memory-limit, or let handlers return smaller results",
    lastsMs: 10_000,
    alertAfter: "1m",
  },
  WAITING_FOR_STEPS: {
    component: "invoker",
    severity: "notice",
    meaning: "The drain or the stop of this node waits for running steps",
    action:
      'Let them end, or cancel their invocations. "stet nodes drain" names them, and so does the ' +
      "log of a node that stops",
    lastsMs: 3_000,
  },
  LOST_WAKE_UP: {
    component: "process",
    severity: "notice",
    meaning: "In the last hour, the watchdog resumed stalled work whose resource was free",
    action: "The work continues, up to two seconds late. Keep the log, and report the bug",
    holdsMs: 3_600_000,
  },
  DEPLOYMENT_UNREACHABLE: {
    component: "deployment",
    severity: "warning",
    meaning: "The deployment cannot be reached, and its calls wait",
    action:
      "Start it, or check the network to it; the calls then continue by themselves. If it is up " +
      "but silent, a step may block its process for longer than http2-keep-alive-timeout",
    lastsMs: 10_000,
    holdsMs: 300_000,
    alertAfter: "1m",
  },
  RESPONSES_CUT_OFF: {
    component: "deployment",
    severity: "warning",
    meaning:
      "A call's responses keep ending after the same time, as by a proxy's or host's timeout",
    action: CUT_OFF_ADVICE,
    holdsMs: 7_200_000,
    alertAfter: "1m",
  },
  WORKERS_KEEP_CRASHING: {
    component: "deployment",
    severity: "warning",
    meaning: "Running calls repeatedly lose their connection, as when their worker crashes",
    action:
      "Look in the workers' logs for crashes and a lack of memory, and at the timeouts of " +
      "proxies. Stet retries the calls at different times, and names those that it keeps losing",
    holdsMs: 300_000,
    alertAfter: "5m",
  },
  INVOCATION_CRASHES_WORKER: {
    component: "deployment",
    severity: "warning",
    meaning: "These invocations keep losing their worker, and may crash it",
    action:
      'Correct the handler or give the worker more memory, and run "stet invocations resume ID", ' +
      'or stop its retries with "stet invocations pause ID" or "stet invocations kill ID"',
    holdsMs: 7_200_000,
    alertAfter: "0s",
  },
  DEPLOYMENT_REFUSES: {
    component: "deployment",
    severity: "warning",
    meaning: "The deployment refuses calls or has a journal mismatch, and its calls wait",
    action:
      "Look at the error of the calls. After a mismatch, a handler's code has changed while they " +
      "were running: restore the old version, and register the new one beside it",
    lastsMs: 10_000,
    holdsMs: 300_000,
    alertAfter: "1m",
  },
  ...SIGNATURE_CONDITIONS,
  DEPLOYMENT_AUTH_FAILING: {
    component: "deployment",
    severity: "warning",
    meaning: "The node gets no Google ID token that the deployment accepts, and its calls wait",
    action:
      "Give the node credentials for Google Cloud, and their service account roles/run.invoker. " +
      '"stet invocations describe" shows the whole cause',
    lastsMs: 10_000,
    holdsMs: 300_000,
    alertAfter: "1m",
  },
  INVOCATIONS_KEEP_FAILING: {
    component: "deployment",
    severity: "warning",
    meaning: "Invocations fail repeatedly, and are still retried",
    action: "Correct the handler, or pause, cancel or kill the invocations by id",
    holdsMs: 300_000,
    alertAfter: "15m",
  },
  RELEASE_FAILING: {
    component: "deployment",
    severity: "warning",
    meaning: "The new deployment of a gradual release performs badly, and still takes its share",
    action:
      '"stet releases describe" compares both sides; "stet releases roll-back" ends the release',
    alertAfter: "1m",
  },
  SUBSCRIPTION_STUCK: {
    component: "ingress",
    severity: "warning",
    meaning: "A subscription makes no progress",
    action: '"stet subscriptions describe" tells why; its records wait in the source meanwhile',
    alertAfter: "1m",
  },
  SUBSCRIPTION_RECORDS_REFUSED: {
    component: "ingress",
    severity: "warning",
    meaning: "An outbox has rows that cannot become calls",
    action: "Their column error tells why: correct them and set it to NULL, or delete them",
    alertAfter: "1m",
  },
  SUBSCRIPTION_SLOWED: {
    component: "ingress",
    severity: "notice",
    meaning: "An outbox is read less often, because its database keeps many deleted rows",
    action: "End the oldest open transaction in PostgreSQL, or wait until it ends",
  },
  SCHEDULE_STOPPED: {
    component: "partition",
    severity: "warning",
    meaning: "A schedule has paused after too many failures in a row",
    action: '"stet schedules show" tells why; correct it, then run "stet schedules resume"',
    alertAfter: "1m",
  },
  SCHEDULE_WITHOUT_HANDLER: {
    component: "partition",
    severity: "warning",
    meaning: "A schedule makes no calls: its handler is not registered, or requires a scope",
    action:
      'Register it, or name another handler or a scope with "stet schedules change", then call ' +
      'it with "stet schedules trigger"',
    alertAfter: "1m",
  },
  EXPIRY_STUCK: {
    component: "partition",
    severity: "warning",
    meaning: "Idle objects do not expire, since the handlers that run before them do not end",
    action:
      '"stet invocations describe" tells why they fail, wait or are paused; correct that and ' +
      "resume them, or kill them, which keeps their objects for another period",
    alertAfter: "10m",
  },
  LIMIT_BACKING_OFF: {
    component: "partition",
    severity: "warning",
    meaning:
      "A limit has been backing off for ten minutes: every call that it lets try is rejected",
    action:
      'Check the quota and the state of what these calls use; "stet rules usage" shows how many ' +
      "wait, and which call closed it. The limit opens by itself once a call succeeds, or with " +
      '"stet rules open LEVEL"',
    alertAfter: "1m",
  },
  LIMIT_STALLED: {
    component: "partition",
    severity: "warning",
    meaning: "Calls wait for a limit or in a group, and nothing has moved for five minutes",
    action:
      'Look at the holders with "stet invocations describe", and resume, cancel or kill them. ' +
      'If they wait for each other, raising the limit with "stet rules set" also ends it',
    lastsMs: 15_000,
    alertAfter: "1m",
  },
  ...SERVICE_NOTICES,
  CLOCKS_DIFFER: {
    component: "cluster",
    severity: "warning",
    meaning:
      "The clock of a node differs from the others: timers are late, or early, when a leader moves",
    action: "Synchronize the clocks of all nodes with the same source (NTP)",
    alertAfter: "5m",
  },
  CLOCK_SET_BACK: {
    component: "partition",
    severity: "warning",
    meaning:
      "The clock is behind, or was ahead: budgets or schedules wait for a time in the future",
    action:
      'Correct the clock. If it is right, run "stet rules give-back" for each budget, and ' +
      '"stet schedules pause" and "resume" for each schedule',
    alertAfter: "5m",
  },
  ENCRYPTION_WAITS: {
    component: "cluster",
    severity: "warning",
    meaning: "A master key is set, but not used yet",
    action:
      "Set the same encryption.master-key-file on all nodes, and restart them. Keep the previous " +
      "key until the backups have the new one",
    lastsMs: 30_000,
    alertAfter: "10m",
  },
  CERTIFICATE_EXPIRES: {
    component: "cluster",
    severity: "warning",
    meaning: "The certificate of this node, or of an authority, expires soon or has expired",
    action:
      "Put a new one into the files that tls.cert-file, tls.key-file and tls.ca-files name. A " +
      "certificate of the cluster's own (stet access) is renewed while the node with ca.key " +
      "runs; else start this node with a new join token",
    alertAfter: "1h",
  },
  CERTIFICATE_NOT_ACCEPTED: {
    component: "cluster",
    severity: "warning",
    meaning: "Other nodes with the same settings will not accept the certificate of this node",
    action:
      "Correct the certificate, whose files the node reads again by itself, or the settings in " +
      '[tls]. If only clients use TLS with this node, set tls.mode = "allow"',
    alertAfter: "5m",
  },
  CERTIFICATE_UNREADABLE: {
    component: "cluster",
    severity: "warning",
    meaning: "The new certificate of this node cannot be used, so the previous one stays in use",
    action: "Correct the files that the settings in [tls] name",
    alertAfter: "5m",
  },
  CERTIFICATE_WITHOUT_ROLE: {
    component: "cluster",
    severity: "notice",
    meaning: "Tools whose certificates have no role use the node port, where they are admins",
    action:
      'Create new certificates with "stet access certificate <name> --role <role>" and revoke ' +
      "the old ones, or give their names a role with tls.tool-roles. A certificate that would " +
      "do for a node also needs its full name in tls.allowed-tool-names",
  },
  IDENTITY_PROVIDER_SILENT: {
    component: "admin",
    severity: "warning",
    meaning: "This node cannot read the keys of an identity provider",
    action:
      "Check whether it reaches the provider, and issuer in the configuration. The last keys " +
      "that it has read count for a day",
    lastsMs: 30_000,
    alertAfter: "10m",
  },
  SETTING_NOT_KEPT: {
    component: "process",
    severity: "notice",
    meaning: "The node does less than a setting asks for",
    action:
      'Replace or remove the setting, and restart the node: see "Settings" in docs/differences.md',
  },
  DATA_IN_FORMER_PLACE: {
    component: "log",
    severity: "warning",
    meaning:
      "The node stays with its data, which is where the defaults of its package put it " +
      "instead of where your settings say",
    action:
      "Stop the node, move all files from the base-dir that it uses to yours, and start it: a " +
      "container may lose that folder when it is replaced. You cannot change node-name and " +
      "cluster-name: remove your settings of those",
    alertAfter: "5m",
  },
  PORTS_OPEN: {
    component: "admin",
    severity: "warning",
    meaning: "The node runs with --production, and other machines can use it unauthenticated",
    action:
      'Protect the cluster: "stet access init" begins that, and docs/security.md has the steps. ' +
      "If your network protects it, set require-protection = false",
    alertAfter: "1h",
  },
  INGRESS_OPEN: {
    component: "ingress",
    severity: "notice",
    meaning:
      "The admin API needs credentials, but other hosts need none to call handlers and read any " +
      "result by its id",
    action:
      "Give callers tokens and set ingress.require-token = true: see docs/tokens.md. If the " +
      "port is meant to be open, or your network protects it, set it to false",
  },
  CERTIFICATE_MISSING,
  AUTHORITY_KEY_MISSING: {
    component: "cluster",
    severity: "warning",
    meaning:
      "No running node has ca.key, the key of the cluster's authority: nodes cannot join, and " +
      "certificates are not renewed",
    action:
      "Start the node that has it, or put a copy of ca.key beside ca.crt on another node. If it " +
      'is lost, see "Lost disks and keys" in docs/security.md',
    alertAfter: "1h",
  },
  AUTHORITY_EXPIRES: {
    component: "cluster",
    severity: "warning",
    meaning: "The cluster's CA certificate expires within 90 days; then nodes cannot connect",
    action:
      'Run "stet access authority renew". If it has expired, replace it: see "Lost disks and ' +
      'keys" in docs/security.md',
    alertAfter: "1h",
  },
  AUTHORITY_RENEWING: {
    component: "cluster",
    severity: "notice",
    meaning: "The renewal of the cluster's authority is not finished",
    action: '"stet access authority status" shows which nodes and tools lack something',
  },
  DISK_SPACE_LOW: {
    component: "log",
    severity: "warning",
    meaning: "The disk of the data directory is nearly full",
    action: "Enlarge it, or free space: without space the node accepts nothing",
    alertAfter: "5m",
  },
  MEMORY_LOW: {
    component: "process",
    severity: "warning",
    meaning: "The process has nearly used up its memory",
    action:
      "Give it more memory, or lower the concurrency: the node exits when its memory runs out",
    lastsMs: 30_000,
    alertAfter: "1m",
  },
  FILES_LOW: {
    component: "process",
    severity: "warning",
    meaning: "The process is close to its limit of open files and connections",
    action: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node",
    lastsMs: 10_000,
    alertAfter: "1m",
  },
  PROCESSOR_BUSY: {
    component: "process",
    severity: "warning",
    meaning: "The node has saturated its CPU core, so latency is higher",
    action: "Add nodes, and give each a core of its own",
    lastsMs: 60_000,
    alertAfter: "5m",
  },
  LOG_LINES_DROPPED: {
    component: "process",
    severity: "warning",
    holdsMs: 600_000,
    meaning: "Log lines are lost, since no program reads them; calls are not affected",
    action: "Check what reads the node's output: a pipe, the journal, a file on a full disk",
    alertAfter: "1m",
  },
  CLUSTER_PAUSED: {
    component: "cluster",
    severity: "critical",
    meaning:
      "The cluster is paused since it was restored or imported, and runs only resumed services",
    action:
      'Check which invocations would continue, then let the cluster work with "stet cluster ' +
      'resume", or some services with "stet cluster resume SERVICE..."',
    alertAfter: "1h",
  },
  CHANGE_FEED_STALLED: {
    component: "admin",
    severity: "warning",
    meaning: "The change feed cannot be published to Kafka or exported",
    action:
      'Fix the cause before the retention removes the waiting changes; "stet change-feed status" ' +
      "shows how many wait, and whether some are lost",
    lastsMs: 10_000,
    alertAfter: "5m",
  },
  AUDIT_LATE: {
    component: "admin",
    severity: "warning",
    meaning: "The audit log is unavailable or slow: the node buffers entries to write them later",
    action:
      'Look for a partition without a leader with "stet partitions list", or for an overloaded ' +
      "node; if this node stops before, the entries are only in its own log",
    // Within this time a burst passes, and a leader on a bad link is replaced.
    lastsMs: 30_000,
    alertAfter: "1m",
  },
  TRACES_NOT_EXPORTED: {
    component: "process",
    severity: "warning",
    meaning: "Spans do not reach the OpenTelemetry collector",
    action:
      "Check the collector, and tracing-endpoint in the configuration; the node keeps spans " +
      "until its queue is full, and calls are not affected",
    alertAfter: "10m",
  },
  BACKUP_FAILED: {
    component: "snapshots",
    severity: "warning",
    meaning: "The last backup has failed",
    action:
      "Check the reason, and the section [backup] of the configuration on every node; the next " +
      'backup that succeeds ends this, and "stet backup create" starts one now',
    alertAfter: "10m",
  },
  BACKUP_LATE: {
    component: "snapshots",
    severity: "warning",
    meaning: "Backups or the archive of the log are late",
    action:
      'Check in "stet cluster status" that every partition has a leader, and in the log whether ' +
      "the store answers; raise backup.interval if backups take longer than that",
    alertAfter: "5m",
  },
  BACKUP_GAP: {
    component: "snapshots",
    severity: "warning",
    meaning: "The archive of the log has a gap, whose moments cannot be restored",
    action:
      'The archive continues from a new backup, and "stet backup list" shows the moments that ' +
      'are left. This ends after a day, or with "stet backup create"',
    alertAfter: "1m",
  },
  BACKUP_FOLDER_TAKEN: {
    component: "snapshots",
    severity: "warning",
    meaning:
      "This cluster makes no backups, since another copy of it has written to their folder last",
    action:
      "If this is a copy, give it another backup.destination or none. If it has started from an " +
      'older disk, the backups have later data: restore them, or run "stet backup take-over"',
    alertAfter: "1m",
  },
  BACKUP_KEYS_BEHIND: {
    component: "snapshots",
    severity: "warning",
    meaning: "The backups lack the last change of keys, tokens or secrets: a restore would undo it",
    action:
      "Make the backup store available again; the cluster keeps trying. Keep the previous master " +
      "key until then",
    alertAfter: "5m",
  },
  SNAPSHOT_FAILED: {
    component: "snapshots",
    severity: "warning",
    meaning: "The state of the partition could not be exported",
    action:
      "Check the reason, and worker.snapshots in the configuration; the node repeats the export " +
      "by itself",
    alertAfter: "10m",
  },
  SNAPSHOT_LATE: {
    component: "snapshots",
    severity: "warning",
    meaning: "The newest snapshot of the partition is older than two intervals",
    action:
      "Check in the log how long exports take; raise worker.snapshots.snapshot-interval or " +
      "export-concurrency-limit if the store is too slow",
    alertAfter: "10m",
  },
  SNAPSHOTS_SCATTERED: {
    component: "snapshots",
    severity: "warning",
    meaning: "Nodes export to different destinations, so none has snapshots of all partitions",
    action:
      "Mount the same folder on every node, or use a bucket, and give every node the same " +
      "worker.snapshots.destination",
    alertAfter: "10m",
  },
} as const satisfies Readonly<Record<string, ConditionKind & { component: Component }>>;

/** Identifies a kind of condition. */
export type ConditionCode = keyof typeof CONDITION_KINDS;

/**
 * The interface through which code in `src` reports operational problems. It accepts every code in
 * `CONDITION_KINDS`.
 */
export type Conditions = ConditionsWith<ConditionCode>;
