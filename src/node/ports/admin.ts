/** Creates the admin API, for the admin port or for a test. */

import { fileURLToPath } from "node:url";
import type { Admin, BulkOperationPeers, CallNodeService } from "#api/admin/index";
import { createCallSender, openApiOf } from "#api/ingress/index";
import type { Introspection } from "#api/introspection/index";
import { sleep } from "#async/sleep";
import type { Cluster } from "#cluster";
import { fillLogLink } from "#platform/config/log-link";
import { browserAddressesOf } from "#platform/listener/browser-hosts";
import { RESTATE_VERSION } from "#platform/version";
import { createPacedScanner, createPartitionScanner } from "#runtime/partition/index";
import { findLimitScopes } from "#runtime/schema/limit-scopes";
import { objectSettingsOf } from "#runtime/schema/object-settings";
import { identityRateLimitsOf } from "../features/access.ts";
import { createTraceFinder } from "../features/tracing.ts";
import type { NodeWithFeatures } from "../node.ts";
import { publishedFeatureFlags, scopeFeatureFlags } from "../settings.ts";

/**
 * True when running from the built bundle, where the web console and the query worker are beside
 * this file.
 */
export const IS_BUNDLE = !import.meta.url.endsWith(".ts");
const WEB_UI_FOLDER = fileURLToPath(
  new URL(IS_BUNDLE ? "./ui" : "../../../.build/ui", import.meta.url),
);

/** The admin APIs of different nodes call each other through this service. */
const PEER_SERVICE = "admin.ask";
const STATUS_TIMEOUT_MS = 5_000;

let loading: ReturnType<typeof importLate> | undefined;

function importLate() {
  return Promise.all([import("#api/admin/index"), import("#api/introspection/index")]);
}

/**
 * Loads the code of the admin API and SQL. A node loads it last, since the validation code alone
 * takes longer to load than everything else. Tests in virtual time call this before their clock
 * starts.
 */
export function loadAdmin(): ReturnType<typeof importLate> {
  loading ??= importLate();
  return loading;
}

/**
 * Creates the admin API from the parts of a node.
 * @param ingressUrl returns the address at which clients reach the ingress
 */
export async function openAdmin(
  parts: NodeWithFeatures,
  introspection: Introspection,
  ingressUrl: () => string,
): Promise<Admin> {
  const { world, logger, configuration, version, host, registry, cluster } = parts;
  const { discover, post } = parts.deployments;
  const [{ createAdmin, createInspectors }] = await loadAdmin();
  const schema = () => registry.view();
  const inspectors = createInspectors(world.clock, schema, createTraceFinder(parts), {
    coordinators: host,
    isHeld: (service) => parts.released()?.has(service) === false,
  });
  for (const [name, inspector] of inspectors) host.addInspector(name, inspector);
  const { node, features, admin } = configuration;
  const { logLinkTemplate } = configuration.telemetry;
  const versionInfo = {
    version: RESTATE_VERSION,
    ownVersion: version,
    features: publishedFeatureFlags(features),
    ingressRequiresToken: configuration.ingress.requiresToken,
    // This is a getter because the ingress may start listening later, on a port chosen at that
    // time.
    get ingressEndpoint() {
      return ingressUrl();
    },
  };
  const created = createAdmin({
    ...parts.routeServices,
    registry,
    documents: parts.documents,
    format: () => cluster.format,
    copies: parts.copies,
    partitions: host,
    queryTimeoutMs: admin.queryTimeoutMs,
    appliesRulesByDefault: parts.appliesRulesByDefault,
    ...createCallSender({
      findProviderToken: parts.access.oidc?.findToken,
      requestBytesMax: configuration.ingress.requestBytesMax,
      tracer: parts.tracer,
      features: scopeFeatureFlags(configuration),
      schema,
      partitions: host,
      random: world.random,
      clock: world.clock,
    }),
    inspection: host,
    caches: parts.caches,
    changes: host.clusterChanges,
    schedules: createPartitionScanner(host).schedules,
    callInventory: {
      scanner: createPacedScanner(host, "removed-deployments"),
      scheduler: world.scheduler,
    },
    streamService: parts.streams.service,
    introspection,
    discover,
    post,
    pause: (durationMs) => sleep(world.scheduler, durationMs),
    openApiOf: ({ service }) => {
      const indexFields = objectSettingsOf(service).fields.map(({ name }) => name);
      const scopedLimits = findLimitScopes([service]).scoped;
      return openApiOf(service, { ingressUrl: ingressUrl(), indexFields, scopedLimits });
    },
    logLinkOf: logLinkTemplate ? (run) => fillLogLink(logLinkTemplate, run) : undefined,
    versionInfo,
    clusterHealth: () => ({
      clusterName: node.clusterName,
      metadataMembers: cluster.membership.nodes().map(({ nodeId }) => nodeId),
    }),
    askService: askServicesOf(cluster),
    clock: world.clock,
    random: world.random,
    logger: logger.child({ component: "admin" }),
    concurrentRequestsMax: admin.concurrentRequestsMax,
    memoryScale: configuration.worker.memoryScale,
    rates: identityRateLimitsOf(parts, "admin"),
    browserAddresses: browserAddressesOf(configuration),
    webUiFolder: admin.webUiEnabled ? WEB_UI_FOLDER : undefined,
    peers: peersOf(cluster),
  });
  cluster.transport.register(PEER_SERVICE, async (request) => created.answerPeer(request));
  return created;
}

/** Lets the admin API send requests to the admin APIs of other nodes. */
function peersOf({ membership, transport }: Cluster): BulkOperationPeers {
  return {
    nodeId: membership.self.nodeId,
    nodeIds: () => membership.nodes().map(({ nodeId }) => nodeId),
    ask: (nodeId, request) =>
      transport.call({ nodeId, service: PEER_SERVICE }, request, { timeoutMs: STATUS_TIMEOUT_MS }),
  };
}

/** Lets the admin API call a service on any node, as the CLI does. The default is this node. */
function askServicesOf({ membership, transport }: Cluster): CallNodeService {
  return (service, request, { node = membership.self.nodeId, ...options }) =>
    transport.call({ nodeId: node, service }, request, options);
}
