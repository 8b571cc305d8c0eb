/** Values that people give the chart, each with the objects that come of them. */
import type { YamlMap } from "#fixtures/deploy/chart";

export const CASES: readonly { readonly name: string; readonly values: YamlMap }[] = [
  { name: "one node", values: {} },
  { name: "a cluster", values: { replicaCount: 3, image: { repository: "example.com/stet" } } },
  {
    name: "published, with a configuration and a monitor",
    values: {
      replicaCount: 5,
      replication: 3,
      fullnameOverride: "orders",
      clusterName: "production",
      config: 'location = "eu.a"\n\n[raft]\ntick-interval = "50ms"\n',
      env: [{ name: "STET_LOCATION", value: "eu.a" }],
      envFrom: [{ secretRef: { name: "keys" } }],
      service: { type: "LoadBalancer", annotations: { "example.com/zone": "a" } },
      serviceAccount: { annotations: { "example.com/role": "stet" } },
      serviceMonitor: { enabled: true, labels: { release: "prometheus" } },
      storage: {
        storageClassName: "fast",
        size: "1Ti",
        retention: { whenDeleted: "Delete", whenScaled: "Retain" },
      },
    },
  },
  {
    name: "protected, with published streams",
    values: {
      requireProtection: true,
      streams: {
        enabled: true,
        advertisedAddress: "https://streams.example.com",
        service: { type: "LoadBalancer", port: 443, annotations: { "example.com/zone": "a" } },
      },
      serviceMonitor: {
        enabled: true,
        tlsConfig: { ca: { secret: { name: "metrics", key: "ca.crt" } }, serverName: "localhost" },
        token: { secretName: "metrics" },
      },
    },
  },
  {
    name: "protected by a secret, and restored",
    values: {
      replicaCount: 3,
      image: { digest: `sha256:${"a".repeat(64)}` },
      extraArgs: ["--unsafe-trust-clock"],
      tls: { secretName: "stet-tls" },
      requestIdentity: { secretName: "stet-identity" },
      backup: { destination: "s3://bucket/prefix", continuous: true },
      restore: { from: "s3://bucket/prefix", at: "2026-01-31T14:05:00Z" },
      networkPolicy: { enabled: true, adminFrom: [{ podSelector: {} }] },
      serviceMonitor: { enabled: true },
      prometheusRule: { enabled: true },
    },
  },
  { name: "formed by its own settings", values: { config: "auto-provision = true\n" } },
  {
    name: "placed",
    values: {
      imagePullSecrets: [{ name: "registry" }],
      podAnnotations: { "example.com/team": "orders" },
      podLabels: { team: "orders" },
      priorityClassName: "important",
      nodeSelector: { disk: "local" },
      tolerations: [{ key: "dedicated", operator: "Exists", effect: "NoSchedule" }],
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [{ matchExpressions: [{ key: "disk", operator: "Exists" }] }],
          },
        },
      },
      extraVolumes: [{ name: "certificates", secret: { secretName: "certificates" } }],
      extraVolumeMounts: [{ name: "certificates", mountPath: "/certificates", readOnly: true }],
      livenessProbe: { tcpSocket: { port: "node" } },
      serviceAccount: { create: false },
    },
  },
  {
    name: "with nothing that can be left out",
    values: {
      replicaCount: 3,
      lifecycle: null,
      podDisruptionBudget: null,
      podSecurityContext: null,
      readinessProbe: null,
      resources: null,
      securityContext: null,
      startupProbe: null,
      topologySpreadConstraints: [],
    },
  },
];
