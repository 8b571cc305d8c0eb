import type { Role } from "#core/model/security/role-names";
import { seesEverything, seesPayloads } from "./roles.ts";
import type { TokenRestrictions } from "./token-restrictions.ts";

/** The data that a client may see. */
export interface ClientVisibility {
  /** Whether the client sees payloads: the inputs, state and results of handlers. */
  readonly seesPayloads: boolean;
  /** Whether the client sees the audit log. */
  readonly seesAudit: boolean;
  /** The services, scopes and keys that the client may see. Undefined means unrestricted. */
  readonly limits: TokenRestrictions | undefined;
}

export const UNRESTRICTED_VISIBILITY: ClientVisibility = {
  seesPayloads: true,
  seesAudit: true,
  limits: undefined,
};

export function clientVisibilityOf(client: {
  readonly roles: readonly Role[];
  readonly limits?: TokenRestrictions | undefined;
}): ClientVisibility {
  const { roles, limits } = client;
  const seesAudit = limits === undefined && seesEverything(roles);
  return { seesPayloads: seesPayloads(roles), seesAudit, limits };
}
