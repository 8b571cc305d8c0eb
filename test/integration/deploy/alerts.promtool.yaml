# What the alerts make of series, as `promtool test rules` runs it. `_` is a scrape without the series.
rule_files:
  - ../../../deploy/monitoring/alerts.yaml
  - ../../../deploy/monitoring/condition-alerts.yaml
evaluation_interval: 15s

tests:
  - name: the first error of a process is heard of, whether or not the series was there before
    interval: 15s
    input_series:
      - series: stet_log_lines_total{level="error", cluster_name="c", node_name="counted"}
        values: 0x8 1x40
      - series: stet_log_lines_total{level="error", cluster_name="c", node_name="at-start"}
        values: _x8 1x40
      - series: stet_log_lines_total{level="error", cluster_name="c", node_name="quiet"}
        values: 0x48
    alert_rule_test:
      - alertname: StetErrorsLogged
        eval_time: 1m
        exp_alerts: []
      - alertname: StetErrorsLogged
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, level: error, cluster_name: c, node_name: counted }
            exp_annotations: { summary: counted logs errors }
          - exp_labels: { severity: warning, level: error, cluster_name: c, node_name: at-start }
            exp_annotations: { summary: at-start logs errors }
      - alertname: StetErrorsLogged
        eval_time: 10m
        exp_alerts: []

  - name: the first failed call of a handler raises an alert, and a cancelled one does not
    interval: 1m
    input_series:
      - series: stet_invocations_ended_total{service="Mail", handler="send", outcome="failed"}
        values: _x2 1x30
      - series: stet_invocations_ended_total{service="Mail", handler="send", outcome="cancelled"}
        values: 0+1x32
    alert_rule_test:
      - alertname: StetInvocationsFailed
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, service: Mail, handler: send, outcome: failed }
            exp_annotations: { summary: Calls of Mail/send have failed for good }
      - alertname: StetInvocationsFailed
        eval_time: 20m
        exp_alerts: []

  - name: a node that says that its disk is full, and one that is gone
    interval: 15s
    input_series:
      - series: stet_condition{code="STORAGE_FULL", severity="critical", cluster_name="c", node_name="a"}
        values: 0x3 1x40
      - series: stet_condition{code="STORAGE_FULL", severity="critical", cluster_name="c", node_name="b"}
        values: 0x40
      - series: up{job="stet", instance="b:5122"}
        values: 1x3 0x40
      - series: restate_failure_detector_nodes_total{state="dead", cluster_name="c", node_name="a"}
        values: 0x3 1x40
    alert_rule_test:
      - alertname: StetStorageFull
        eval_time: 30s
        exp_alerts: []
      - alertname: StetStorageFull
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, cluster_name: c, node_name: a }
            exp_annotations:
              summary: "a: The log disk is full: writes are refused until space is freed"
              description: >-
                Free up space on the data disk, or enlarge it; the node then continues
                by itself
      - alertname: StetNodeDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, job: stet, instance: "b:5122" }
            exp_annotations: { summary: "b:5122 cannot be scraped" }
      - alertname: StetNodeMissing
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, cluster_name: c }
            exp_annotations: { summary: 1 nodes of c do not answer the others }

  - name: a destination with its first dead letter, one that is down, and one that retries now and then
    interval: 1m
    input_series:
      - series: stet_event_attempts_total{destination="gone", outcome="dead_letter", cluster_name="c"}
        values: _x4 1x60
      - series: stet_event_attempts_total{destination="down", outcome="retried", cluster_name="c"}
        values: 0+1x60
      - series: stet_event_attempts_total{destination="busy", outcome="retried", cluster_name="c"}
        values: 0+1x60
      - series: stet_event_attempts_total{destination="busy", outcome="delivered", cluster_name="c"}
        values: 0+9x60
    alert_rule_test:
      - alertname: StetEventsNotDelivered
        eval_time: 6m
        exp_alerts:
          - exp_labels:
              { severity: warning, cluster_name: c, destination: gone, outcome: dead_letter }
            exp_annotations:
              summary: Events for gone have become dead letters
              description: stet events dead-letters list gone shows why
      - alertname: StetEventsNotDelivered
        eval_time: 25m
        exp_alerts: []
      - alertname: StetEventDestinationFailing
        eval_time: 25m
        exp_alerts:
          - exp_labels: { severity: warning, cluster_name: c, destination: down }
            exp_annotations: { summary: "Most deliveries to down fail, and its events wait" }

  - name: a cluster that loses all its nodes and returns, beside one that keeps a node
    interval: 1m
    input_series:
      - series: restate_failure_detector_nodes_total{state="alive", cluster_name="lost", node_name="a"}
        values: 1x2 stale _x5 1x5
      - series: restate_failure_detector_nodes_total{state="alive", cluster_name="c", node_name="a"}
        values: 2x2 stale
      - series: restate_failure_detector_nodes_total{state="alive", cluster_name="c", node_name="b"}
        values: 2x2 1x12
    alert_rule_test:
      - alertname: StetAllNodesDown
        eval_time: 3m45s
        exp_alerts: []
      - alertname: StetAllNodesDown
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, cluster_name: lost }
            exp_annotations: { summary: No node of lost answers }
      - alertname: StetAllNodesDown
        eval_time: 10m
        exp_alerts: []

  - name: the only cluster is down before Prometheus starts, and again later
    interval: 1m
    input_series:
      - series: restate_failure_detector_nodes_total{state="alive", cluster_name="c", node_name="a"}
        values: _x3 1x2 stale
    alert_rule_test:
      - alertname: StetAllNodesDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: { summary: No node of Stet answers }
      - alertname: StetAllNodesDown
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: critical, cluster_name: c }
            exp_annotations: { summary: No node of c answers }
