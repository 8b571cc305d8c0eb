# From src/core/conditions/condition-table.ts: the problems that nodes report.
groups:
  - name: stet-conditions
    rules:
      - alert: StetStorageFull
        expr: max by (cluster_name, node_name) (stet_condition{code="STORAGE_FULL"}) > 0
        for: 0s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: The log disk is full: writes are refused until space is freed"
          description: "Free up space on the data disk, or enlarge it; the node then continues by itself"
      - alert: StetStorageFailed
        expr: max by (cluster_name, node_name) (stet_condition{code="STORAGE_FAILED"}) > 0
        for: 0s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: The log cannot be written any more"
          description: "Check the disk of the data directory; restart the node when the disk works again"
      - alert: StetStoppedByDefect
        expr: max by (cluster_name, node_name) (stet_condition{code="STOPPED_BY_DEFECT"}) > 0
        for: 0s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: Stopped on this node until it restarts"
          description: "If the store is damaged, see STORE_DAMAGED. Otherwise restart the node, and report a bug with its log"
      - alert: StetPartitionWithoutLeader
        expr: max by (cluster_name, node_name) (stet_condition{code="PARTITION_WITHOUT_LEADER"}) > 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: No leader is known: calls to this partition wait"
          description: 'Start the nodes that are down, or repair the network to them; "stet partitions list" shows where its replicas are'
      - alert: StetLeaderUnreachable
        expr: max by (cluster_name, node_name) (stet_condition{code="LEADER_UNREACHABLE"}) > 0
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: This node cannot reach the leader: it does not serve the keys, and other nodes do"
          description: "Look at the network between the two nodes; meanwhile send calls to the others"
      - alert: StetStartWaits
        expr: max by (cluster_name, node_name) (stet_condition{code="START_WAITS"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: This node is starting, and has to wait"
          description: 'If it needs other nodes, start them, or correct metadata-client.addresses; "stet cluster provision" creates a new cluster without them, which is wrong if this node has lost its disk'
      - alert: StetClustersOfOneName
        expr: max by (cluster_name, node_name) (stet_condition{code="CLUSTERS_OF_ONE_NAME"}) > 0
        for: 0s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: This node is configured to find a node that belongs to another cluster of the same name"
          description: "Decide which cluster to keep. Stop the nodes of the other, move their data directories away, and start them again: they join"
      - alert: StetAddressUnreachable
        expr: max by (cluster_name, node_name) (stet_condition{code="ADDRESS_UNREACHABLE"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: Other nodes cannot reach this one at the address that it advertises"
          description: "Correct advertised-address, or let the others connect to it"
      - alert: StetLinkBroken
        expr: max by (cluster_name, node_name) (stet_condition{code="LINK_BROKEN"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Two nodes cannot reach each other, and talk through a third one"
          description: "Look at the network between them: each has to reach the other at its advertised-address; until then calls take longer, and need the node between"
      - alert: StetNodeCannotLead
        expr: max by (cluster_name, node_name) (stet_condition{code="NODE_CANNOT_LEAD"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A node is degraded, so other nodes lead its partitions"
          description: "Fix what the message names, or replace the node. It leads again by itself once it has been healthy for 30 seconds, or for up to 16 minutes after repeated faults"
      - alert: StetLinkUnstable
        expr: max by (cluster_name, node_name) (stet_condition{code="LINK_UNSTABLE"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The connection to another node keeps breaking"
          description: "Look for a proxy or firewall between them that limits the size or duration of a request, since nodes send everything in one. In nginx, set client_max_body_size 0"
      - alert: StetReplicationNotKept
        expr: max by (cluster_name, node_name) (stet_condition{code="REPLICATION_NOT_KEPT"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A majority of replicas is in fewer regions or zones than the replication asks for"
          description: 'Run nodes in enough regions or zones, each with its location: replicas then move by themselves, unless they are frozen. Or ask for less with "stet config set --replication"'
      - alert: StetStoreDamaged
        expr: max by (cluster_name, node_name) (stet_condition{code="STORE_DAMAGED"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: A file of this node's store is damaged, and calls that need it fail"
          description: "A node whose partitions have other replicas restarts and repairs itself, once the other nodes run. Otherwise copy the data directory, check the disk, and restore a backup into an empty directory. If the disk keeps failing, start the node with a new, empty one"
      - alert: StetStoreRebuilding
        expr: max by (cluster_name, node_name) (stet_condition{code="STORE_REBUILDING"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: This node replaces its damaged store, and gets what it cannot read from other nodes"
          description: "Wait, and keep the other nodes running; one with a sound replica must run 0.6.0 or later. If all replicas of a partition are damaged, restore a backup"
      - alert: StetStoreRepaired
        expr: max by (cluster_name, node_name) (stet_condition{code="STORE_REPAIRED"}) > 0
        for: 0s
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: This node has repaired a damaged store within the last day, and has lost nothing"
          description: "Check its disk and memory. The node deletes the damaged files after seven days"
      - alert: StetSpaceNotReclaimed
        expr: max by (cluster_name, node_name) (stet_condition{code="SPACE_NOT_RECLAIMED"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: This node's store cannot free the disk space of deleted values"
          description: "Enlarge the disk, or fix the error that is named. The node retries by itself"
      - alert: StetReplicaBehind
        expr: max by (cluster_name, node_name) (stet_condition{code="REPLICA_BEHIND"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The replica is far behind its log: it could not take over soon"
          description: "Check the node's CPU and disk; a replica that has just come back catches up"
      - alert: StetBackgroundScanStuck
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKGROUND_SCAN_STUCK"}) > 0
        for: 1h
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: A background scan, such as the comparison of replicas, cannot finish its round"
          description: "Start the nodes that are down, and run one version on all of them; if replicas differ, keep the logs and report the bug"
      - alert: StetOverloaded
        expr: max by (cluster_name, node_name) (stet_condition{code="OVERLOADED"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: Calls are temporarily refused because of overload"
          description: "Let clients retry after the time in the answer; if it lasts, add nodes"
      - alert: StetConnectionsRefused
        expr: max by (cluster_name, node_name) (stet_condition{code="CONNECTIONS_REFUSED"}) > 0
        for: 0s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: New clients are rejected: the limit of open files allows no more connections"
          description: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node"
      - alert: StetConnectionsShort
        expr: max by (cluster_name, node_name) (stet_condition{code="CONNECTIONS_SHORT"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Idle connections are closed to make room for new clients, since open files are running out"
          description: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node"
      - alert: StetInvokerFull
        expr: max by (cluster_name, node_name) (stet_condition{code="INVOKER_FULL"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The limit of concurrent invocations is reached, and others wait"
          description: "Check which invocations run long; raise worker.invoker.concurrent-invocations-limit if deployments and memory allow it"
      - alert: StetInvokerMemoryFull
        expr: max by (cluster_name, node_name) (stet_condition{code="INVOKER_MEMORY_FULL"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Messages from deployments have used up their memory: some attempts fail and are retried"
          description: "Raise worker.invoker.memory-limit, or let handlers return smaller results"
      - alert: StetDeploymentUnreachable
        expr: max by (cluster_name, node_name) (stet_condition{code="DEPLOYMENT_UNREACHABLE"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The deployment cannot be reached, and its calls wait"
          description: "Start it, or check the network to it; the calls then continue by themselves. If it is up but silent, a step may block its process for longer than http2-keep-alive-timeout"
      - alert: StetResponsesCutOff
        expr: max by (cluster_name, node_name) (stet_condition{code="RESPONSES_CUT_OFF"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A call's responses keep ending after the same time, as by a proxy's or host's timeout"
          description: "Raise the timeout that matches this time, such as proxy_read_timeout (nginx), --timeout (Gunicorn), idleTimeout (Bun) or your platform's longest request, or split the step. If none matches, look for a crash in the app's log"
      - alert: StetWorkersKeepCrashing
        expr: max by (cluster_name, node_name) (stet_condition{code="WORKERS_KEEP_CRASHING"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Running calls repeatedly lose their connection, as when their worker crashes"
          description: "Look in the workers' logs for crashes and a lack of memory, and at the timeouts of proxies. Stet retries the calls at different times, and names those that it keeps losing"
      - alert: StetInvocationCrashesWorker
        expr: max by (cluster_name, node_name) (stet_condition{code="INVOCATION_CRASHES_WORKER"}) > 0
        for: 0s
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: These invocations keep losing their worker, and may crash it"
          description: 'Correct the handler or give the worker more memory, and run "stet invocations resume ID", or stop its retries with "stet invocations pause ID" or "stet invocations kill ID"'
      - alert: StetDeploymentRefuses
        expr: max by (cluster_name, node_name) (stet_condition{code="DEPLOYMENT_REFUSES"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The deployment refuses calls or has a journal mismatch, and its calls wait"
          description: "Look at the error of the calls. After a mismatch, a handler's code has changed while they were running: restore the old version, and register the new one beside it"
      - alert: StetDeploymentOpen
        expr: max by (cluster_name, node_name) (stet_condition{code="DEPLOYMENT_OPEN"}) > 0
        for: 5m
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: The deployment answers unsigned requests, so anyone who reaches it can run its handlers"
          description: "Give its SDK the public key that the nodes log at start (identityKeys in TypeScript, identity_keys in Python), or remove the deployment"
      - alert: StetNodeDoesNotSign
        expr: max by (cluster_name, node_name) (stet_condition{code="NODE_DOES_NOT_SIGN"}) > 0
        for: 10m
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: Some nodes do not sign their requests, so deployments that check them refuse calls"
          description: "Set worker.invoker.request-identity-private-key-pem-file on all nodes"
      - alert: StetDeploymentAuthFailing
        expr: max by (cluster_name, node_name) (stet_condition{code="DEPLOYMENT_AUTH_FAILING"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The node gets no Google ID token that the deployment accepts, and its calls wait"
          description: 'Give the node credentials for Google Cloud, and their service account roles/run.invoker. "stet invocations describe" shows the whole cause'
      - alert: StetInvocationsKeepFailing
        expr: max by (cluster_name, node_name) (stet_condition{code="INVOCATIONS_KEEP_FAILING"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Invocations fail repeatedly, and are still retried"
          description: "Correct the handler, or pause, cancel or kill the invocations by id"
      - alert: StetReleaseFailing
        expr: max by (cluster_name, node_name) (stet_condition{code="RELEASE_FAILING"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The new deployment of a gradual release performs badly, and still takes its share"
          description: '"stet releases describe" compares both sides; "stet releases roll-back" ends the release'
      - alert: StetSubscriptionStuck
        expr: max by (cluster_name, node_name) (stet_condition{code="SUBSCRIPTION_STUCK"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A subscription makes no progress"
          description: '"stet subscriptions describe" tells why; its records wait in the source meanwhile'
      - alert: StetSubscriptionRecordsRefused
        expr: max by (cluster_name, node_name) (stet_condition{code="SUBSCRIPTION_RECORDS_REFUSED"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: An outbox has rows that cannot become calls"
          description: "Their column error tells why: correct them and set it to NULL, or delete them"
      - alert: StetScheduleStopped
        expr: max by (cluster_name, node_name) (stet_condition{code="SCHEDULE_STOPPED"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A schedule has paused after too many failures in a row"
          description: '"stet schedules show" tells why; correct it, then run "stet schedules resume"'
      - alert: StetScheduleWithoutHandler
        expr: max by (cluster_name, node_name) (stet_condition{code="SCHEDULE_WITHOUT_HANDLER"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A schedule makes no calls: its handler is not registered, or requires a scope"
          description: 'Register it, or name another handler or a scope with "stet schedules change", then call it with "stet schedules trigger"'
      - alert: StetExpiryStuck
        expr: max by (cluster_name, node_name) (stet_condition{code="EXPIRY_STUCK"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Idle objects do not expire, since the handlers that run before them do not end"
          description: '"stet invocations describe" tells why they fail, wait or are paused; correct that and resume them, or kill them, which keeps their objects for another period'
      - alert: StetLimitBackingOff
        expr: max by (cluster_name, node_name) (stet_condition{code="LIMIT_BACKING_OFF"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A limit has been backing off for ten minutes: every call that it lets try is rejected"
          description: 'Check the quota and the state of what these calls use; "stet rules usage" shows how many wait, and which call closed it. The limit opens by itself once a call succeeds, or with "stet rules open LEVEL"'
      - alert: StetLimitStalled
        expr: max by (cluster_name, node_name) (stet_condition{code="LIMIT_STALLED"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Calls wait for a limit or in a group, and nothing has moved for five minutes"
          description: 'Look at the holders with "stet invocations describe", and resume, cancel or kill them. If they wait for each other, raising the limit with "stet rules set" also ends it'
      - alert: StetInvocationsPaused
        expr: max by (cluster_name, node_name) (stet_condition{code="INVOCATIONS_PAUSED"}) > 0
        for: 1m
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: Retry policies have paused invocations, which wait for an operator"
          description: '"stet invocations list paused" shows them. Fix the cause, and resume or kill them'
      - alert: StetMaximumNear
        expr: max by (cluster_name, node_name) (stet_condition{code="MAXIMUM_NEAR"}) > 0
        for: 10m
        labels: { severity: notice }
        annotations:
          summary: "{{ $labels.node_name }}: The cluster has used four fifths of a maximum, beyond which it refuses to add more"
          description: "Remove what you no longer need, with the command that the message names"
      - alert: StetClocksDiffer
        expr: max by (cluster_name, node_name) (stet_condition{code="CLOCKS_DIFFER"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The clock of a node differs from the others: timers are late, or early, when a leader moves"
          description: "Synchronize the clocks of all nodes with the same source (NTP)"
      - alert: StetClockSetBack
        expr: max by (cluster_name, node_name) (stet_condition{code="CLOCK_SET_BACK"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The clock is behind, or was ahead: budgets or schedules wait for a time in the future"
          description: 'Correct the clock. If it is right, run "stet rules give-back" for each budget, and "stet schedules pause" and "resume" for each schedule'
      - alert: StetEncryptionWaits
        expr: max by (cluster_name, node_name) (stet_condition{code="ENCRYPTION_WAITS"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: A master key is set, but not used yet"
          description: "Set the same encryption.master-key-file on all nodes, and restart them. Keep the previous key until the backups have the new one"
      - alert: StetCertificateExpires
        expr: max by (cluster_name, node_name) (stet_condition{code="CERTIFICATE_EXPIRES"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The certificate of this node, or of an authority, expires soon or has expired"
          description: "Put a new one into the files that tls.cert-file, tls.key-file and tls.ca-files name. A certificate of the cluster's own (stet access) is renewed while the node with ca.key runs; else start this node with a new join token"
      - alert: StetCertificateNotAccepted
        expr: max by (cluster_name, node_name) (stet_condition{code="CERTIFICATE_NOT_ACCEPTED"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Other nodes with the same settings will not accept the certificate of this node"
          description: 'Correct the certificate, whose files the node reads again by itself, or the settings in [tls]. If only clients use TLS with this node, set tls.mode = "allow"'
      - alert: StetCertificateUnreadable
        expr: max by (cluster_name, node_name) (stet_condition{code="CERTIFICATE_UNREADABLE"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The new certificate of this node cannot be used, so the previous one stays in use"
          description: "Correct the files that the settings in [tls] name"
      - alert: StetIdentityProviderSilent
        expr: max by (cluster_name, node_name) (stet_condition{code="IDENTITY_PROVIDER_SILENT"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: This node cannot read the keys of an identity provider"
          description: "Check whether it reaches the provider, and issuer in the configuration. The last keys that it has read count for a day"
      - alert: StetDataInFormerPlace
        expr: max by (cluster_name, node_name) (stet_condition{code="DATA_IN_FORMER_PLACE"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The node stays with its data, which is where the defaults of its package put it instead of where your settings say"
          description: "Stop the node, move all files from the base-dir that it uses to yours, and start it: a container may lose that folder when it is replaced. You cannot change node-name and cluster-name: remove your settings of those"
      - alert: StetPortsOpen
        expr: max by (cluster_name, node_name) (stet_condition{code="PORTS_OPEN"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The node runs with --production, and other machines can use it unauthenticated"
          description: 'Protect the cluster: "stet access init" begins that, and docs/security.md has the steps. If your network protects it, set require-protection = false'
      - alert: StetCertificateMissing
        expr: max by (cluster_name, node_name) (stet_condition{code="CERTIFICATE_MISSING"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Nodes of a protected cluster use TLS with this node, which has no certificate"
          description: 'Start it with --join-token and what "stet access invite" prints on a node of that cluster. If it has created a cluster of its own meanwhile, move its data directory away first'
      - alert: StetAuthorityKeyMissing
        expr: max by (cluster_name, node_name) (stet_condition{code="AUTHORITY_KEY_MISSING"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: No running node has ca.key, the key of the cluster's authority: nodes cannot join, and certificates are not renewed"
          description: 'Start the node that has it, or put a copy of ca.key beside ca.crt on another node. If it is lost, see "Lost disks and keys" in docs/security.md'
      - alert: StetAuthorityExpires
        expr: max by (cluster_name, node_name) (stet_condition{code="AUTHORITY_EXPIRES"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The cluster's CA certificate expires within 90 days; then nodes cannot connect"
          description: 'Run "stet access authority renew". If it has expired, replace it: see "Lost disks and keys" in docs/security.md'
      - alert: StetDiskSpaceLow
        expr: max by (cluster_name, node_name) (stet_condition{code="DISK_SPACE_LOW"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The disk of the data directory is nearly full"
          description: "Enlarge it, or free space: without space the node accepts nothing"
      - alert: StetMemoryLow
        expr: max by (cluster_name, node_name) (stet_condition{code="MEMORY_LOW"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The process has nearly used up its memory"
          description: "Give it more memory, or lower the concurrency: the node exits when its memory runs out"
      - alert: StetFilesLow
        expr: max by (cluster_name, node_name) (stet_condition{code="FILES_LOW"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The process is close to its limit of open files and connections"
          description: "Raise the limit of open files (LimitNOFILE, ulimit -n) and restart the node"
      - alert: StetProcessorBusy
        expr: max by (cluster_name, node_name) (stet_condition{code="PROCESSOR_BUSY"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The node has saturated its CPU core, so latency is higher"
          description: "Add nodes, and give each a core of its own"
      - alert: StetLogLinesDropped
        expr: max by (cluster_name, node_name) (stet_condition{code="LOG_LINES_DROPPED"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Log lines are lost, since no program reads them; calls are not affected"
          description: "Check what reads the node's output: a pipe, the journal, a file on a full disk"
      - alert: StetClusterPaused
        expr: max by (cluster_name, node_name) (stet_condition{code="CLUSTER_PAUSED"}) > 0
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.node_name }}: The cluster is paused since it was restored or imported, and runs only resumed services"
          description: 'Check which invocations would continue, then let the cluster work with "stet cluster resume", or some services with "stet cluster resume SERVICE..."'
      - alert: StetChangeFeedStalled
        expr: max by (cluster_name, node_name) (stet_condition{code="CHANGE_FEED_STALLED"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The change feed cannot be published to Kafka or exported"
          description: 'Fix the cause before the retention removes the waiting changes; "stet change-feed status" shows how many wait, and whether some are lost'
      - alert: StetAuditLate
        expr: max by (cluster_name, node_name) (stet_condition{code="AUDIT_LATE"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The audit log is unavailable or slow: the node buffers entries to write them later"
          description: 'Look for a partition without a leader with "stet partitions list", or for an overloaded node; if this node stops before, the entries are only in its own log'
      - alert: StetTracesNotExported
        expr: max by (cluster_name, node_name) (stet_condition{code="TRACES_NOT_EXPORTED"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Spans do not reach the OpenTelemetry collector"
          description: "Check the collector, and tracing-endpoint in the configuration; the node keeps spans until its queue is full, and calls are not affected"
      - alert: StetBackupFailed
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKUP_FAILED"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The last backup has failed"
          description: 'Check the reason, and the section [backup] of the configuration on every node; the next backup that succeeds ends this, and "stet backup create" starts one now'
      - alert: StetBackupLate
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKUP_LATE"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Backups or the archive of the log are late"
          description: 'Check in "stet cluster status" that every partition has a leader, and in the log whether the store answers; raise backup.interval if backups take longer than that'
      - alert: StetBackupGap
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKUP_GAP"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The archive of the log has a gap, whose moments cannot be restored"
          description: 'The archive continues from a new backup, and "stet backup list" shows the moments that are left. This ends after a day, or with "stet backup create"'
      - alert: StetBackupFolderTaken
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKUP_FOLDER_TAKEN"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: This cluster makes no backups, since another copy of it has written to their folder last"
          description: 'If this is a copy, give it another backup.destination or none. If it has started from an older disk, the backups have later data: restore them, or run "stet backup take-over"'
      - alert: StetBackupKeysBehind
        expr: max by (cluster_name, node_name) (stet_condition{code="BACKUP_KEYS_BEHIND"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The backups lack the last change of keys, tokens or secrets: a restore would undo it"
          description: "Make the backup store available again; the cluster keeps trying. Keep the previous master key until then"
      - alert: StetSnapshotFailed
        expr: max by (cluster_name, node_name) (stet_condition{code="SNAPSHOT_FAILED"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The state of the partition could not be exported"
          description: "Check the reason, and worker.snapshots in the configuration; the node repeats the export by itself"
      - alert: StetSnapshotLate
        expr: max by (cluster_name, node_name) (stet_condition{code="SNAPSHOT_LATE"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: The newest snapshot of the partition is older than two intervals"
          description: "Check in the log how long exports take; raise worker.snapshots.snapshot-interval or export-concurrency-limit if the store is too slow"
      - alert: StetSnapshotsScattered
        expr: max by (cluster_name, node_name) (stet_condition{code="SNAPSHOTS_SCATTERED"}) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }}: Nodes export to different destinations, so none has snapshots of all partitions"
          description: "Mount the same folder on every node, or use a bucket, and give every node the same worker.snapshots.destination"
