import { type IncomingMessage, Agent as PlainAgent, request as plainRequest } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
import { type ProxyRules, proxyAgentOptions } from "#platform/outbound/index";

/** How this machine reaches others. */
export interface WayOut {
  readonly proxies: Pick<ProxyRules, "proxyFor">;
  readonly trustSystem: () => void;
}

/** The part of a request of `fetch` that is used. */
interface Init {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: { toString(): string } | null | undefined;
}

export type ProviderFetch = (url: string, init?: Init) => Promise<Response>;

/** For a whole answer. */
const ANSWER_MS_MAX = 10_000;
/** Keys and descriptions have some kilobytes. */
const ANSWER_BYTES_MAX = 1024 * 1024;

/** A `fetch` with the proxies and certificates of this machine, and bounds. It never redirects. */
export function createFetch(
  { proxies, trustSystem }: WayOut,
  timeoutMs = ANSWER_MS_MAX,
): ProviderFetch {
  return async (url, { method = "GET", headers = {}, body } = {}) => {
    const { protocol, hostname: host, port } = new URL(url);
    const secure = protocol === "https:";
    const proxy = proxies.proxyFor({ secure, host, port: Number(port) || (secure ? 443 : 80) });
    if (secure) trustSystem();
    const Agent = secure ? SecureAgent : PlainAgent;
    const options = {
      method,
      // Firewalls in front of providers refuse programs without a name.
      headers: { "user-agent": "stet", accept: "application/json", ...headers },
      agent: new Agent(proxyAgentOptions(proxy)),
      signal: AbortSignal.timeout(timeoutMs),
    };
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    const request = (secure ? secureRequest : plainRequest)(url, options, resolve);
    request.on("error", reject);
    request.end(body?.toString());
    const answer = await promise.catch((error: Error) => {
      throw error.name === "AbortError" ? tooSlow(timeoutMs) : error;
    });
    const bytes = await read(answer).catch((error: Error) => {
      throw options.signal.aborted ? tooSlow(timeoutMs) : error;
    });
    return new Response(bytes, {
      status: answer.statusCode ?? 0,
      headers: { "content-type": answer.headers["content-type"] ?? "" },
    });
  };
}

async function read(answer: IncomingMessage): Promise<Buffer<ArrayBuffer> | null> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of answer) {
    length += (chunk as Buffer).length;
    if (length > ANSWER_BYTES_MAX) {
      throw new Error(`it answers with more than ${ANSWER_BYTES_MAX} bytes`);
    }
    chunks.push(chunk as Buffer);
  }
  // A response without a body must not have an empty one.
  return length === 0 ? null : Buffer.concat(chunks);
}

function tooSlow(timeoutMs: number): Error {
  return new Error(`it has not answered within ${timeoutMs / 1_000} s`);
}
