import { sendBounded, type WayOut } from "#platform/outbound/bounded-request";

export type { WayOut };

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
export function createFetch(way: WayOut, timeoutMs = ANSWER_MS_MAX): ProviderFetch {
  return async (url, { method = "GET", headers = {}, body } = {}) => {
    const request = {
      method,
      url: new URL(url),
      // Firewalls in front of providers refuse programs without a name.
      headers: { "user-agent": "stet", accept: "application/json", ...headers },
      body: body?.toString(),
      timeoutMs,
      answerBytesMax: ANSWER_BYTES_MAX,
    };
    const answer = await sendBounded(request, way);
    // A response without a body must not have an empty one.
    return new Response(answer.body.length === 0 ? null : answer.body, {
      status: answer.status,
      headers: { "content-type": answer.headers["content-type"] ?? "" },
    });
  };
}
