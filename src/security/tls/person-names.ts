import type { PeerCertificate, TLSSocket } from "node:tls";
import type { ConnectionTrust } from "#cluster";
import type { RolesByName } from "#core/model/security/role-names";
import { rolesInCertificate } from "#security/permissions/certificate-roles";
import { rightsForNames } from "#security/permissions/grants";
import { certificateNamesOf, SERVER_AUTH_OID } from "./trust.ts";

/**
 * Returns a function that reads the names in the client certificate of a user or program. That
 * function returns undefined if no CA of the cluster issued the certificate, if it belongs to a
 * node or another server, or if it has embedded roles and its names would add another.
 */
export function createClientNameReader(
  trustIn: (certificate: PeerCertificate) => ConnectionTrust,
  rolesByName: RolesByName,
) {
  return (connection: TLSSocket): readonly string[] | undefined => {
    if (!connection.authorized) return undefined;
    const certificate = connection.getPeerCertificate();
    // Some versions of Node.js report a resumed session as authorized although it never had a
    // certificate.
    if (certificate.raw === undefined) return undefined;
    const trust = trustIn(certificate);
    const isForServers = certificate.ext_key_usage?.includes(SERVER_AUTH_OID) === true;
    const isPersons = trust === "tool" || (trust !== "node" && !isForServers);
    const names = certificateNamesOf(certificate);
    const carried = rolesInCertificate(certificate.subject?.OU) ?? ["admin"];
    const isWithin =
      carried.includes("admin") ||
      rightsForNames(rolesByName, names).roles.every((role) => carried.includes(role));
    return isPersons && isWithin ? names : undefined;
  };
}
