import { NOOP_CONDITIONS } from "#base/conditions";
import { Secret } from "#base/secret";
import { CLIENT, type LocalIdentityProvider } from "#fixtures/identity-provider";
import { loadConfiguration } from "#platform/config/index";
import { ProxyRules } from "#platform/outbound/index";
import { type Oidc, openOidc } from "#security/oidc/oidc";
import type { ProviderSettings } from "#security/oidc/provider-settings";
import { SILENT_LOGGER, startAdmin } from "../admin/admin-harness.ts";

export const DIRECT = { proxies: new ProxyRules({}), trustSystem: () => undefined };
/** What tests of a sign-in have in common. */
export const QUIETLY = {
  wayOut: DIRECT,
  logger: SILENT_LOGGER,
  conditions: NOOP_CONDITIONS,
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

/** An admin API with a provider for each of the settings, which are written as in a file. */
export async function startAdminWith(issuer: string, ...settings: readonly string[]) {
  const sections = settings.map(
    (each, index) =>
      `[identity-providers.p${index}]\ntitle = "Example"\nissuer = "${issuer}"\n${each}`,
  );
  const readFile = () => sections.join("\n");
  const sources = { configFile: "stet.toml", environment: {}, hostName: "host", readFile };
  const providers = loadConfiguration(sources).configuration.identityProviders;
  const clock = { nowMs: () => Date.now(), monotonicMs: () => performance.now() };
  let oidc: Oidc | undefined;
  const admin = await startAdmin({
    async openOidc(documents) {
      oidc = await openOidc({ providers, documents, clock, ...QUIETLY });
      return oidc;
    },
  });
  return { admin, tokens: oidc?.authenticators.at(-1) };
}
