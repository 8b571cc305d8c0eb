/** Subscriptions on a node: the kinds of sources, and how they reach partitions and other nodes. */
import { assertPresent } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import type { NodeSubscriptionReport } from "#connectors/subscriptions/describe";
import {
  type PartitionAccess,
  PartitionBatchSender,
} from "#connectors/subscriptions/producer-link";
import { SubscriptionRunner } from "#connectors/subscriptions/runner";
import type { SubscriptionReport } from "#connectors/subscriptions/running-subscription";
import { invalidSubscriptionError, parseSink } from "#connectors/subscriptions/sink";
import type { SourceKind, Subscription } from "#connectors/subscriptions/source";
import { SubscriptionRegistry } from "#connectors/subscriptions/subscription-registry";
import {
  SubscriptionService,
  type SubscriptionServiceOptions,
} from "#connectors/subscriptions/subscription-service";
import type { NodeParts } from "../feature.ts";
import {
  createSourceRecordCounter,
  observeSubscriptions,
  retainSubscriptions,
} from "../metrics/subscription-metrics.ts";
import { scopeFeatureFlags } from "../settings.ts";
import type { NodeKafka } from "./kafka.ts";
import { outboxSourceKinds } from "./outbox.ts";

const REPORT_SERVICE = "subscriptions.report";
const REPORT_TIMEOUT_MS = 2_000;

/** Maps each URI scheme to a function that loads its kind of source. */
export type SourceKinds = Readonly<Record<string, () => Promise<SourceKind>>>;

export type NodeSubscriptions = Awaited<ReturnType<typeof openSubscriptions>>;

/** Watches the cluster's subscriptions. The node reads their sources only after `start`. */
export async function openSubscriptions(parts: NodeParts & { kafka: NodeKafka }) {
  const { configuration, world, metrics, conditions, cluster, documents, keys } = parts;
  const schema = parts.registry;
  const { clock, scheduler, random } = world;
  const logger = parts.logger.child({ component: "subscriptions" });
  const fingerprint = cluster.membership.clusterFingerprint.toString();
  const registry = await SubscriptionRegistry.open(documents, fingerprint, logger, parts.secrets);
  const partitions = partitionsOf(parts);
  const shared = {
    registry,
    clock,
    scheduler,
    kindOf: kindFinder({ ...outboxSourceKinds(parts), kafka: parts.kafka.loadSource }),
    // A subscription waits while its target service is paused. If the target service is `*`, it
    // waits until the whole cluster resumes.
    isHeld: ({ sink }: Subscription) => parts.released()?.has(parseSink(sink).service) === false,
  };
  const service = new SubscriptionService({
    ...shared,
    random,
    schema: () => schema.latest(),
    format: () => cluster.format,
    progressOf: (subscription) => new PartitionBatchSender(subscription, partitions),
    reports: () => collectReports(cluster),
  });
  const runner = new SubscriptionRunner({
    ...shared,
    logger,
    conditions,
    partitions,
    leaders: parts.host,
    reader: {
      clock,
      random,
      tracer: parts.tracer,
      features: scopeFeatureFlags(configuration),
      recordBytesMax: configuration.ingress.requestBytesMax,
      schema: () => schema.view(),
      problemOfScope: keys && ((scope) => keys.encryption.problemOf(scope)),
    },
    refreshSchema: () => schema.latest(),
    halt: (subscription, reason) => service.halt(subscription, reason),
    settle: (subscription, placement) => service.settle(subscription, placement),
    isBeingRead: (id) => service.isBeingRead(id),
    count: createSourceRecordCounter(metrics),
  });
  observeSubscriptions(metrics, () => runner.readings());
  registry.onChange(() => retainSubscriptions(metrics, registry.view().subscriptions));
  cluster.calls.register(REPORT_SERVICE, async () => encodeJson(runner.reports()));
  return {
    service,
    routeServices: { subscriptions: service },
    start: () => runner.start(),
    // Hands the source streams (such as Kafka partitions) to other nodes while this node can still
    // submit the records that it has read.
    async drain() {
      await runner.close();
      registry.close();
    },
  };
}

function kindFinder(kinds: SourceKinds): SubscriptionServiceOptions["kindOf"] {
  const loaded = new Map<string, Promise<SourceKind>>();
  return async (source) => {
    const scheme = source.slice(0, Math.max(0, source.indexOf("://")));
    const load = Object.hasOwn(kinds, scheme) ? kinds[scheme] : undefined;
    if (load === undefined) {
      // The error omits the source, which may contain a password.
      const known = Object.keys(kinds).map((each) => `${each}://`);
      throw invalidSubscriptionError(`the source must begin with one of ${known.join(", ")}`);
    }
    const kind = loaded.get(scheme) ?? load();
    loaded.set(scheme, kind);
    return await kind;
  };
}

function partitionsOf({ cluster, host, admission }: NodeParts): PartitionAccess {
  return {
    ids: () => host.allPartitionIds,
    ledIds: () => [...host.leaderStatistics().keys()],
    format: () => cluster.format,
    partitionOf: (id) => host.partitionOf(id),
    request(partitionId, request) {
      const { keys } = assertPresent(cluster.table.find(partitionId), "the partition exists");
      const send = () => host.requestByPartitionKey(keys.start, request);
      const count = request.kind === "ingest" ? request.calls.length : 0;
      return (count > 0 ? admission.enterRecords(count)?.then(send) : undefined) ?? send();
    },
  };
}

/**
 * Collects all nodes' reports. A node that does not respond is omitted, so its streams appear only
 * once other nodes have taken them over.
 */
async function collectReports({
  membership,
  calls,
}: Cluster): Promise<readonly NodeSubscriptionReport[]> {
  const requests = membership.nodes().map(async ({ nodeId, isAlive }) => {
    if (!isAlive) return [];
    const target = { nodeId, service: REPORT_SERVICE } as const;
    const answer = await calls.call(target, new Uint8Array(), { timeoutMs: REPORT_TIMEOUT_MS });
    return decodeJson<SubscriptionReport[]>(answer).map((report) => ({ ...report, node: nodeId }));
  });
  return (await Promise.allSettled(requests)).flatMap((each) =>
    "value" in each ? each.value : [],
  );
}
