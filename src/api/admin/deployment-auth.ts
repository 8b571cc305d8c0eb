/** The `auth` field of deployments, and the rules for where nodes may send Google ID tokens. */

import { z } from "zod";
import type { DeploymentAuthReply } from "#core/api-types/registry";
import { suggestKey } from "#platform/config/suggestion";
import { ID_TOKEN_HEADER } from "#platform/google/id-tokens";
import { AddressRules } from "#platform/outbound/index";
import {
  type DeploymentConnection,
  type GoogleAuthSettings,
  parseDeploymentAddress,
  type SchemaSnapshot,
  type UrlAddress,
} from "#runtime/schema/index";
import type { Identity } from "#security/auth/identity";
import { AdminError, invalidField } from "./admin-error.ts";

const MEMBER_LENGTH_MAX = 100;
const AUDIENCE = /^[\x21-\x7e]{1,1000}$/;
/** Matches the email address of a service account, or its numeric id. */
const SERVICE_ACCOUNT = /^(?:[\w.+-]{1,100}@[\w.-]{1,200}|\d{1,30})$/;
/**
 * Matches the origin of a tagged Cloud Run revision (`https://tag---host.run.app`), and captures
 * the service's host without the tag.
 */
const TAGGED_ORIGIN = /^https:\/\/[a-z\d-]+?---([a-z\d.-]+\.run\.app)$/;
/** The hosts that may get tokens without TLS: loopback and private addresses. */
const PRIVATE_HOSTS = "localhost 127.0.0.0/8 ::1 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 fc00::/7";

const ID_TOKEN_FIELDS = {
  audience: z.string().nullish().describe("The origin of `uri` if left out"),
  impersonate_service_account: z.string().nullish().describe("Its email address"),
  allow_insecure_transport: z.boolean().nullish().describe("Allow http to a public host"),
  workload_identity_provider: z.string().nullish().describe("Not supported"),
};

export const deploymentAuthSchema = z
  .strictObject({
    // Refuse unknown members, since ignoring a misspelled one would send another identity's tokens.
    GoogleIdToken: z.strictObject(ID_TOKEN_FIELDS, { error: describeUnknownMember }),
  })
  .nullish()
  .describe("Send a Google ID token with each request, as a private Cloud Run service needs");

export type DeploymentAuthField = z.output<typeof deploymentAuthSchema>;

/**
 * Converts a request's `auth` field to the stored form, and checks that the address may get tokens.
 *
 * @param present the deployment that is being updated. It keeps its settings if there is no field.
 * @throws AdminError if the field is invalid, or does not suit the connection
 */
export function parseGoogleAuth(
  field: DeploymentAuthField,
  { uri, additionalHeaders }: Pick<DeploymentConnection, "uri" | "additionalHeaders">,
  present?: DeploymentConnection,
): GoogleAuthSettings | undefined {
  const wanted = field?.GoogleIdToken ?? keptFieldsOf(present);
  if (wanted === undefined) return undefined;
  const address = requireUrlAddress(uri);
  const settings = {
    audience: wanted.audience ?? originOf(address),
    serviceAccount: wanted.impersonate_service_account ?? undefined,
    allowsPlaintext: wanted.allow_insecure_transport || undefined,
  };
  if (typeof field?.GoogleIdToken.workload_identity_provider === "string") {
    const reason =
      "Stet does not exchange AWS roles for tokens of Google. Give the nodes a federation file " +
      "in GOOGLE_APPLICATION_CREDENTIALS, whose token comes from a file or a URL";
    throw invalidField("auth.workload_identity_provider", reason);
  }
  if (!AUDIENCE.test(settings.audience))
    throw invalidField("auth.audience", "It needs 1 to 1000 ASCII characters, and no space");
  if (settings.serviceAccount !== undefined && !SERVICE_ACCOUNT.test(settings.serviceAccount)) {
    const reason = "It is no service account, such as invoker@shop.iam.gserviceaccount.com";
    throw invalidField("auth.impersonate_service_account", reason);
  }
  if (!address.secure && !settings.allowsPlaintext && !isPrivate(address.host)) {
    const reason =
      "GCP authentication requires an https URI for non-loopback/private hosts; got " +
      `${originOf(address)}. Use https, or set allow_insecure_transport`;
    throw invalidField("auth", reason);
  }
  if (additionalHeaders.some(([name]) => name === ID_TOKEN_HEADER)) {
    const reason = "The ID token uses X-Serverless-Authorization. Send your own in Authorization";
    throw invalidField("additional_headers", reason);
  }
  return settings;
}

