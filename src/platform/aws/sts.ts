/** Temporary credentials of a role, from the AWS Security Token Service. */
import { hash } from "node:crypto";
import type { CredentialDependencies } from "./aws-host.ts";
import { callCredentialService, isTemporaryStatus, parseServiceUrl } from "./credential-service.ts";
import { CredentialsError, type IssuedCredentials, readIssuedCredentials } from "./credentials.ts";
import { awsEndpointOf } from "./endpoints.ts";
import { type Credentials, encodeQuery, signRequest } from "./sign-request.ts";
import { textOfElement } from "./xml-text.ts";

/** A role to assume, with the parameters for STS. */
export interface RoleRequest {
  readonly roleArn: string;
  /** The region whose STS endpoint is used. */
  readonly region: string;
  readonly sessionName?: string | undefined;
  readonly externalId?: string | undefined;
  readonly durationSeconds?: string | undefined;
}

/**
 * Assumes a role with other credentials.
 *
 * @throws CredentialsError
 */
export function assumeRole(
  role: RoleRequest,
  credentials: Credentials,
  host: CredentialDependencies,
): Promise<IssuedCredentials> {
  const external = role.externalId ? { ExternalId: role.externalId } : {};
  return callSts(role, { fields: { Action: "AssumeRole", ...external }, credentials }, host);
}

/**
 * Assumes a role with the token of an identity provider. Kubernetes replaces the file regularly.
 *
 * @throws CredentialsError
 */
export async function assumeRoleWithToken(
  role: RoleRequest,
  tokenFile: string,
  host: CredentialDependencies,
): Promise<IssuedCredentials> {
  const token = host.readFile(tokenFile)?.trim();
  if (!token) throw new CredentialsError(`Cannot read a web identity token from ${tokenFile}`);
  const fields = { Action: "AssumeRoleWithWebIdentity", WebIdentityToken: token };
  return await callSts(role, { fields }, host);
}

interface StsRequest {
  readonly fields: Readonly<Record<string, string>>;
  /** The credentials that sign the request. Without them, it is sent unsigned. */
  readonly credentials?: Credentials;
}

async function callSts(
  { roleArn, region, sessionName, durationSeconds }: RoleRequest,
  { fields, credentials }: StsRequest,
  host: CredentialDependencies,
): Promise<IssuedCredentials> {
  const nowMs = host.clock.nowMs();
  const url = parseServiceUrl(
    awsEndpointOf("sts", region, host.environment),
    "The endpoint of STS",
  );
  const body = encodeQuery({
    ...fields,
    Version: "2011-06-15",
    RoleArn: roleArn,
    // Default to the session name that Restate uses, since IAM trust policies may require it.
    RoleSessionName: sessionName || `restate-${Math.floor(nowMs / 1_000)}`,
    ...(durationSeconds ? { DurationSeconds: durationSeconds } : {}),
  });
  const plain = { host: url.host, "content-type": "application/x-www-form-urlencoded" };
  const unsigned = { method: "POST", path: url.pathname, query: {}, headers: plain };
  const headers =
    credentials === undefined
      ? plain
      : signRequest(
          { ...unsigned, bodySha256: hash("sha256", body) },
          { credentials, service: "sts", region, nowMs },
        );
  const request = { origin: "STS", method: "POST", url, headers, body, isLocal: false } as const;
  const { status, text } = await callCredentialService(request, host);
  if (status === 200)
    return readIssuedCredentials((name) => textOfElement(text, name)?.trim(), "STS");
  const code = textOfElement(text, "Code") ?? `status ${status}`;
  // Keep only the first line: after a wrong signature, STS quotes the request with its session
  // token.
  const [message = ""] = (textOfElement(text, "Message") ?? "").split("\n", 1);
  throw new CredentialsError(
    `STS refused the role ${roleArn}: ${code} ${message}`.trim(),
    isTemporaryStatus(status) || code === "Throttling" || code === "IDPCommunicationError",
  );
}
