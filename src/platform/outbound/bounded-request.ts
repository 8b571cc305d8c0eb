/**
 * Sends one HTTP request through the right proxy, with a timeout and a limit on the response size.
 */
import { Agent, type IncomingHttpHeaders, request as plainRequest } from "node:http";
import { type AgentOptions, Agent as SecureAgent, request as secureRequest } from "node:https";
import { proxyAgentOptions } from "./proxy-agent.ts";
import type { ProxyRules } from "./proxy-rules.ts";

/** The proxy rules and certificate trust for outgoing connections. */
export interface OutboundRules {
  readonly proxies: Pick<ProxyRules, "proxyFor">;
  readonly trustSystem: () => void;
}

export interface BoundedRequest {
  readonly method: string;
  readonly url: URL;
  /**
   * Overrides the path and query of `url`. It is sent verbatim, whereas `URL` would resolve `..`.
   */
  readonly path?: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string | undefined;
  /** The timeout for the request and its whole response. */
  readonly timeoutMs: number;
  /** Makes `timeoutMs` an idle timeout, for large transfers. */
  readonly timesSilenceOnly?: boolean;
  /** The size limit of the response body, which may depend on the status. */
  readonly answerBytesMax: number | ((status: number) => number);
}

export interface BoundedResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer<ArrayBuffer>;
}

/** The status has arrived, but not the whole body. */
export class IncompleteResponseError extends Error {
  override readonly name = "IncompleteResponseError";
  /** The response, with the part of the body that arrived. */
  readonly answer: BoundedResponse;
  readonly isTooLarge: boolean;

  constructor(message: string, answer: BoundedResponse, isTooLarge: boolean) {
    super(message);
    this.answer = answer;
    this.isTooLarge = isTooLarge;
  }
}

/**
 * The size limit of response headers. Gateways add cookies and policies that exceed Node's default
 * of 16 KiB.
 */
const HEAD_BYTES_MAX = 256 * 1024;

/** Creates an HTTP agent for one address. The caller destroys it. */
export function httpAgentFor(url: URL, way: OutboundRules, options: AgentOptions = {}): Agent {
  const secure = url.protocol === "https:";
  const port = Number(url.port) || (secure ? 443 : 80);
  const proxy = way.proxies.proxyFor({ secure, host: url.hostname, port });
  if (secure || proxy?.protocol === "https:") way.trustSystem();
  return new (secure ? SecureAgent : Agent)({ ...options, ...proxyAgentOptions(proxy) });
}

/**
 * Sends a request and returns the response, whatever its status. Redirects are not followed.
 *
 * @param via an agent that keeps its connections, or the rules for a connection used only for this
 *   request
 * @throws IncompleteResponseError, or an Error if there is no response; the message gives the
 *   reason
 */
export async function sendBoundedRequest(
  request: BoundedRequest,
  via: Agent | OutboundRules,
): Promise<BoundedResponse> {
  if (via instanceof Agent) return await exchange(request, via);
  const agent = httpAgentFor(request.url, via);
  try {
    return await exchange(request, agent);
  } finally {
    agent.destroy();
  }
}

function exchange(request: BoundedRequest, agent: Agent): Promise<BoundedResponse> {
  const { method, url, path = url.pathname + url.search, timeoutMs, answerBytesMax } = request;
  const { promise, resolve, reject } = Promise.withResolvers<BoundedResponse>();
  const outgoing = (url.protocol === "https:" ? secureRequest : plainRequest)(url, {
    method,
    path,
    headers: request.headers,
    agent,
    maxHeaderSize: HEAD_BYTES_MAX,
    // This socket timeout also closes the connection to a proxy that never opens its tunnel.
    timeout: timeoutMs,
  });
  let answerSoFar: (() => BoundedResponse) | undefined;
  // Reject here instead of in the `close` handler: Node reports that a destroyed request has ended
  // only once the request has a connection.
  const fail = (reason: string, isTooLarge = false): void => {
    reject(
      answerSoFar
        ? new IncompleteResponseError(reason, answerSoFar(), isTooLarge)
        : new Error(reason),
    );
    outgoing.destroy();
  };
  // Fall back to the error's code: the message is empty if all of a host's addresses have failed.
  const onError = ({ message, code = "the connection has failed" }: NodeJS.ErrnoException) =>
    fail(message || code);
  const onTimeout = () => fail(`it has not answered within ${timeoutMs / 1_000} s`);
  const timer = request.timesSilenceOnly ? undefined : setTimeout(onTimeout, timeoutMs).unref();
  outgoing.on("timeout", onTimeout).on("error", onError);
  // Fail if the request closes without a response. Node emits no error when the server switches to
  // another protocol.
  outgoing.on("close", () => answerSoFar ?? fail("it has closed the connection without an answer"));
  outgoing.on("response", (response) => {
    const { statusCode: status = 0, headers } = response;
    const bytesMax = typeof answerBytesMax === "number" ? answerBytesMax : answerBytesMax(status);
    const parts: Buffer[] = [];
    let bytes = 0;
    const answer = (): BoundedResponse => ({ status, headers, body: Buffer.concat(parts) });
    answerSoFar = answer;
    response.on("data", (part: Buffer) => {
      bytes += part.length;
      if (bytes <= bytesMax) parts.push(part);
      else fail(`it answers with more than ${bytesMax} bytes`, true);
    });
    response.on("error", onError).on("end", () => resolve(answer()));
  });
  outgoing.end(request.body);
  return promise.finally(() => clearTimeout(timer));
}
