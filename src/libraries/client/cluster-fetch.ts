/** A `fetch` that sends each call to the node that leads its partition. */
import { isConnectError } from "./connect-error.ts";
import { type NodeAddress, NodePicker } from "./node-picker.ts";
import { warnOfUnknown } from "./options.ts";
import { partitionKeyOfRequest } from "./request-partition-key.ts";

/** The options of `clusterFetch`. */
export interface ClusterFetchOptions {
  /** The ingress of each node, such as `http://node-1:8080`. */
  readonly urls: readonly string[];
  /** Sends the requests. The default is the global `fetch`. */
  readonly fetch?: typeof fetch | undefined;
}

const LEADERS_HEADER = "stet-leaders";
/** Only one request per node in this time asks for the leaders. The others cost nothing extra. */
const ASK_INTERVAL_MS = 1_000;
const AVOID_MS = 10_000;

/**
 * Returns a `fetch` that sends a request for any of `urls` to the one that leads the call's
 * partition, which saves the cluster from forwarding it. Requests for other URLs pass unchanged.
 *
 * If it cannot connect to a node, it tries the others. It never resends a request that a node may
 * have received.
 *
 * @throws TypeError unless `urls` are all http or all https URLs
 */
export function clusterFetch(options: ClusterFetchOptions): typeof fetch {
  warnOfUnknown(options, "clusterFetch", "urls, fetch");
  const picker = new NodePicker(checkUrls(options.urls));
  return async (input, init) => {
    const send = options.fetch ?? fetch;
    const request = input instanceof Request ? input : undefined;
    const { href } = new URL(request?.url ?? String(input));
    const base = picker.addresses.find(({ url }) => href.startsWith(`${url}/`));
    if (base === undefined) return send(input, init);
    const target = href.slice(base.url.length);
    const headers = new Headers(init?.headers ?? request?.headers);
    const partitionKey = partitionKeyOfRequest(target.replace(/[?#].*/, ""), headers);
    const tried: NodeAddress[] = [];
    for (;;) {
      const address = picker.pick(partitionKey, tried, performance.now());
      tried.push(address);
      const { responseCount } = address;
      const url = address.url + target;
      const sent = { ...init, headers: withLeadersQuery(headers, address) };
      try {
        const response = await send(request === undefined ? url : new Request(url, request), sent);
        address.responseCount += 1;
        if (isUnavailable(response)) avoid(address);
        picker.learn(address, response.headers.get(LEADERS_HEADER) ?? "");
        return response;
      } catch (error) {
        // If the node has answered others meanwhile, a caller's timeout means only a slow handler.
        const isAborted = (init?.signal ?? request?.signal)?.aborted === true;
        if (!isAborted || address.responseCount === responseCount) avoid(address);
        const canResend = isConnectError(error) && !isStream(init?.body ?? request?.body);
        if (!canResend || tried.length === picker.addresses.length) throw error;
      }
    }
  };
}

/** Returns the distinct URLs, normalized and without a trailing slash. */
function checkUrls(urls: readonly string[]): string[] {
  const scheme = urls[0]?.startsWith("https:") ? /^https:\/\/[^@?#]+$/ : /^http:\/\/[^@?#]+$/;
  // With mixed schemes, a token that was meant for an https URL could travel unencrypted.
  if (urls.length === 0 || !urls.every((url) => scheme.test(url) && URL.canParse(url))) {
    const example = "such as http://node-1:8080, all with http or all with https";
    throw new TypeError(`clusterFetch needs the urls of the nodes, ${example}`);
  }
  return [...new Set(urls.map((url) => new URL(url).href.replace(/\/+$/, "")))];
}

/** Adds the header that asks for the leaders, if it is time to ask this node again. */
function withLeadersQuery(headers: Headers, address: NodeAddress): Record<string, string> {
  const fields = Object.fromEntries(headers);
  const nowMs = performance.now();
  if (nowMs < address.askAtMs) return fields;
  address.askAtMs = nowMs + ASK_INTERVAL_MS;
  return { ...fields, [LEADERS_HEADER]: "?1" };
}

function avoid(address: NodeAddress): void {
  address.avoidedUntilMs = performance.now() + AVOID_MS;
}

/** True if the node or its proxy cannot serve. A handler's own failure has an invocation id. */
function isUnavailable({ status, headers }: Response): boolean {
  return status >= 502 && status <= 504 && !headers.has("x-restate-id");
}

/** A body that is a stream can be sent only once. */
function isStream(body: unknown): boolean {
  return typeof body === "object" && body !== null && Symbol.asyncIterator in body;
}
