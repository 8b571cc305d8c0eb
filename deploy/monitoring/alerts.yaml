# What only figures tell; what a node itself says is wrong is in condition-alerts.yaml.
groups:
  - name: stet
    rules:
      - alert: StetUnderReplicated
        expr: sum by (cluster_name) (restate_raft_under_replicated_groups) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} groups of {{ $labels.cluster_name }} have a voter that does not answer"
      - alert: StetQuorumAtRisk
        expr: sum by (cluster_name) (restate_raft_quorum_at_risk_groups) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} groups of {{ $labels.cluster_name }} stop with the next node that is lost"
      - alert: StetDiskSlow
        expr: restate_raft_fsync_duration_seconds{quantile="0.99"} > 0.1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An fsync on {{ $labels.node_name }} takes {{ $value }} s"
      - alert: StetNodeOverloaded
        expr: restate_eventloop_lag_seconds{quantile="0.99"} > 0.1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Timers on {{ $labels.node_name }} are {{ $value }} s late"
      # The second part is for errors before the first scrape: the counter then begins above zero.
      - alert: StetErrorsLogged
        expr: |-
          increase(stet_log_lines_total{level="error"}[5m]) > 0
          or (stet_log_lines_total{level="error"} > 0 unless stet_log_lines_total{level="error"} offset 5m)
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.node_name }} logs errors"
      # As above: the first dead letter of a destination makes a series that begins above zero.
      - alert: StetEventsNotDelivered
        expr: |-
          increase(stet_event_attempts_total{outcome="dead_letter"}[15m]) > 0
          or (stet_event_attempts_total{outcome="dead_letter"} > 0 unless stet_event_attempts_total{outcome="dead_letter"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: "Events for {{ $labels.destination }} have become dead letters"
          description: "stet events dead-letters list {{ $labels.destination }} shows why"
      # As above. If a handler's terminal errors are ordinary answers, silence it by its labels.
      - alert: StetInvocationsFailed
        expr: |-
          increase(stet_invocations_ended_total{outcome="failed"}[15m]) > 0
          or (stet_invocations_ended_total{outcome="failed"} > 0 unless stet_invocations_ended_total{outcome="failed"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: "Calls of {{ $labels.service }}/{{ $labels.handler }} have failed for good"
      # As above. A node that has just started counts the steps that its last stop cut off.
      - alert: StetStepsCutOffByStop
        expr: |-
          increase(stet_steps_cut_off_total{cause="shutdown"}[15m]) > 0
          or (stet_steps_cut_off_total{cause="shutdown"} > 0 unless stet_steps_cut_off_total{cause="shutdown"} offset 15m)
        labels: { severity: warning }
        annotations:
          summary: "Steps in {{ $labels.cluster_name }} outlasted a stop and ran again; raise shutdown-timeout"
      # Retries of an event are up to 12 minutes apart, with jitter.
      - alert: StetEventDestinationFailing
        expr: |-
          sum by (cluster_name, destination) (increase(stet_event_attempts_total{outcome="retried"}[15m]))
          > sum by (cluster_name, destination) (increase(stet_event_attempts_total[15m])) / 2
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: "Most deliveries to {{ $labels.destination }} fail, and its events wait"
      # A pod that is gone is scraped no more, which is no failure; the other nodes miss it.
      - alert: StetNodeMissing
        expr: max by (cluster_name) (restate_failure_detector_nodes_total{state="dead"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of {{ $labels.cluster_name }} do not answer the others"
      - alert: StetNodeDown
        expr: up{job="stet"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
      # Stopped nodes report nothing, and pods that are gone are not even scraped. The first part
      # notices one cluster of several, for a day. The second holds for as long as no node answers.
      - alert: StetAllNodesDown
        expr: |-
          (group by (cluster_name) (last_over_time(restate_failure_detector_nodes_total[1d]))
          unless group by (cluster_name) (restate_failure_detector_nodes_total))
          or on () absent(restate_failure_detector_nodes_total)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'No node of {{ or $labels.cluster_name "Stet" }} answers'
