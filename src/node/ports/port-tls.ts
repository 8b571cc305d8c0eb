/** Derives the TLS setup of ports and of connections between nodes from the configuration. */
import type { LinkSecurity } from "#cluster";
import type { PortTls } from "#platform/listener/listener";
import type { PortName } from "#platform/listener/ports";
import { createLinkSecurity } from "#security/tls/link-security";
import { createClientNameReader } from "#security/tls/person-names";
import { TlsTerminator } from "#security/tls/tls-terminator";
import { createCertificateHolderFinder } from "#security/tls/tool-roles";
import { createPeerClassifier } from "#security/tls/trust";
import type { NodeOptions } from "../options.ts";

type Protected = Pick<NodeOptions, "configuration" | "certificates">;

/**
 * Returns the TLS setup for one listener of a port, or undefined if the node has no certificate.
 */
export function portTls(
  { configuration, certificates }: Protected,
  port: Exclude<PortName, "streams">,
): PortTls | undefined {
  if (certificates === undefined) return undefined;
  const { tls, admin, ingress } = configuration;
  const isRequired = {
    node: tls.mode === "require",
    admin: admin.requiresTls,
    ingress: ingress.requiresTls,
  }[port];
  // The protocols that are refused in plain text if TLS is required. The node port keeps plain
  // HTTP/1 for health probes, which have no certificate.
  const protocols = port === "node" ? (["http2"] as const) : (["http1", "http2"] as const);
  const asksPeople = port === "admin" && Object.keys(admin.certificateRoles).length > 0;
  const readNames = asksPeople
    ? createClientNameReader(createPeerClassifier(tls.allowedNames), admin.certificateRoles)
    : undefined;
  const findHolder = port === "node" ? createCertificateHolderFinder(tls) : undefined;
  return new TlsTerminator(certificates, {
    // The ALPN protocols in order of preference. Clients that offer none of them are refused. The
    // node port prefers HTTP/1.1, since its HTTP/2 is only for gRPC.
    protocols: port === "node" ? ["http/1.1", "h2", "http/1.0"] : ["h2", "http/1.1", "http/1.0"],
    asksForCertificate: port === "node" || asksPeople,
    readNames,
    onCertified: (client) => {
      const lacksRole = findHolder?.(client)?.lacksRole ?? false;
      certificates.tools.note(client.getPeerCertificate(), lacksRole);
    },
    refuses: isRequired ? protocols : [],
  });
}

/** Returns the TLS setup for connections between nodes, or undefined if they use plain text. */
export function nodeToNodeTls({
  configuration,
  certificates,
}: Protected): LinkSecurity | undefined {
  if (certificates === undefined) return undefined;
  const { tls } = configuration;
  return createLinkSecurity({ ...tls, certificates, isRequired: tls.mode === "require" });
}

/** The ALPN extension of a TLS ClientHello that offers only the protocol `h2` (RFC 7301). */
const HTTP2_ONLY = Buffer.from("001000050003026832", "hex");

/**
 * Returns whether a TLS ClientHello offers only HTTP/2, as a node's does. Probes and browsers also
 * offer HTTP/1.
 */
export function offersHttp2Only(hello: Buffer): boolean {
  return hello.includes(HTTP2_ONLY);
}
