import type { Role } from "#core/model/role-names";
import type { TokenRestrictions } from "./limits.ts";
import { seesEverything, seesPayloads } from "./roles.ts";

/** What a client is shown of invocations, state and everything else. */
export interface View {
  /** Also what handlers take, keep and return. */
  readonly seesPayloads: boolean;
  /** Also who has done what. */
  readonly seesAudit: boolean;
  /** Nothing that is outside; undefined: everything. */
  readonly limits: TokenRestrictions | undefined;
}

export const WHOLE_VIEW: View = { seesPayloads: true, seesAudit: true, limits: undefined };

export function viewOf(client: {
  readonly roles: readonly Role[];
  readonly limits?: TokenRestrictions | undefined;
}): View {
  const { roles, limits } = client;
  const seesAudit = limits === undefined && seesEverything(roles);
  return { seesPayloads: seesPayloads(roles), seesAudit, limits };
}
