/**
 * Determines the roles that the client certificate of a tool, such as the `stet` command, has on
 * the node port.
 */
import type { Duplex } from "node:stream";
import { type PeerCertificate, TLSSocket } from "node:tls";
import { matchesWildcard } from "#base/fits-pattern";
import type { Operation } from "#base/operation";
import type { Role, RolesByName } from "#core/model/security/role-names";
import { rolesInCertificate } from "#security/permissions/certificate-roles";
import { rightsForNames } from "#security/permissions/grants";
import { mayUseOperation, rolesAllowing } from "#security/permissions/roles";
import { type AllowedCertificateNames, certificateNamesOf, createPeerClassifier } from "./trust.ts";

/** The owner of a certificate. */
export interface CertificateHolder {
  readonly name: string;
  readonly roles: readonly Role[];
  /**
   * Whether this is a tool's certificate that is treated as an admin only because it has no role,
   * or because its name also matches the names allowed for nodes.
   */
  readonly lacksRole: boolean;
}

export interface ToolRolesOptions {
  readonly allowedNames: AllowedCertificateNames;
  /** Assigns roles by name to certificates that carry no role. */
  readonly toolRoles?: RolesByName | undefined;
}

/**
 * Returns the owner of a connection's certificate, or undefined if it has no certificate from a
 * trusted authority.
 */
export type FindCertificateHolder = (
  connection: Duplex | undefined,
) => CertificateHolder | undefined;

export function createCertificateHolderFinder({
  allowedNames,
  toolRoles = {},
}: ToolRolesOptions): FindCertificateHolder {
  const trustIn = createPeerClassifier(allowedNames);
  // Collect the name patterns that identify tools. Skip patterns that also match node names, such
  // as `*`, since they must not make a node count as a tool.
  const ofTools = [...Object.keys(toolRoles), ...allowedNames.tools].filter(
    (pattern) => !allowedNames.nodes.some((ofNodes) => matchesWildcard(pattern, ofNodes)),
  );
  const holderOf = (certificate: PeerCertificate): CertificateHolder => {
    const names = certificateNamesOf(certificate);
    const name = names[0] ?? "";
    const trust = trustIn(certificate);
    if (trust === "node") {
      const lacksRole = ofTools.some((pattern) =>
        names.some((each) => matchesWildcard(pattern, each)),
      );
      // A node counts as an admin: it can write every metadata document, so no role could restrict
      // it.
      return { name, roles: ["admin"], lacksRole };
    }
    const matched = rightsForNames(toolRoles, names).roles;
    const roles =
      rolesInCertificate(certificate.subject?.OU) ?? (matched.length > 0 ? matched : undefined);
    return { name, roles: roles ?? ["admin"], lacksRole: roles === undefined && trust === "tool" };
  };
  // Cache the holder per connection: reading a certificate is slow, and a connection may carry many
  // calls.
  const known = new WeakMap<TLSSocket, CertificateHolder>();
  return (connection) => {
    if (!(connection instanceof TLSSocket) || !connection.authorized) return undefined;
    const before = known.get(connection);
    if (before !== undefined) return before;
    const certificate: PeerCertificate | null = connection.getPeerCertificate();
    // A closed connection no longer has its certificate, so give it no roles. It must not be
    // mistaken for a certificate that names no role, which counts as an admin.
    if (!certificate?.raw) return { name: "", roles: [], lacksRole: false };
    const holder = holderOf(certificate);
    known.set(connection, holder);
    return holder;
  };
}

/**
 * Returns the reason why a certificate's roles do not allow an operation, or undefined if they do.
 */
export function findRoleRefusal(
  { name, roles }: CertificateHolder,
  operation: Operation,
): string | undefined {
  if (mayUseOperation(roles, operation)) return undefined;
  const needed = rolesAllowing(operation).join(" or ");
  const own = roles.join(" and ") || "no role that this node knows";
  return `"${operation.text}" needs the role ${needed}; the certificate of "${name}" has ${own}`;
}
