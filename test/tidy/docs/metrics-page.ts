import { backupFamilies } from "#platform/telemetry/families/backups";
import { changeFeedFamilies } from "#platform/telemetry/families/change-feed";
import { eventDeliveryFamilies } from "#platform/telemetry/families/events";
import { flowControlFamilies } from "#platform/telemetry/families/flow-control";
import { ingressFamilies } from "#platform/telemetry/families/ingress";
import { connectionFamilies, invokerFamilies } from "#platform/telemetry/families/invoker";
import {
  metadataFamilies,
  raftFamilies,
  replicatedLogFamilies,
} from "#platform/telemetry/families/log";
import { nodeFamilies } from "#platform/telemetry/families/node";
import { partitionFamilies } from "#platform/telemetry/families/partition";
import { snapshotFamilies } from "#platform/telemetry/families/snapshots";
import { storageFamilies } from "#platform/telemetry/families/storage";
import { streamFamilies } from "#platform/telemetry/families/streams";
import { subscriptionFamilies } from "#platform/telemetry/families/subscriptions";
import { tracingFamilies } from "#platform/telemetry/families/tracing";
import type { FamilyDescription } from "#platform/telemetry/index";
import { addProcessMetrics } from "#platform/telemetry/process-metrics";
import { MetricRegistry } from "#platform/telemetry/registry";
import { capitalized, wrap } from "./markdown.ts";

const INTRODUCTION = `# Metrics

Every node serves its metrics at \`http://<node>:5122/metrics\`, in the text format of Prometheus.
Metrics that Restate has as well have the same names and meanings, so its dashboards work; names of
the others begin with \`stet_\`.
Stet comes with [alerts and dashboards](../deploy/README.md#monitoring).

- In a protected cluster, a scraper needs a [certificate](certificates.md#certificates-of-tools).
  Create it with \`stet access certificate prometheus --role metrics\`. Prometheus takes it with
  \`scheme: https\` and \`tls_config\` in its \`scrape_config\`.
- With \`metrics-require-token = true\`, as in the chart, a scraper needs a [token](tokens.md) of
  the role \`metrics\` instead: \`authorization: {credentials: stet_…}\`.
- All metrics except those of the storage engine have the labels \`cluster_name\` and \`node_name\`.
- Unless its entry names a type, a metric is a *counter* if it ends in \`_total\`, else a *gauge*.
- A *summary* has quantiles over the last 30 to 60 s, which you cannot add up over nodes. Where that
  is common, there is also a *histogram*, whose name ends in \`_hist\`.
- Durations are in seconds, unless named \`micros\`.

The replicas of one [partition](concepts.md) are a *group*; the cluster's documents
have one too. The leader *proposes* a record to the group. The record is *committed*
when enough replicas have it on disk, and then *applied*.`;

const ENGINE = `Each of the following metrics has the label \`db\`, and shows the statistic or
property of RocksDB after its colon.`;

/** Who declares what, in the order of the page. */
const GROUPS: readonly (readonly [
  title: string,
  declare: (registry: MetricRegistry) => unknown,
])[] = [
  ["Calls", ingressFamilies],
  ["Subscriptions", subscriptionFamilies],
  ["Handlers", invokerFamilies],
  ["Connections to deployments", connectionFamilies],
  ["Limits", flowControlFamilies],
  ["Outgoing events", eventDeliveryFamilies],
  ["Partitions", partitionFamilies],
  ["The node and its neighbours", nodeFamilies],
  ["The process", (registry) => addProcessMetrics(registry, "")],
  ["Replication", raftFamilies],
  ["The log", replicatedLogFamilies],
  ["Documents of the cluster", metadataFamilies],
  ["Change feed", changeFeedFamilies],
  ["Streams", streamFamilies],
  ["Backups", backupFamilies],
  ["Snapshots", snapshotFamilies],
  ["Traces", tracingFamilies],
  ["The storage engine", storageFamilies],
];

/** Every metric, by the part of the server that it is about. */
export function metricsPage(): string {
  const groups = GROUPS.flatMap(([title, declare]) => {
    const registry = new MetricRegistry({});
    declare(registry);
    const statistics = registry.families.filter((family) => statisticOf(family) !== undefined);
    const others = registry.families.filter((family) => !statistics.includes(family));
    const list = others.map((family, index) => printFamily(family, others[index - 1])).join("\n");
    return [`## ${title}`, list, ...printStatistics(statistics)];
  });
  return [INTRODUCTION, ...groups].join("\n\n");
}

function kindOf(type: string, labels: readonly string[]): string {
  const by = labels.length === 0 ? "" : `by ${labels.join(", ")}`;
  return [type, by].filter((part) => part !== "").join(", ");
}

function printFamily(family: FamilyDescription, previous?: FamilyDescription): string {
  const { name, type, labels, help } = family;
  const usualType = name.endsWith("_total") ? "counter" : "gauge";
  const kind = kindOf(type === usualType ? "" : type, labels);
  const head = `- \`${name}\`${kind === "" ? "" : ` (${kind})`}`;
  // The introduction says what histograms are for.
  const meaning = help
    .replace(" Histogram, to be added up over nodes.", "")
    .replace(/,? by (\w+)\.$/, (ending, label) => (labels.includes(label) ? "." : ending));
  return `${head}\\\n  ${meaning === previous?.help ? "The same." : wrap(meaning, "  ")}`;
}

function statisticOf({ labels, help }: FamilyDescription): string | undefined {
  return labels.includes("db") ? /^RocksDB: (\S+)\.$/.exec(help)?.[1] : undefined;
}

/** Lists the metrics that only repeat a figure of RocksDB, by their type and labels. */
function printStatistics(families: readonly FamilyDescription[]): string[] {
  if (families.length === 0) return [];
  const byKind = Map.groupBy(families, ({ type, labels }) => {
    const own = labels.filter((label) => label !== "db");
    return kindOf(type === "summary" ? "summaries" : `${type}s`, own);
  });
  const lists = [...byKind].flatMap(([kind, same]) => [
    `${capitalized(kind)}:`,
    same.map((family) => `- \`${family.name}\`: ${statisticOf(family)}`).join("\n"),
  ]);
  return [ENGINE, ...lists];
}
