import type { Command } from "commander";

/** The flags that make nodes send Google ID tokens to a deployment. They are Restate's. */
export interface IdTokenFlags {
  readonly gcpIdToken?: true;
  readonly gcpImpersonateServiceAccount?: string;
  readonly gcpAudience?: string;
}

export function withIdTokenFlags(command: Command): Command {
  return command
    .option("--gcp-id-token", "send a Google ID token, as a private Cloud Run service needs")
    .option(
      "--gcp-impersonate-service-account <email>",
      "service account of the ID token; implies --gcp-id-token",
    )
    .option(
      "--gcp-audience <audience>",
      "audience of the ID token, if not the address; implies --gcp-id-token",
    );
}

/** Returns the `auth` field of a request, or undefined if no flag is set. */
export function authFieldOf(flags: IdTokenFlags): object | undefined {
  const { gcpIdToken, gcpImpersonateServiceAccount: account, gcpAudience: audience } = flags;
  if ((gcpIdToken ?? account ?? audience) === undefined) return undefined;
  return { GoogleIdToken: { audience, impersonate_service_account: account } };
}
