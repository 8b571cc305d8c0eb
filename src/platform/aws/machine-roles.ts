/** The role of the container (ECS, EKS Pod Identity) or of the instance (EC2) that a node is in. */

import type { AwsEnvironment, CredentialDependencies } from "./aws-host.ts";
import {
  type CredentialServiceRequest,
  callCredentialService,
  isTemporaryStatus,
  parseServiceUrl,
} from "./credential-service.ts";
import { type CredentialSource, CredentialsError, parseCredentialsJson } from "./credentials.ts";

const ECS_ADDRESS = "http://169.254.170.2";
/** Hosts that may get a container's token without TLS: this machine, and the agents of AWS. */
const AGENT_HOSTS = /^(?:localhost|127(?:\.\d+){3}|169\.254\.170\.23?|\[(?:::1|fd00:ec2::23)\])$/;
const INSTANCE_ADDRESSES = { ipv4: "http://169.254.169.254", ipv6: "http://[fd00:ec2::254]" };
const ROLES_PATH = "/latest/meta-data/iam/security-credentials/";
const CONTAINER = "The credentials endpoint of the container";
const INSTANCE = "The instance metadata service";

/** Returns the container's credentials endpoint from the environment variables, if they name it. */
export function containerCredentialsUrl({ environment }: AwsEnvironment): URL | undefined {
  const path = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"];
  const address = path ? ECS_ADDRESS + path : environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"];
  if (!address) return undefined;
  const name = `AWS_CONTAINER_CREDENTIALS_${path ? "RELATIVE" : "FULL"}_URI`;
  const url = parseServiceUrl(address, name);
  if (url.protocol === "https:" || AGENT_HOSTS.test(url.hostname)) return url;
  throw new CredentialsError(`${name} needs https:// for another machine, such as ${url.host}`);
}

/** Returns the source for the container's role, or undefined if no endpoint is set. */
export function containerRoleSource(host: CredentialDependencies): CredentialSource | undefined {
  const url = containerCredentialsUrl(host);
  if (url === undefined) return undefined;
  return async () => {
    const { environment } = host;
    const file = environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
    const token = file ? host.readFile(file) : environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"];
    if (file && !token) throw new CredentialsError(`Cannot read the container's token ${file}`);
    const headers = token ? { authorization: token.trim() } : {};
    const text = await read({ origin: CONTAINER, method: "GET", url, headers }, host);
    return parseCredentialsJson(text, CONTAINER);
  };
}

/** Returns the URL of the instance metadata service, or undefined if it must not be queried. */
export function instanceMetadataUrl({
  environment,
  mayAskInstance,
}: AwsEnvironment): URL | undefined {
  if (environment["AWS_EC2_METADATA_DISABLED"]?.toLowerCase() === "true") return undefined;
  const name = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
  const given = environment[name];
  if (given) return parseServiceUrl(given, name);
  if (mayAskInstance !== true) return undefined;
  const isIpv6 = environment[`${name}_MODE`]?.toLowerCase() === "ipv6";
  return new URL(INSTANCE_ADDRESSES[isIpv6 ? "ipv6" : "ipv4"]);
}

/**
 * Returns the source for the instance's role. It uses IMDSv2: it first fetches a token, which every
 * further request carries.
 */
export function instanceRoleSource(host: CredentialDependencies): CredentialSource | undefined {
  const base = instanceMetadataUrl(host);
  if (base === undefined) return undefined;
  const ask = (method: "GET" | "PUT", path: string, headers: CredentialServiceRequest["headers"]) =>
    read({ origin: INSTANCE, method, url: new URL(path, base), headers }, host);
  return async () => {
    const lifetime = { "x-aws-ec2-metadata-token-ttl-seconds": "60" };
    const token = await ask("PUT", "/latest/api/token", lifetime);
    const headers = { "x-aws-ec2-metadata-token": token.trim() };
    const [role = ""] = (await ask("GET", ROLES_PATH, headers)).trim().split("\n", 1);
    return parseCredentialsJson(await ask("GET", ROLES_PATH + role, headers), INSTANCE);
  };
}

async function read(
  request: Omit<CredentialServiceRequest, "isLocal">,
  host: CredentialDependencies,
): Promise<string> {
  const { status, text } = await callCredentialService({ ...request, isLocal: true }, host);
  if (status === 200) return text;
  const hasNoRole = status === 404 && request.url.pathname === ROLES_PATH;
  const reason = hasNoRole ? "says that this instance has no role" : `answered with ${status}`;
  throw new CredentialsError(`${request.origin} ${reason}`, isTemporaryStatus(status));
}
