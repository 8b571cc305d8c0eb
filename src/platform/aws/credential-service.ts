/** One small request to a service that issues credentials. */
import { sendBoundedRequest } from "#platform/outbound/bounded-request";
import { ProxyRules, proxySettingsOf, trustSystemCertificates } from "#platform/outbound/index";
import type { AwsEnvironment } from "./aws-host.ts";
import { CredentialsError } from "./credentials.ts";

export interface CredentialServiceRequest {
  /** Names the service in errors. */
  readonly origin: string;
  readonly method: "GET" | "POST" | "PUT";
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** True for a service on this machine: the request bypasses proxies and has a short timeout. */
  readonly isLocal: boolean;
}

export interface CredentialServiceResponse {
  readonly status: number;
  readonly text: string;
}

const LOCAL_TIMEOUT_MS = 2_000;
const TIMEOUT_MS = 10_000;
const ANSWER_BYTES_MAX = 256 * 1024;

/**
 * Sends a request and returns the response, whatever its status. Redirects are not followed.
 * @throws CredentialsError if there is no response
 */
export async function callCredentialService(
  { origin, method, url, headers, body, isLocal }: CredentialServiceRequest,
  { environment }: AwsEnvironment,
): Promise<CredentialServiceResponse> {
  const proxies = new ProxyRules(isLocal ? {} : proxySettingsOf(environment));
  const way = { proxies, trustSystem: () => trustSystemCertificates(environment) };
  const timeoutMs = isLocal ? LOCAL_TIMEOUT_MS : TIMEOUT_MS;
  try {
    const request = { method, url, headers, body, timeoutMs, answerBytesMax: ANSWER_BYTES_MAX };
    const answer = await sendBoundedRequest(request, way);
    return { status: answer.status, text: answer.body.toString() };
  } catch (error) {
    const reason = (error as Error).message;
    throw new CredentialsError(`${origin} at ${url.host} cannot be reached: ${reason}`, true);
  }
}

/** Whether a request that failed with this HTTP status may succeed on a retry. */
export function isTemporaryStatus(status: number): boolean {
  return status === 429 || status >= 500;
}

/**
 * Parses the HTTP or HTTPS URL of a service.
 * @param name the variable that holds the URL, for the error message
 * @throws CredentialsError
 */
export function parseServiceUrl(text: string, name: string): URL {
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw new CredentialsError(`${name} is not an address that starts with http:// or https://`);
}
