import type { PeerCertificate } from "node:tls";
import { matchesWildcard } from "#base/fits-pattern";
import type { ConnectionTrust } from "#cluster";
import { rolesInCertificate } from "#security/permissions/certificate-roles";

/** Names that certificates may have; `*` stands for any text. */
export interface AllowedCertificateNames {
  /** The allowed names of nodes. Tools may have these names too. */
  readonly nodes: readonly string[];
  readonly tools: readonly string[];
}

/**
 * The extended key usage of server certificates (serverAuth). Nodes are both servers and clients.
 */
export const SERVER_AUTH_OID = "1.3.6.1.5.5.7.3.1";

/**
 * Returns a function that classifies a certificate from a trusted authority as a node's or a
 * tool's, or refuses it.
 */
export function createPeerClassifier(
  allowed: AllowedCertificateNames,
): (certificate: PeerCertificate) => ConnectionTrust {
  const { nodes, tools } = allowed;
  // A tool's exact name takes precedence over a node pattern that matches it.
  const namedTools = tools.filter((name) => !name.includes("*") && !nodes.includes(name));
  return (certificate) => {
    const names = certificateNamesOf(certificate);
    const isAmong = (patterns: readonly string[]) =>
      names.some((name) =>
        patterns.some((each) => matchesWildcard(each.toLowerCase(), name.toLowerCase())),
      );
    if (isAmong(namedTools)) return "tool";
    if (isAmong(nodes)) return isForClientsOnly(certificate) ? "tool" : "node";
    if (isAmong(tools)) return "tool";
    const own = names.join(", ");
    return { refusal: `tls.allowed-subject-names has no pattern for its certificate (${own})` };
  };
}

/**
 * Whether a certificate cannot belong to a node, because it is not for servers or carries a role.
 */
export function isForClientsOnly({ ext_key_usage: purposes, subject }: PeerCertificate): boolean {
  return (
    purposes?.includes(SERVER_AUTH_OID) === false || rolesInCertificate(subject?.OU) !== undefined
  );
}

/** Returns a certificate's common name and its subject alternative names. */
export function certificateNamesOf({
  subject,
  subjectaltname = "",
}: PeerCertificate): readonly string[] {
  const common = [subject?.CN ?? []].flat();
  const others = subjectaltname.split(", ").map((name) => name.replace(/^[A-Za-z ]+:/, ""));
  return [...common, ...others.filter((name) => name !== "")];
}
