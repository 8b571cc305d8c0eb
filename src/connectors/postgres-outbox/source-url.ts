/** Splits the URL of a database, as `psql` does. */
import { invalidSubscription } from "#connectors/subscriptions/sink";
import type { Options } from "#connectors/subscriptions/source";

const FORM = "postgres://<user>@<host>:<port>/<database>?table=<table>";
const DEFAULT_PORT = 5432;
const SERVERS_MAX = 8;
/** User with password, hosts, database, parameters. A `?` without `name=` is part of a password. */
const PARTS = /^[^/]*\/\/(?:((?:[^/?]|\?(?![\w.]+=))*)@)?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s;

export interface Server {
  readonly host: string;
  readonly port: number;
  /** `host:port`, as in a URL. */
  readonly name: string;
}

export interface SourceUrl {
  /** With user, hosts and database, and nothing else. */
  readonly address: string;
  /** One of them has to be the primary. */
  readonly servers: readonly Server[];
  readonly user: string;
  readonly database: string;
  /** The password, and all parameters that are no part of the address. */
  readonly parameters: Options;
}

/**
 * @param options win over the parameters of the URL, which win over its other parts
 * @throws ServerError `SUBSCRIPTION_INVALID`, which repeats no part of the URL
 */
export function parseSource(source: string, options: Options): SourceUrl {
  const [, login = "", hosts = "", path = "", query = ""] = PARTS.exec(source.trim()) ?? [];
  // An unescaped "/" in a password moves the rest of it to other parts.
  if (/[/@#]/.test(path)) throw malformed();
  // Without its "?", a parameter would count as the name of the database, which errors repeat.
  if (/password=/i.test(path)) throw malformed();
  const [name = "", ...rest] = login.split(":");
  const password = decode(rest.join(":"));
  // A plus sign is a space only for Java.
  const search = source.startsWith("jdbc:") ? query : query.replaceAll("+", "%2B");
  const written = [...new URLSearchParams(search)];
  // Such as the "%ab" in a password: it stands for no character.
  if (written.some(([, value]) => value.includes("\uFFFD"))) throw malformed();
  const { user, dbname, host, port, ...parameters }: Options = {
    ...(password && { password }),
    ...Object.fromEntries(written),
    ...options,
  };
  const servers = readServers(hosts, host, port);
  const url = new URL("postgres://host");
  url.username = user ? encodeURIComponent(user) : name;
  if (url.username === "") throw invalidSubscription(`the source must name a user: ${FORM}`);
  url.pathname = `/${dbname ? encodeURIComponent(dbname) : path || url.username}`;
  const address = `postgres://${url.username}@${servers.map((each) => each.name)}${url.pathname}`;
  const database = decode(url.pathname.slice(1));
  if (database === "") throw malformed();
  return { address, servers, user: decode(url.username), database, parameters };
}

/** @param hosts and `ports` are the parameters of these names: lists with commas */
function readServers(authority: string, hosts = "", ports = ""): Server[] {
  const written = authority.split(",").map((each) => /^(.*?)(?::(\d*))?$/s.exec(each) ?? []);
  const names = hosts === "" ? written.map(([, name = ""]) => name) : hosts.split(",");
  const numbers = ports === "" ? written.map(([, , port = ""]) => port) : ports.split(",");
  if (names.length > SERVERS_MAX) {
    throw invalidSubscription(`the source may name at most ${SERVERS_MAX} hosts`);
  }
  if (numbers.length !== 1 && numbers.length !== names.length) {
    throw invalidSubscription("the source must name one port, or one for each host");
  }
  return names.map((name, index) => {
    if (/^(\/|%2f|$)/i.test(name)) {
      throw invalidSubscription(`the source must name a host, not a Unix socket: ${FORM}`);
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
    // Refused below.
  }
  throw malformed();
}

function malformed(): Error {
  return invalidSubscription(
    `the source must have the form ${FORM}, with special characters percent-encoded`,
  );
}
