import {
  type HostPattern,
  networkPattern,
  normalizeHost,
  parseHostPattern,
} from "./host-pattern.ts";

/** Proxy addresses by the target's scheme, as operators write them. */
export interface ProxySettings {
  /**
   * The proxy for http targets, as `http://user:password@host:port`. The scheme may be left out.
   */
  readonly http?: string | undefined;
  /** The proxy for https targets. */
  readonly https?: string | undefined;
  /** The proxy for a scheme for which `http` or `https` is not set. */
  readonly all?: string | undefined;
  /**
   * Targets that are reached directly, separated by commas or blanks: names (with everything below
   * them), `.domain`, addresses, networks such as `10.0.0.0/8`, each with an optional port; `*`.
   */
  readonly exempt?: string | undefined;
}

/** The destination of an outgoing request. */
export interface OutboundTarget {
  readonly secure: boolean;
  /** Host name or address; IPv6 with or without brackets. */
  readonly host: string;
  readonly port: number;
}

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Reads the standard proxy variables. As in most programs, the lower-case names take precedence.
 */
export function proxySettingsOf(environment: Environment): ProxySettings {
  const read = (name: string): string | undefined =>
    environment[name.toLowerCase()] || environment[name] || undefined;
  return {
    http: read("HTTP_PROXY"),
    https: read("HTTPS_PROXY"),
    all: read("ALL_PROXY"),
    exempt: read("NO_PROXY"),
  };
}

/** Reads the address of an HTTP proxy; undefined for anything else, SOCKS included. */
export function parseProxyUrl(text: string): URL | undefined {
  const url = URL.parse(/^[a-z][a-z0-9+.-]*:\/\//i.test(text) ? text : `http://${text}`);
  const isUsable = url !== null && /^https?:$/.test(url.protocol) && url.hostname !== "";
  return isUsable ? url : undefined;
}

/** Decides which targets are reached through a proxy. Loopback addresses never are. */
export class ProxyRules {
  readonly #http: URL | undefined;
  readonly #https: URL | undefined;
  readonly #exempt: readonly Exemption[];

  /** Unusable proxy addresses are ignored. Use `parseProxyUrl` to detect them beforehand. */
  constructor({ http, https, all, exempt = "" }: ProxySettings) {
    this.#http = firstUsable(http, all);
    this.#https = firstUsable(https, all);
    this.#exempt = exempt
      .split(/[\s,]+/)
      .filter((entry) => entry !== "")
      .map(parseExemption);
  }

  /** The proxy for a target, or undefined if it is reached directly. */
  proxyFor({ secure, host, port }: OutboundTarget): URL | undefined {
    const proxy = secure ? this.#https : this.#http;
    if (proxy === undefined) return undefined;
    const name = normalizeHost(host);
    if (isThisMachine(name)) return undefined;
    return this.#exempt.some((exemption) => exemption(name, port)) ? undefined : proxy;
  }
}

/**
 * Returns the proxy rules for gRPC clients, which tunnel through any HTTP proxy. `grpc_proxy` and
 * `no_grpc_proxy` take precedence, and a single proxy serves both http and https.
 */
export function grpcProxyRules(environment: Environment): ProxyRules {
  const { http, https, all, exempt } = proxySettingsOf(environment);
  const only = environment["grpc_proxy"];
  const settings = only ? { all: only } : { http, https, all: all ?? https ?? http };
  return new ProxyRules({ ...settings, exempt: environment["no_grpc_proxy"] || exempt });
}

function firstUsable(...texts: readonly (string | undefined)[]): URL | undefined {
  const text = texts.find((each) => each !== undefined && each !== "");
  return text === undefined ? undefined : parseProxyUrl(text);
}

const OWN_ADDRESSES: readonly HostPattern[] = [
  networkPattern("127.0.0.0", 8),
  networkPattern("0.0.0.0", 32),
  networkPattern("::1", 128),
  networkPattern("::", 128),
];

function isThisMachine(name: string): boolean {
  return name === "localhost" || name.endsWith(".localhost") || isOwn(name);
}

function isOwn(name: string): boolean {
  return OWN_ADDRESSES.some((contains) => contains(name));
}

type Exemption = (name: string, port: number) => boolean;

function parseExemption(entry: string): Exemption {
  if (entry === "*") return () => true;
  const { host, port } = splitPort(entry);
  // With an invalid prefix length, only the address itself is exempt.
  const matchesHost = parseHostPattern(host) ?? parseHostPattern(host.split("/")[0] ?? "");
  return (name, targetPort) =>
    (port === undefined || port === targetPort) && matchesHost?.(name) === true;
}

/** Splits `name:port` or `[address]:port`. An IPv6 address without brackets has no port. */
function splitPort(entry: string): { readonly host: string; readonly port: number | undefined } {
  const match = /^(\[[^\]]*\]|[^:]*):(\d+)$/.exec(entry);
  if (match === null) return { host: entry, port: undefined };
  return { host: match[1] ?? "", port: Number(match[2]) };
}
