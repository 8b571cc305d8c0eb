/** Reads the path and the query of a request for a stream. */
import { parseStreamAddress, STREAMS_SERVICE, type StreamAddress } from "#core/model/index";
import { IngressError, invalidArgument } from "#runtime/submit/ingress-error";

export const STREAMS_PATH = `/${STREAMS_SERVICE}/`;

export interface StreamTarget {
  /** The request path. It excludes the query, because the query may contain a token. */
  readonly path: string;
  readonly address: StreamAddress;
  readonly query: string;
}

/** The Durable Streams protocol reserves this path segment for its subscriptions. */
const RESERVED = /(?:^|\/)__ds(?:\/|$)/;
const NEEDS_DECODING = /%|[^\0-\x7f]/;
const NOT_ASCII = /[^\0-\x7f]/g;

/**
 * Splits a request target into path, stream address and query.
 *
 * @throws IngressError if the stream's name is invalid or reserved
 */
export function parseStreamTarget(target: string): StreamTarget {
  const mark = target.indexOf("?");
  const path = mark < 0 ? target : target.slice(0, mark);
  const address = parseStreamAddress(decodeName(path.slice(STREAMS_PATH.length)));
  if (typeof address === "string") throw new IngressError("INVALID_PATH", `bad path, ${address}`);
  if (RESERVED.test(address.name)) {
    throw unsupportedStreamFeatureError(
      "subscriptions",
      "follow the stream with live=sse, or read it in a handler",
    );
  }
  return { path, address, query: mark < 0 ? "" : target.slice(mark + 1) };
}

/**
 * Returns the error for an unsupported feature of the Durable Streams protocol. It is a 400, since
 * the protocol's clients retry a 501 forever.
 */
export function unsupportedStreamFeatureError(feature: string, advice: string): IngressError {
  return invalidArgument(`Stet does not have the ${feature} of Durable Streams: ${advice}`);
}

/**
 * Returns the value of a query parameter.
 *
 * @throws IngressError if the query has the parameter twice
 */
export function findUniqueQueryParameter(query: string, name: string): string | undefined {
  let found: string | undefined;
  for (const pair of query.split("&")) {
    if (!pair.startsWith(name) || (pair.length > name.length && pair[name.length] !== "=")) {
      continue;
    }
    if (found !== undefined) throw invalidArgument(`the query has "${name}" more than once`);
    // Do not percent-decode: no valid value has a character that needs an escape.
    found = pair.slice(name.length + 1);
  }
  return found;
}

/**
 * Percent-decodes a stream's name as UTF-8.
 *
 * @param text one character for each byte
 */
function decodeName(text: string): string {
  if (!NEEDS_DECODING.test(text)) return text;
  const escaped = text.replace(NOT_ASCII, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
  try {
    return decodeURIComponent(escaped);
  } catch {
    const problem = "bad path, the name of the stream is not percent-encoded UTF-8";
    throw new IngressError("INVALID_PATH", problem);
  }
}
