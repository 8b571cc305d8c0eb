import type { Clock } from "#base/clock";
import type { RolesByName } from "#core/model/security/role-names";
import { rightsForNames } from "#security/permissions/grants";
import type { Authenticator } from "./identity.ts";

/** Authenticates users and programs by the names in their client certificates. */
export function certificateAuthenticator(rolesByName: RolesByName, clock: Clock): Authenticator {
  return {
    identify({ connection: { certificate } }) {
      // Check the expiry on each request, since TLS checks the dates only when a connection begins.
      if (certificate === undefined || certificate.expiresAtMs <= clock.nowMs()) return undefined;
      const { names, expiresAtMs } = certificate;
      const roles = rightsForNames(rolesByName, names).roles;
      if (roles.length === 0) return undefined;
      return { name: names[0] ?? "", proof: "certificate", roles, expiresAtMs };
    },
  };
}
