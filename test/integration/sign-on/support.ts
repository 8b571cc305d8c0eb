import { UNHEARD_CONDITIONS } from "#base/conditions";
import { Secret } from "#base/secret";
import { CLIENT, type LocalIdentityProvider } from "#fixtures/identity-provider";
import { ProxyRules } from "#platform/outbound/index";
import type { ProviderSettings } from "#security/oidc/provider-settings";
import { SILENT_LOGGER } from "../admin/admin-harness.ts";

export const DIRECT = { proxies: new ProxyRules({}), trustSystem: () => undefined };
/** What tests of a sign-in have in common. */
export const QUIETLY = {
  wayOut: DIRECT,
  logger: SILENT_LOGGER,
  conditions: UNHEARD_CONDITIONS,
  allowsGrants: () => true,
} as const;

/** Lets people sign in, as the configuration would. */
export function settingsOf({ issuer }: LocalIdentityProvider): ProviderSettings {
  return {
    name: "company",
    title: "Example",
    issuer,
    audiences: [CLIENT.id],
    clientId: CLIENT.id,
    clientSecret: new Secret(CLIENT.secret),
    clientSecretFile: undefined,
    scopes: ["openid", "profile", "email"],
    sessionMs: 3_600_000,
    nameClaim: "email",
    roleClaim: "groups",
    roles: { ops: "operator" },
  };
}
