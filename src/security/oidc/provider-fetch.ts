import { type OutboundRules, sendBoundedRequest } from "#platform/outbound/bounded-request";

export type { OutboundRules };

/** The subset of the `fetch` options that this module supports. */
interface Init {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: { toString(): string } | null | undefined;
}

export type ProviderFetch = (url: string, init?: Init) => Promise<Response>;

/** The timeout for a whole response. */
const ANSWER_MS_MAX = 10_000;
/**
 * The size limit of a provider's response. Key sets and discovery documents have only a few
 * kilobytes.
 */
const ANSWER_BYTES_MAX = 1024 * 1024;

/**
 * Creates a `fetch` that uses this machine's proxies and certificates, and limits time and size. It
 * never follows redirects.
 */
export function createProviderFetch(way: OutboundRules, timeoutMs = ANSWER_MS_MAX): ProviderFetch {
  return async (url, { method = "GET", headers = {}, body } = {}) => {
    const request = {
      method,
      url: new URL(url),
      // Firewalls in front of providers refuse requests without a user agent.
      headers: { "user-agent": "stet", accept: "application/json", ...headers },
      body: body?.toString(),
      timeoutMs,
      answerBytesMax: ANSWER_BYTES_MAX,
    };
    const answer = await sendBoundedRequest(request, way);
    // For a status that allows no body, `Response` requires null rather than an empty body.
    return new Response(answer.body.length === 0 ? null : answer.body, {
      status: answer.status,
      headers: { "content-type": answer.headers["content-type"] ?? "" },
    });
  };
}
