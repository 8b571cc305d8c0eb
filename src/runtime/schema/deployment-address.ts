/** The one parser of deployment addresses, for the registry and for the transports. */

/** How deployments are reached: over HTTP or gRPC, with TLS or without, or by their own call. */
export type UrlScheme = "http" | "https" | "grpc" | "grpcs" | "dial-in";

interface CommonParts {
  /** The form that is stored and shown. */
  readonly uri: string;
  /** Equal for addresses that reach the same deployment: scheme and query do not matter. */
  readonly identity: string;
  /** What precedes the path of a request, without a trailing slash; empty for none. */
  readonly pathPrefix: string;
  /** What follows it, with the question mark; empty for none. */
  readonly query: string;
}

/** `scheme://host:port/prefix?query` */
export interface UrlAddress extends CommonParts {
  readonly scheme: UrlScheme;
  readonly secure: boolean;
  /** Host name or address, IPv6 without brackets. */
  readonly host: string;
  readonly port: number;
  /** Value of `:authority` and `host`: brackets kept, default port left out. */
  readonly authority: string;
}

/** `arn:partition:lambda:region:account:function:name:qualifier` */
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
/** Scheme, host and port, path, query; a user before the host and a fragment are left out. */
const ABSOLUTE = /^(https?|grpcs?|dial-in):\/\/(?:[^/?#]*@)?([^/?#]+)(\/[^?#]*)?(\?[^#]*)?/i;
/** The region becomes part of a host name, so it must not be able to name another domain. */
const FUNCTION_ARN =
  /^arn:aws[a-z-]*:lambda:([a-z]+(?:-[a-z]+)+-\d+):\d{12}:function:[\w.-]{1,256}:[\w$.-]{1,128}$/;

/** Parses an absolute URI of a known scheme, or a qualified ARN; undefined for anything else. */
export function parseDeploymentAddress(text: string): DeploymentAddress | undefined {
  const region = FUNCTION_ARN.exec(text)?.[1];
  if (region !== undefined) {
    return { scheme: "lambda", uri: text, identity: text, pathPrefix: "", query: "", region };
  }
  const match = ABSOLUTE.exec(text);
  const url = URL.parse(text);
  if (match === null || url === null || url.hostname === "") return undefined;
  const scheme = url.protocol.slice(0, -1) as UrlScheme;
  // Stored as it was written, as the original does: `URL` would drop a default port.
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

/** Finds addresses that reach the same deployment as this one. */
export function matcherOf(uri: string): (other: string) => boolean {
  const wanted = parseDeploymentAddress(uri)?.identity;
  if (wanted === undefined) return (other) => other === uri;
  const [place = ""] = wanted.toLowerCase().split("/", 1);
  // Most are elsewhere, and there may be thousands.
  return (other) =>
    other.toLowerCase().includes(place) && parseDeploymentAddress(other)?.identity === wanted;
}
