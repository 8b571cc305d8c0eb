/** Issues certificates, and keeps this node's own certificate valid. */

import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Cluster } from "#cluster";
import { AccessFolder } from "#security/ca/access-folder";
import { watchAuthority } from "#security/ca/authority-watch";
import { CertificateService } from "#security/ca/certificate-service";
import { isPrimaryNodeOfMachine, openAuthorityRenewal } from "#security/ca/cluster-renewal";
import { watchAuthorityKey } from "#security/ca/key-watch";
import { certificateHostsOf } from "#security/ca/own-hosts";
import { CertificateRenewer } from "#security/ca/renewal";
import { RevocationRegistry } from "#security/ca/revocation-registry";
import type { NodeParts } from "../feature.ts";
import type { NodeOptions } from "../options.ts";

/** Nodes call this service to renew a certificate. The node with the authority's key signs it. */
const SERVICE = "access.renew";
const RENEW_TIMEOUT_MS = 10_000;

/** The request and the response with which nodes renew a certificate. */
interface RenewalMessage {
  /**
   * The certificate in PEM format. It is absent in the response of a node without the authority's
   * key.
   */
  readonly certificate?: string;
  /**
   * True if the caller only checks which node has the authority's key, and needs no new
   * certificate. Older versions ignore this, and sign anyway.
   */
  readonly isProbe?: boolean;
}

/** Creates the service that issues certificates. It reads no file before its first request. */
export function createCertificateService({
  configuration,
  world,
}: NodeOptions): CertificateService {
  const { tls, node } = configuration;
  const folder = new AccessFolder(tls.accessFolder);
  return new CertificateService({
    folder,
    clock: world.clock,
    lifetimeMs: tls.lifetimeMs,
    nodeName: node.nodeName,
    hosts: () => certificateHostsOf(configuration),
    caFiles: tls.caFiles,
    hasForeignCertificate: tls.certFile !== "" && tls.certFile !== folder.pathOf("certificate"),
  });
}

/** Watches the list of revoked certificates, and renews this node's certificate. */
export async function openCertificates(parts: NodeParts) {
  return { routeServices: { certificates: parts.issuer }, close: await watchCertificates(parts) };
}

/**
 * Starts watching revocations and renewing certificates, and returns a function that stops both.
 */
async function watchCertificates(parts: NodeParts): Promise<() => void> {
  const { configuration, certificates, world, conditions, cluster, documents, issuer } = parts;
  const { transport } = cluster;
  const address = () => transport.identity.advertisedAddress;
  const logger = parts.logger.child({ component: "access" });
  const openRevocations = () =>
    RevocationRegistry.open({
      documents,
      clock: world.clock,
      logger,
      onChange: (revoked) => {
        certificates?.revocations.update(revoked);
        certificates?.tools.review();
      },
    });
  if (certificates === undefined) {
    const readRevocations = async () => {
      const registry = await openRevocations();
      registry.close();
      return registry;
    };
    issuer.open({ revocations: undefined, readRevocations, address });
    return () => undefined;
  }
  const revocations = await openRevocations();
  transport.register(SERVICE, async (payload) => {
    const { certificate = "", isProbe = false } = decodeJson<RenewalMessage>(payload);
    if (isProbe) return encodeJson(issuer.canRenew(certificate) ? { certificate } : {});
    return encodeJson({ certificate: await issuer.renew(certificate) });
  });

  const { tls, node } = configuration;
  const folder = new AccessFolder(tls.accessFolder);
  // The nodes of one machine share a certificate, and only the machine's first node renews it.
  const isOwner = tls.certFile === folder.pathOf("certificate") && isPrimaryNodeOfMachine(node);
  const { clock, scheduler } = world;
  const renew = (certificate: string) => callAuthority(cluster, { certificate });
  const reload = () => {
    certificates.refresh();
    return certificates.current;
  };
  const authorityRenewal = openAuthorityRenewal(cluster, {
    folder,
    clock,
    logger,
    isOwner,
    reload,
    renew,
    toolsOf: (authority) => certificates.tools.issuedBy(authority),
  });
  issuer.open({ revocations, address, reload, renewal: authorityRenewal });
  if (!isOwner) return () => revocations.close();
  const stopWatchingAuthority = watchAuthority({
    folder,
    clock,
    scheduler,
    conditions,
    logger,
    intervalMs: tls.refreshIntervalMs,
    catchUp: () => authorityRenewal.catchUp(),
  });
  const renewal = new CertificateRenewer({ folder, clock, scheduler, logger, renew });
  const stopWatching = watchAuthorityKey({
    scheduler,
    conditions,
    intervalMs: tls.refreshIntervalMs,
    isKeyThere: async () => {
      await callAuthority(cluster, { certificate: certificates.current.cert ?? "", isProbe: true });
      return true;
    },
  });
  return () => {
    stopWatchingAuthority();
    stopWatching();
    renewal.close();
    revocations.close();
  };
}

/**
 * Requests a signed certificate from this node and then from the others, until one has the
 * authority's key.
 */
async function callAuthority(
  { membership, transport }: Cluster,
  request: RenewalMessage,
): Promise<string> {
  const { self } = membership;
  const others = membership.nodes().filter(({ nodeId }) => nodeId !== self.nodeId);
  // Try live nodes first, since nodes that are down would use up the whole timeout.
  const first = others.filter(({ isAlive }) => isAlive);
  const last = others.filter(({ isAlive }) => !isAlive && request.isProbe !== true);
  let failure: unknown;
  for (const { nodeId } of [self, ...first, ...last]) {
    try {
      const options = { timeoutMs: RENEW_TIMEOUT_MS };
      const answer = await transport.call(
        { nodeId, service: SERVICE },
        encodeJson(request),
        options,
      );
      const { certificate } = decodeJson<RenewalMessage>(answer);
      if (certificate !== undefined) return certificate;
    } catch (error) {
      failure = error;
    }
  }
  throw failure ?? new Error("No node of the cluster has the key of the authority");
}
