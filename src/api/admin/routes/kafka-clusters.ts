import { z } from "zod";
import { maskSecretOptions } from "#base/secret-options";
import { isSafePathSegment } from "#base/url-path";
import type { KafkaClusterRegistry } from "#connectors/kafka/index";
import { findIneffectiveProperties, type StoredKafkaCluster } from "#connectors/kafka/index";
import { subscriptionBody } from "#connectors/subscriptions/describe";
import { AdminError } from "../admin-error.ts";
import { createRouteBuilder } from "../route.ts";
import { kafkaAuditDetails } from "../route-audit-details.ts";
import type { ChangeFeedServices } from "./change-feed.ts";
import type { OutgoingEventServices } from "./events.ts";
import type { SubscriptionServices } from "./subscriptions.ts";

export interface KafkaServices
  extends ChangeFeedServices,
    OutgoingEventServices,
    SubscriptionServices {
  readonly kafkaClusters: KafkaClusterRegistry;
}

const route = createRouteBuilder<KafkaServices>();

const about = { subject: "kafka", tag: "kafka_cluster" } as const;
const one = { ...about, path: "/kafka-clusters/{name}" } as const;
const CONFIGURED =
  "This cluster is defined in the configuration file, and can only be changed there";

const flag = z.enum(["true", "false"]).optional();
const properties = z.record(z.string(), z.string());
const name = z
  .string()
  .regex(/^[\w.~-]{1,253}$/, "the name must be a valid host name, such as my-cluster")
  .refine(isSafePathSegment, "no URL could name it to change or remove it");

function clusterBody({ name, properties, createdAtMs, isConfigured }: StoredKafkaCluster) {
  const shown = maskSecretOptions(properties);
  const notes = [...(isConfigured ? [CONFIGURED] : []), ...findIneffectiveProperties(shown)];
  return {
    name,
    properties: shown,
    created_at: new Date(createdAtMs).toISOString(),
    info: notes.length === 0 ? undefined : notes.map((message) => ({ message })),
  };
}

/** Returns the subscriptions that read from a Kafka cluster, in the form of the API. */
async function readersOf(cluster: string, { subscriptions }: KafkaServices) {
  const all = await subscriptions.list();
  return all.filter(({ source }) => source.startsWith(`kafka://${cluster}/`)).map(subscriptionBody);
}

/**
 * Returns the name of an event destination or the change feed that sends to the Kafka cluster, if
 * any does.
 */
async function findWriter(cluster: string, services: KafkaServices): Promise<string | undefined> {
  const { destinations } = await (await services.events()).read();
  const destination = destinations.find(
    ({ receiver }) => receiver.type === "kafka" && receiver.cluster === cluster,
  );
  if (destination !== undefined) return `The event destination '${destination.name}'`;
  const { settings } = await (await services.changeFeed()).latest();
  return settings?.kafka?.cluster === cluster ? "The change feed" : undefined;
}

const listClusters = route({
  ...about,
  method: "GET",
  path: "/kafka-clusters",
  operationId: "list_kafka_clusters",
  access: "read",
  summary: "List Kafka clusters",
  replies: { 200: "The clusters, with *** in place of secrets" },
  records: "nothing",

  async handle(_request, { kafkaClusters }) {
    await kafkaClusters.refresh();
    return { status: 200, json: { clusters: kafkaClusters.list().map(clusterBody) } };
  },
});

const createCluster = route({
  ...about,
  method: "POST",
  path: "/kafka-clusters",
  operationId: "create_kafka_cluster",
  access: "change",
  summary: "Register a Kafka cluster, with properties of librdkafka",
  body: z.object({ name, properties }),
  replies: { 201: "The cluster; info names the properties that have no effect" },
  errors: [400, 409, 422],
  bodySize: "lists",
  records: ({ body }) => ({ target: [body.name], ...kafkaAuditDetails(body.properties) }),

  async handle({ body }, { kafkaClusters }) {
    const created = await kafkaClusters.create(body.name, body.properties);
    const headers = { location: `kafka-clusters/${body.name}` };
    return { status: 201, json: clusterBody(created), headers };
  },
});

const getCluster = route({
  ...one,
  method: "GET",
  operationId: "get_kafka_cluster",
  access: "read",
  summary: "Describe a Kafka cluster",
  query: z.object({ include_subscriptions: flag }),
  replies: { 200: "The cluster, with *** in place of secrets" },
  errors: [404],
  records: "nothing",

  async handle({ params, query }, services) {
    await services.kafkaClusters.refresh();
    const cluster = services.kafkaClusters.require(params["name"] ?? "");
    const wantsReaders = query.include_subscriptions === "true";
    const subscriptions = wantsReaders ? await readersOf(cluster.name, services) : [];
    return { status: 200, json: { ...clusterBody(cluster), subscriptions } };
  },
});

const updateCluster = route({
  ...one,
  method: "PATCH",
  operationId: "patch_kafka_cluster",
  access: "change",
  summary: "Replace all properties of a Kafka cluster; a secret given as *** keeps its value",
  body: z.object({ properties }),
  replies: { 200: "The cluster; its subscriptions connect again" },
  errors: [400, 404, 409, 422],
  bodySize: "lists",
  records: ({ body }) => kafkaAuditDetails(body.properties),

  async handle({ params, body }, { kafkaClusters }) {
    const updated = await kafkaClusters.update(params["name"] ?? "", body.properties);
    return { status: 200, json: clusterBody(updated) };
  },
});

const deleteCluster = route({
  ...one,
  method: "DELETE",
  operationId: "delete_kafka_cluster",
  access: "change",
  summary: "Remove a Kafka cluster; with force also one that is in use",
  query: z.object({ force: flag }),
  replies: { 202: "Removed" },
  errors: [404, 409],
  records: "path",

  async handle({ params, query }, services) {
    const name = params["name"] ?? "";
    const [reader] = await readersOf(name, services);
    if (reader !== undefined && query.force !== "true") {
      throw new AdminError(
        "KAFKA_CLUSTER_CONFLICT",
        `Removing the kafka cluster '${name}' leads to subscription '${reader.id}' being orphan. ` +
          "Remove the subscription first, or use the 'force' flag.",
      );
    }
    const writer = query.force === "true" ? undefined : await findWriter(name, services);
    if (writer !== undefined) {
      throw new AdminError(
        "KAFKA_CLUSTER_CONFLICT",
        `${writer} sends to the kafka cluster '${name}'. Change that, or use the 'force' flag.`,
      );
    }
    await services.kafkaClusters.remove(name);
    return { status: 202 };
  },
});

export const kafkaClusterRoutes = [
  listClusters,
  createCluster,
  getCluster,
  updateCluster,
  deleteCluster,
];
