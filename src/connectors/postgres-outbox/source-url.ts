/** Splits the URL of a database, as `psql` does. */
import { invalidSubscriptionError } from "#connectors/subscriptions/sink";
import type { SourceOptions } from "#connectors/subscriptions/source";

const FORM = "postgres://<user>@<host>:<port>/<database>?table=<table>";
const DEFAULT_PORT = 5432;
const SERVERS_MAX = 8;
/**
 * Splits a database URL into `user:password`, hosts, database and parameters. A `?` that is not
 * followed by `name=` counts as part of the password.
 */
const PARTS = /^[^/]*\/\/(?:((?:[^/?]|\?(?![\w.]+=))*)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s;

export interface DatabaseServerAddress {
  readonly host: string;
  readonly port: number;
  /** `host:port`, as in a URL. */
  readonly name: string;
}

export interface ParsedDatabaseUrl {
  /** The URL with only user, hosts and database. */
  readonly address: string;
  /** One of these servers has to be the primary. */
  readonly servers: readonly DatabaseServerAddress[];
  readonly user: string;
  readonly database: string;
  /** The password, and all parameters that are not part of the address. */
  readonly parameters: SourceOptions;
}

/**
 * Splits a PostgreSQL URL into its address and its parameters.
 * @param options override the URL's parameters, which in turn override its other parts
 * @throws ServerError `SUBSCRIPTION_INVALID`, whose message contains no part of the URL
 */
export function parseDatabaseUrl(source: string, options: SourceOptions): ParsedDatabaseUrl {
  const [, login = "", hosts = "", path = "", query = ""] = PARTS.exec(source.trim()) ?? [];
  // An unescaped "/" in a password would move the rest of the password into the path.
  if (/[/@#]/.test(path)) throw malformed();
  // Refuse a URL that lacks the "?" before `password=`. The password would become part of the
  // database name, which appears in error messages.
  if (/password=/i.test(path)) throw malformed();
  const [name = "", ...rest] = login.split(":");
  const password = decode(rest.join(":"));
  // A plus sign means a space only in JDBC URLs.
  const search = source.startsWith("jdbc:") ? query : query.replaceAll("+", "%2B");
  const written = [...new URLSearchParams(search)];
  // Refuse escapes that are not valid UTF-8, such as a literal "%ab" in a password.
  if (written.some(([, value]) => value.includes("\uFFFD"))) throw malformed();
  const { user, dbname, host, port, ...parameters }: SourceOptions = {
    ...(password && { password }),
    ...Object.fromEntries(written),
    ...options,
  };
  const servers = readServers(hosts, host, port);
  const url = new URL("postgres://host");
  url.username = user ? encodeURIComponent(user) : name;
  if (url.username === "") throw invalidSubscriptionError(`the source must name a user: ${FORM}`);
  url.pathname = `/${dbname ? encodeURIComponent(dbname) : path || url.username}`;
  const address = `postgres://${url.username}@${servers.map((each) => each.name)}${url.pathname}`;
  const database = decode(url.pathname.slice(1));
  if (database === "") throw malformed();
  return { address, servers, user: decode(url.username), database, parameters };
}

/**
 * Parses the hosts and ports of a URL. `hosts` and `ports` are the comma-separated `host` and
 * `port` parameters, which override the authority.
 */
function readServers(authority: string, hosts = "", ports = ""): DatabaseServerAddress[] {
  const written = authority.split(",").map((each) => /^(.*?)(?::(\d*))?$/s.exec(each) ?? []);
  const names = hosts === "" ? written.map(([, name = ""]) => name) : hosts.split(",");
  const numbers = ports === "" ? written.map(([, , port = ""]) => port) : ports.split(",");
  if (names.length > SERVERS_MAX) {
    throw invalidSubscriptionError(`the source may name at most ${SERVERS_MAX} hosts`);
  }
  if (numbers.length !== 1 && numbers.length !== names.length) {
    throw invalidSubscriptionError("the source must name one port, or one for each host");
  }
  return names.map((name, index) => {
    if (/^(\/|%2f|$)/i.test(name)) {
      throw invalidSubscriptionError(`the source must name a host, not a Unix socket: ${FORM}`);
    }
    const port = numbers[index] ?? numbers[0] ?? "";
    const bracketed = name.includes(":") && !name.startsWith("[") ? `[${name}]` : name;
    const url = URL.parse(`postgres://${bracketed}:${port}`);
    if (url === null || /[/?#@]/.test(name) || !/^\d*$/.test(port)) throw malformed();
    const number = port === "" ? DEFAULT_PORT : Number(port);
    const { hostname } = url;
    return { host: hostname.replace(/^\[|\]$/g, ""), port: number, name: `${hostname}:${number}` };
  });
}

function decode(part: string): string {
  try {
    if (!/\0|%00/.test(part)) return decodeURIComponent(part);
  } catch {
    // An invalid percent escape falls through to the error below.
  }
  throw malformed();
}

function malformed(): Error {
  return invalidSubscriptionError(
    `the source must have the form ${FORM}, with special characters percent-encoded`,
  );
}
