import { Ingress, type IngressStreamOptions } from "#api/ingress/index";
import { formatAllows } from "#core/records/formats";
import { toolCatalogueOf } from "#runtime/schema/tools";
import type { Authorizer } from "#security/auth/authorizer";
import { openDialInService } from "../deployments/dial-in-service.ts";
import { openAuthorizer } from "../features/access.ts";
import { ingressObserver } from "../metrics/metrics.ts";
import type { NodeWithFeatures } from "../node.ts";
import { scopeFeatureFlags } from "../settings.ts";
import { portTls } from "./port-tls.ts";

/**
 * Creates the ingress, which serves the calls of clients.
 *
 * @param ingressUrl returns the address at which clients reach it
 */
export function openIngress(parts: NodeWithFeatures, ingressUrl: () => string): Ingress {
  const { world, logger, configuration, metrics, conditions, host, registry, cluster } = parts;
  const { keys, deployments, contracts, access, audit, changeFeed } = parts;
  const { ingress } = configuration;
  const authorizer = ingress.requiresToken ? openAuthorizer(parts, "ingress") : undefined;
  return new Ingress({
    features: scopeFeatureFlags(configuration),
    takesIngestion: ingress.takesIngestion,
    schema: () => registry.view(),
    catchUp: parts.registrySync.catchUp,
    partitions: host,
    leaders: host,
    knownLeaders: {
      nodeId: cluster.membership.self.nodeId,
      byPartition: () => host.allPartitionIds.map((id) => host.processor(id)?.log.leaderNode),
    },
    admission: parts.admission,
    random: world.random,
    clock: world.clock,
    logger: logger.child({ component: "ingress" }),
    limits: {
      requestBytesMax: ingress.requestBytesMax,
      memoryScale: configuration.worker.memoryScale,
      concurrentRequestsMax: ingress.concurrentRequestsMax,
      connectionsPerClientMax: ingress.connectionsPerClientMax,
      requestsPerSecondPerClientMax: ingress.requestsPerSecondPerClientMax,
      http2ConcurrentStreamsMax: ingress.http2StreamsMax,
    },
    metrics: ingressObserver(metrics, conditions),
    conditions,
    whyUnready: () => parts.readiness.obstacle(),
    openTls: () => portTls(parts, "ingress"),
    http2: ingress.http2Server,
    dialIns: openDialInService(
      { configuration, cluster, scheduler: world.scheduler },
      deployments.dialIns,
    ),
    contracts: contracts.registry,
    links: { ...parts.links.forIngress, audit: audit.log },
    userTokens: {
      keys: parts.signingKeys,
      isAllowed: () => formatAllows(cluster.format, "end-users"),
    },
    mcp: {
      tools: () => toolCatalogueOf(registry.view().document).tools,
      keys: parts.signingKeys,
      scheduler: world.scheduler,
      origins: ingress.mcpOrigins,
      providers: configuration.identityProviders,
      spellIssuer: access.oidc?.spellIssuer,
      allows: (feature) => formatAllows(cluster.format, feature),
      ingressUrl: () => ingressUrl().replace(/\/$/, ""),
    },
    objects: {
      lists: parts.objects.lists,
      isPublic: (name) => registry.view().latestRevision(name)?.service.options.public !== false,
    },
    budgets: parts.limits.budgets,
    changeFeed: changeFeed.load,
    tracer: parts.tracer,
    problemOfScope: keys && ((scope) => keys.encryption.problemOf(scope)),
    authorizer,
    openStreams: () => streamOptions(parts, authorizer ?? openAuthorizer(parts, "ingress")),
    findProviderToken: access.oidc?.findToken,
    audit: configuration.audit.includesCalls ? audit.log : undefined,
    feedAudit: audit.log,
  });
}

function streamOptions(parts: NodeWithFeatures, authorizer: Authorizer): IngressStreamOptions {
  const { appendBytesMax, readersMax, longPollMs } = parts.configuration.streams;
  const { appends, appendedBytes, refusals, readers, feeds } = parts.metrics.streams;
  return {
    service: parts.streams.service,
    attempts: parts.streams.attempts,
    drafts: parts.streams.drafts,
    signingKeys: parts.signingKeys,
    authorizer,
    scheduler: parts.world.scheduler,
    appendBytesMax,
    readersMax,
    longPollMs,
    metrics: {
      onAppended(bytes) {
        appends.add();
        appendedBytes.add(bytes);
      },
      onRefused: (code) => refusals.with(code).add(),
      onReaders: (change) => readers.add(change),
      onFeeds: (change) => feeds.add(change),
    },
  };
}
