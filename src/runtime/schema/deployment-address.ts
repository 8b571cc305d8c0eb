/** Parses deployment addresses. The registry and the transports share this parser. */

/**
 * The ways to reach a deployment: HTTP or gRPC, each with or without TLS, or a connection that the
 * deployment opens itself (dial-in).
 */
export type UrlScheme = "http" | "https" | "grpc" | "grpcs" | "dial-in";

interface CommonParts {
  /** The address in the form that Stet stores and shows. */
  readonly uri: string;
  /**
   * The address without scheme and query. Addresses that reach the same deployment have the same
   * identity.
   */
  readonly identity: string;
  /** The prefix for request paths, without a trailing slash. It may be empty. */
  readonly pathPrefix: string;
  /** The query string to append to request paths, including the question mark. It may be empty. */
  readonly query: string;
}

/** An address of the form `scheme://host:port/prefix?query`. */
export interface UrlAddress extends CommonParts {
  readonly scheme: UrlScheme;
  readonly secure: boolean;
  /** The host name or IP address. An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
  /**
   * The value for the `:authority` and `host` headers. It keeps IPv6 brackets, and omits a default
   * port.
   */
  readonly authority: string;
}

/** An address of the form `arn:partition:lambda:region:account:function:name:qualifier`. */
export interface LambdaAddress extends CommonParts {
  readonly scheme: "lambda";
  readonly region: string;
}

export type DeploymentAddress = UrlAddress | LambdaAddress;

const DEFAULT_PORTS: Readonly<Record<UrlScheme, number>> = {
  http: 80,
  https: 443,
  grpc: 80,
  grpcs: 443,
  "dial-in": 0,
};
/**
 * Captures the scheme, host with port, path and query of a URI. Skips user info and the fragment.
 */
const ABSOLUTE = /^(https?|grpcs?|dial-in):\/\/(?:[^/?#]*@)?([^/?#]+)(\/[^?#]*)?(\?[^#]*)?/i;
/**
 * Matches a qualified Lambda function ARN, and captures its region. The region's pattern is strict
 * because it becomes part of a host name, and must not be able to name another domain.
 */
const FUNCTION_ARN =
  /^arn:aws[a-z-]*:lambda:([a-z]+(?:-[a-z]+)+-\d+):\d{12}:function:[\w.-]{1,256}:[\w$.-]{1,128}$/;

/**
 * Parses an absolute URI with a known scheme, or a qualified ARN. Returns undefined for anything
 * else.
 */
export function parseDeploymentAddress(text: string): DeploymentAddress | undefined {
  const region = FUNCTION_ARN.exec(text)?.[1];
  if (region !== undefined) {
    return { scheme: "lambda", uri: text, identity: text, pathPrefix: "", query: "", region };
  }
  const match = ABSOLUTE.exec(text);
  const url = URL.parse(text);
  if (match === null || url === null || url.hostname === "") return undefined;
  const scheme = url.protocol.slice(0, -1) as UrlScheme;
  // Like Restate, store the address as it was written. `URL` would drop a default port.
  const [, , written = "", path = "/", query = ""] = match;
  const identity = `${written.toLowerCase()}${path}`;
  return {
    scheme,
    uri: `${scheme}://${identity}${query}`,
    identity,
    secure: scheme === "https" || scheme === "grpcs",
    host: url.hostname.replace(/^\[|\]$/g, ""),
    port: url.port === "" ? DEFAULT_PORTS[scheme] : Number(url.port),
    authority: url.host,
    pathPrefix: url.pathname.replace(/\/$/, ""),
    query: url.search,
  };
}

/** Returns a predicate that matches the addresses which reach the same deployment as `uri`. */
export function sameAddressMatcher(uri: string): (other: string) => boolean {
  const wanted = parseDeploymentAddress(uri)?.identity;
  if (wanted === undefined) return (other) => other === uri;
  const [authority = ""] = wanted.toLowerCase().split("/", 1);
  // Check the host before parsing: there may be thousands of addresses, and most have another host.
  return (other) =>
    other.toLowerCase().includes(authority) && parseDeploymentAddress(other)?.identity === wanted;
}
