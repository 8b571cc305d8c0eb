import type { Secret } from "#base/secret";
import type { RoleRules } from "#core/model/role-names";

/** An identity provider, as the configuration describes it. */
export interface ProviderSettings {
  /** Its name in the configuration. */
  readonly name: string;
  /** How people call it. */
  readonly title: string;
  /** Its address, exactly as its tokens have it. */
  readonly issuer: string;
  /** For whom its tokens have to be issued: one of these. */
  readonly audiences: readonly string[];
  /** The claim that takes the place of `aud` in tokens without one. */
  readonly audienceClaim?: string | undefined;
  /** Each of these claims needs one of its values. */
  readonly requiredClaims?: Readonly<Record<string, readonly string[]>> | undefined;
  /** What the provider calls this cluster; without it, nobody signs in there by hand. */
  readonly clientId: string | undefined;
  readonly clientSecret: Secret | undefined;
  readonly clientSecretFile: string | undefined;
  /** How the cluster sends that secret; undefined for what the provider offers. */
  readonly clientAuthMethod?: "basic" | "post" | undefined;
  /** What the cluster asks the provider for when people sign in. */
  readonly scopes: readonly string[];
  /** How long people stay signed in. */
  readonly sessionMs: number;
  /** The claim that names a person or program. */
  readonly nameClaim: string;
  /** The claim whose values give roles. */
  readonly roleClaim: string;
  /** By value of that claim. */
  readonly roles: RoleRules;
}