/**
 * Refuses a deployment whose Google ID tokens would be valid at another address, unless an admin
 * has approved that.
 *
 * A token whose audience is the deployment itself is useless elsewhere. With any other audience,
 * the deployment could act as the service account there, such as at another Cloud Run service, a
 * secret store or another cloud. So an admin must register the first deployment with such a
 * combination of origin, audience and service account. After that, other roles may use it too.
 *
 * @throws AdminError AUDIENCE_FORBIDDEN
 */
export function requireAudienceAllowed(
  { uri, googleAuth }: DeploymentConnection,
  { roles, limits }: Identity,
  { document }: Pick<SchemaSnapshot, "document">,
): void {
  if (googleAuth === undefined || (roles.includes("admin") && limits === undefined)) return;
  const { audience, serviceAccount } = googleAuth;
  const origin = originOf(requireUrlAddress(uri));
  const isOwn = [origin, origin.replace(TAGGED_ORIGIN, "https://$1")].some(
    (own) => audience === own || audience === `${own}/`,
  );
  const isApproved = (known: DeploymentConnection) =>
    known.googleAuth?.audience === audience &&
    known.googleAuth.serviceAccount === serviceAccount &&
    originOf(requireUrlAddress(known.uri)) === origin;
  if (isOwn || document.deployments.some(isApproved)) return;
  const message = `Only an admin may send ID tokens for the audience ${audience} to ${origin}`;
  throw new AdminError("AUDIENCE_FORBIDDEN", message);
}

export function authReplyOf(settings: GoogleAuthSettings): DeploymentAuthReply {
  return {
    GoogleIdToken: {
      impersonate_service_account: settings.serviceAccount,
      audience: settings.audience,
      allow_insecure_transport: settings.allowsPlaintext,
    },
  };
}

/**
 * Returns the Google auth settings that a deployment keeps when it is updated. An audience that
 * equals the old origin is dropped, so that it defaults to the new origin: the new host must not
 * get tokens for the old host.
 */
function keptFieldsOf(present: DeploymentConnection | undefined) {
  if (present?.googleAuth === undefined) return undefined;
  const fields = authReplyOf(present.googleAuth).GoogleIdToken;
  const isDerived = fields.audience === originOf(requireUrlAddress(present.uri));
  return isDerived ? { ...fields, audience: undefined } : fields;
}

function describeUnknownMember(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== "unrecognized_keys") return undefined;
  const name = (issue.keys[0] ?? "").slice(0, MEMBER_LENGTH_MAX);
  const known = Object.keys(ID_TOKEN_FIELDS);
  const meant = suggestKey(name, known);
  const advice = meant ? `did you mean \`${meant}\`?` : `expected one of ${known.join(", ")}`;
  return `unknown field \`${name}\`: ${advice}`;
}

function requireUrlAddress(uri: string): UrlAddress {
  const address = parseDeploymentAddress(uri);
  if (address === undefined || address.scheme === "lambda" || address.scheme === "dial-in")
    throw invalidField("auth", "Google ID tokens are only for http, https, grpc and grpcs");
  return address;
}

function originOf({ secure, authority }: UrlAddress): string {
  return `${secure ? "https" : "http"}://${authority.toLowerCase()}`;
}

function isPrivate(host: string): boolean {
  return new AddressRules({ allowed: PRIVATE_HOSTS.split(" ") }).permits(host);
}
