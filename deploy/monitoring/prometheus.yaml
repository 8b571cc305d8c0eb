# Scrapes the node port of every node. Metrics name their cluster and node themselves
# (`cluster_name`, `node_name`), so honor_labels keeps what they say.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yaml
  - condition-alerts.yaml

scrape_configs:
  - job_name: stet
    metrics_path: /metrics
    honor_labels: true
    # For a protected cluster: stet access certificate prometheus --role metrics
    # scheme: https
    # tls_config: { ca_file: ca.crt, cert_file: prometheus.crt, key_file: prometheus.key }
    static_configs:
      # The nodes of deploy/compose; elsewhere: host and node port of each node.
      - targets: ["stet-1:5122", "stet-2:5122", "stet-3:5122"]
