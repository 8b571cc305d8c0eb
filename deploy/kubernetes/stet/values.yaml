# docs/kubernetes.md is the guide.

# One node by default. For a cluster: replicaCount 3 (survives the loss of one node) or 5 with
# replication 3 (survives two).
replicaCount: 1

# Copies that are durable before a record counts. A cluster takes it when it is created, and a single
# node when the second joins. To change it later, use `stet config set --replication`.
replication: 2

# If true, no Job creates the cluster: the pods wait for your `stet cluster provision`.
manualProvision: false

# Names of the objects; the name of the release when empty.
fullnameOverride: ""

# Name of the cluster, permanent; the full name when empty.
clusterName: ""

image:
  repository: stet
  # The appVersion of the chart when empty.
  tag: ""
  # Such as sha256:…; it wins over the tag.
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

logging:
  env_filter: info
  format: json

# With either value, all ports need TLS, and a token or the nodes' certificate.
tls:
  # A secret with tls.crt, tls.key and ca.crt, as cert-manager makes and renews it. The certificate
  # is for servers and clients, and names *.<name>-cluster.<namespace>.svc and the Services.
  secretName: ""
  # The chart makes the secret `<name>-tls`, which is valid for ten years.
  generate: false
  # Confirms that existing volumes go on without both values.
  remove: false

# A secret with the private key (Ed25519, PEM) with which nodes sign their requests to workers.
requestIdentity:
  secretName: ""
  key: identity.pem

# Credentials come from `serviceAccount.annotations` or `envFrom`, and other settings from `config`.
backup:
  # Such as s3://bucket/prefix.
  destination: ""
  # Also archives the log, so that you can restore any second.
  continuous: false

# With `from`, an installation on empty volumes restores these backups, and pauses the cluster.
restore:
  from: ""
  # A moment such as "2026-01-31T14:05:00Z", or the name of a backup. The default is the newest moment.
  at: ""
  backup: ""

# Closes ports 9070 and 5122 to other pods. The lists hold peers, as `from` of a NetworkPolicy does.
networkPolicy:
  enabled: false
  # Who reaches port 8080; everyone when empty.
  ingressFrom: []
  # Who reaches port 9070.
  adminFrom: []
  # Who reaches port 5122, such as Prometheus. Without `tls`, they can also change the cluster.
  metricsFrom: []

# Nodes refuse to start unless ports 5122 and 9070 need certificates and tokens (require-protection).
# `tls` includes it. Turn it on if `config` names certificates of your own.
requireProtection: false

# Configuration file in TOML. Like `env` and `envFrom`, it overrides what the chart sets.
config: ""

# Environment of the container. Keys of the configuration in capitals, with `__` between section and
# key: worker.invoker.abort-timeout is STET_WORKER__INVOKER__ABORT_TIMEOUT.
env: []
envFrom: []

# Flags of `stet server` for all pods, such as --unsafe-trust-clock.
extraArgs: []

storage:
  # Of each node. A disk of its own, whose fsync is fast, is worth more than anything else here.
  size: 64Gi
  storageClassName: ""
  accessModes: [ReadWriteOnce]
  # Volumes outlive pods and releases unless this says Delete, which Kubernetes does without a check.
  retention:
    whenDeleted: Retain
    whenScaled: Retain

resources:
  requests:
    cpu: "2"
    memory: 4Gi
  limits:
    memory: 8Gi

# For clients. With LoadBalancer or NodePort it publishes the ingress alone; administration stays
# inside the cluster, at the service `<name>-admin`.
service:
  type: ClusterIP
  annotations: {}

# The port for pages and people. It serves only streams and signed links, and always asks for a
# token. It gets the service `<name>-streams`, so you can publish it while the ingress stays inside.
streams:
  enabled: false
  # The public URL of that service, such as https://streams.example.com. Handlers get it in the url
  # of each link and shared stream.
  advertisedAddress: ""
  service:
    type: ClusterIP
    port: 8081
    annotations: {}

serviceAccount:
  create: true
  # The full name when empty.
  name: ""
  # The identity for backups. On EKS, eks.amazonaws.com/role-arn; on GKE,
  # iam.gke.io/gcp-service-account; on AKS, azure.workload.identity/client-id.
  annotations: {}

podAnnotations: {}
# Workload identity on AKS needs azure.workload.identity/use: "true".
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Replaces the rule that keeps two nodes of the cluster off one host where possible.
affinity: {}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
extraVolumes: []
extraVolumeMounts: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 3000
  fsGroup: 2000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities:
    drop: [ALL]

# The platform goes on sending new connections for a while after it has decided to stop a pod: the
# node is told later. Counts as part of the time below.
lifecycle:
  preStop:
    exec:
      command: [sleep, "5"]
# When empty: 15 s more than the shutdown-timeout in `config` or `env`, and at least 75 s. Set it if
# that setting comes from `envFrom` or `valueFrom`, which the chart cannot read.
terminationGracePeriodSeconds: ""

# The node may take a day to start: a restore that is interrupted begins again.
startupProbe:
  httpGet:
    path: /health
    port: node
  periodSeconds: 1
  timeoutSeconds: 10
  failureThreshold: 86400
# Ready once the node has caught up after its start, and while it reaches a majority. With the
# header, the path answers as /restate/ready does; images before 0.6.0 lack that, and ignore the
# header. The timeout is long, since a busy node is still ready.
readinessProbe:
  httpGet:
    path: /restate/health
    port: ingress
    httpHeaders:
      - name: stet-probe
        value: ready
  periodSeconds: 2
  timeoutSeconds: 10
  failureThreshold: 2
# None by default: a node that hangs has lost its leaderships a second later, and one whose disk is
# full answers /health with 503, which no restart cures.
livenessProbe: {}

# Below three replicas, it takes effect only with a maxUnavailable of 1 or more.
podDisruptionBudget:
  maxUnavailable: 1

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # For certificates of your own, as the Prometheus operator defines it. The scrape then uses https.
  #   ca: { secret: { name: stet-metrics, key: ca.crt } }
  #   serverName: localhost
  # Prometheus connects to the address of a pod, so serverName must be a name in the certificates of
  # all nodes. Those of `stet access` all have localhost.
  tlsConfig: {}
  # A secret with a token of the role metrics. The nodes then give metrics only for a token
  # (metrics-require-token). With `tls`, it is `<name>-metrics` when empty.
  token:
    secretName: ""
    key: token

# The alerts of deploy/monitoring, for the Prometheus operator. They cover all clusters that a
# Prometheus scrapes, so enable them in one release.
prometheusRule:
  enabled: false
  labels: {}
