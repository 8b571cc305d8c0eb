import { Ingress } from "#api/ingress/index";
import { openDialInService } from "../deployments/dial-in-service.ts";
import { openAuthorizer } from "../features/access.ts";
import { ingressObserver } from "../metrics/metrics.ts";
import type { OpenNode } from "../node.ts";
import { flowFeatures } from "../settings.ts";
import { portTls } from "./port-tls.ts";

/** Creates the ingress, which answers the calls of clients. */
export function openIngress(parts: OpenNode): Ingress {
  const { world, logger, configuration, metrics, conditions, host, registry, cluster } = parts;
  const { keys, deployments, contracts, access, audit, changeFeed } = parts;
  const { ingress } = configuration;
  return new Ingress({
    features: flowFeatures(configuration),
    takesIngestion: ingress.takesIngestion,
    schema: () => registry.view(),
    partitions: host,
    admission: parts.admission,
    random: world.random,
    clock: world.clock,
    logger: logger.child({ component: "ingress" }),
    limits: {
      requestBytesMax: ingress.requestBytesMax,
      concurrentRequestsMax: ingress.concurrentRequestsMax,
      connectionsPerClientMax: ingress.connectionsPerClientMax,
      requestsPerSecondPerClientMax: ingress.requestsPerSecondPerClientMax,
      http2ConcurrentStreamsMax: ingress.http2StreamsMax,
    },
    metrics: ingressObserver(metrics, conditions),
    conditions,
    openTls: () => portTls(parts, "ingress"),
    http2: ingress.http2Server,
    dialIns: openDialInService(
      { configuration, cluster, scheduler: world.scheduler },
      deployments.dialIns,
    ),
    contracts: contracts.registry,
    links: { keys: parts.links.keys, inspect: parts.links.inspect, audit: audit.log },
    changeFeed: changeFeed.load,
    tracer: parts.tracer,
    problemOfScope: keys && ((scope) => keys.encryption.problemOf(scope)),
    authorizer: ingress.requiresToken ? openAuthorizer(parts, "ingress") : undefined,
    findProviderToken: access.oidc?.findToken,
    audit: configuration.audit.includesCalls ? audit.log : undefined,
    feedAudit: audit.log,
  });
}
