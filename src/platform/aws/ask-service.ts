/** One small request to a service that issues credentials. */
import { type IncomingMessage, Agent as PlainAgent, request as plainRequest } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
import {
  ProxyRules,
  proxyAgentOptions,
  proxySettingsOf,
  trustSystemCertificates,
} from "#platform/outbound/index";
import type { AwsWorld } from "./aws-host.ts";
import { CredentialsError } from "./credentials.ts";

export interface ServiceRequest {
  /** Names the service in errors. */
  readonly origin: string;
  readonly method: "GET" | "POST" | "PUT";
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** It belongs to this machine: no proxy leads there, and it answers at once. */
  readonly isLocal: boolean;
}

export interface ServiceAnswer {
  readonly status: number;
  readonly text: string;
}

const LOCAL_TIMEOUT_MS = 2_000;
const TIMEOUT_MS = 10_000;
const ANSWER_BYTES_MAX = 256 * 1024;

/**
 * Sends a request; every status is an answer, and redirects are not followed.
 *
 * @throws CredentialsError if there is no answer
 */
export async function askService(
  { origin, method, url, headers, body, isLocal }: ServiceRequest,
  { environment }: AwsWorld,
): Promise<ServiceAnswer> {
  const secure = url.protocol === "https:";
  const target = { secure, host: url.hostname, port: Number(url.port) || (secure ? 443 : 80) };
  const proxy = isLocal ? undefined : new ProxyRules(proxySettingsOf(environment)).proxyFor(target);
  if (secure || proxy?.protocol === "https:") trustSystemCertificates(environment);
  const agent = new (secure ? SecureAgent : PlainAgent)(proxyAgentOptions(proxy));
  const timeoutMs = isLocal ? LOCAL_TIMEOUT_MS : TIMEOUT_MS;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const send = secure ? secureRequest : plainRequest;
      send(url, { method, headers, agent, signal }, resolve).on("error", reject).end(body);
    });
    return { status: answer.statusCode ?? 0, text: await textOf(answer) };
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const reason = signal.aborted ? `no answer in ${timeoutMs / 1_000} s` : message || code;
    throw new CredentialsError(`${origin} at ${url.host} cannot be reached: ${reason}`, true);
  } finally {
    agent.destroy();
  }
}

async function textOf(answer: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  for await (const part of answer) {
    length += part.length;
    if (length > ANSWER_BYTES_MAX) throw new Error(`it sends more than ${ANSWER_BYTES_MAX} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}

/** Whether a later request may get another answer. */
export function isTemporary(status: number): boolean {
  return status === 429 || status >= 500;
}

/**
 * Reads the address of a service.
 *
 * @param name of the variable that gives it
 * @throws CredentialsError
 */
export function serviceUrl(text: string, name: string): URL {
  const url = URL.parse(text);
  if (url !== null && /^https?:$/.test(url.protocol)) return url;
  throw new CredentialsError(`${name} is not an address that starts with http:// or https://`);
}
