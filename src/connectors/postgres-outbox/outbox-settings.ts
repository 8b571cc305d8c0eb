/** Reads the source and the options of an outbox subscription. */
import { revealOptions } from "#base/secret-options";
import { invalidSubscription } from "#connectors/subscriptions/sink";
import type { NewSubscription, Options } from "#connectors/subscriptions/source";
import { DEFAULT_TABLE, quoteTable, TABLE_NAME_RULE } from "./table-definition.ts";

const FORM = "postgres://<user>@<host>:<port>/<database>?table=<table>";
const DEFAULT_PORT = 5432;
const SSL_MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;
const PEM_OPTIONS = ["sslrootcert", "sslcert", "sslkey"];
const OPTIONS = ["table", "password", "sslmode", ...PEM_OPTIONS, "poll.interval.ms"];
/** As `sslrootcert`: the authorities that the system trusts. */
const SYSTEM = "system";
const POLL_MS = { usual: 100, min: 10, max: 60_000 };
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/;
/** What stands before the hosts of a URL, the hosts, and what follows. */
const PARTS = /^([^/]*\/\/[^/?#]*@)([^/?#]*)(.*)$/s;
const SERVERS_MAX = 8;

export interface Server {
  readonly host: string;
  readonly port: number;
  /** `host:port`, as in a URL. */
  readonly name: string;
}

export interface OutboxSettings {
  /** Without secrets and options. */
  readonly source: string;
  readonly options: Options;
  /** One of them has to be the primary. */
  readonly servers: readonly Server[];
  readonly user: string;
  readonly database: string;
  /** As the user wrote it, and as SQL. */
  readonly tableName: string;
  readonly table: string;
  readonly sslMode: (typeof SSL_MODES)[number];
  readonly pollMs: number;
}

/**
 * Options may also stand in the URL, as in any connection string; they are moved out of it.
 *
 * @throws ServerError `SUBSCRIPTION_INVALID`, which repeats no value that may be a secret
 */
export function readSettings(wanted: Pick<NewSubscription, "source" | "options">): OutboxSettings {
  const { url, servers, user, password, database } = parseSource(wanted.source);
  const { target_session_attrs: target = "primary", ...given }: Options = {
    ...(password && { password }),
    // As in psql, a plus sign is no space.
    ...Object.fromEntries(new URLSearchParams(url.search.replaceAll("+", "%2B"))),
    ...revealOptions(wanted.options),
  };
  requireKnown(given);
  // Connection strings with several hosts usually have it.
  if (target !== "primary" && target !== "read-write") {
    throw invalidSubscription("target_session_attrs must be primary or read-write");
  }
  if (servers.length > SERVERS_MAX) {
    throw invalidSubscription(`the source may name at most ${SERVERS_MAX} hosts`);
  }
  const isLocal = servers.every(({ host }) => LOOPBACK.test(host));
  const { sslrootcert: root, ...others }: Options = given;
  const usualMode = isLocal && root !== SYSTEM ? "disable" : "verify-full";
  const {
    table: tableName = DEFAULT_TABLE,
    sslmode = usualMode,
    ...rest
  }: Options = root === SYSTEM ? others : given;
  const table = quoteTable(tableName);
  if (table === undefined) throw invalidSubscription(TABLE_NAME_RULE);
  const sslMode = SSL_MODES.find((mode) => mode === sslmode);
  if (sslMode === undefined) {
    throw invalidSubscription(`sslmode must be one of ${SSL_MODES.join(", ")}`);
  }
  if (root === SYSTEM && sslMode !== "verify-full") {
    throw invalidSubscription(`sslrootcert=${SYSTEM} needs sslmode=verify-full`);
  }
  const pollMs = Number(rest["poll.interval.ms"] ?? POLL_MS.usual);
  if (!(pollMs >= POLL_MS.min && pollMs <= POLL_MS.max)) {
    throw invalidSubscription(`poll.interval.ms must be from ${POLL_MS.min} to ${POLL_MS.max}`);
  }
  const server = `postgres://${url.username}@${servers.map(({ name }) => name).join()}`;
  const source = `${server}${url.pathname}?table=${tableName}`;
  const options = { ...rest, sslmode };
  return { source, options, servers, user, database, tableName, table, sslMode, pollMs };
}

function parseSource(source: string) {
  try {
    const [, before = "", hosts = "", after = ""] = PARTS.exec(source) ?? [];
    const urls = hosts.split(",").map((host) => new URL(`${before}${host}${after}`));
    const [url] = urls as [URL];
    const servers = urls.map(serverOf);
    const parts = [url.username, url.password, url.pathname.slice(1)];
    const [user = "", password = "", database = ""] = parts.map(decodeURIComponent);
    // An unescaped "/" or "#" in a password moves the rest of it to other parts.
    const isWhole = url.hash === "" && !/[/@]/.test(url.pathname.slice(1));
    const isNamed = [...servers.map(({ host }) => host), user, database].every((part) =>
      /^[^\0]+$/.test(part),
    );
    if (isWhole && isNamed) return { url, servers, user, password, database };
  } catch {
    // The error would repeat the URL, with its password.
  }
  throw invalidSubscription(
    `the source must have the form ${FORM}, with special characters percent-encoded`,
  );
}

function serverOf({ hostname, port: given }: URL): Server {
  const port = given === "" ? DEFAULT_PORT : Number(given);
  return { host: hostname.replace(/^\[|\]$/g, ""), port, name: `${hostname}:${port}` };
}

function requireKnown(options: Options): void {
  for (const [name, value] of Object.entries(options)) {
    if (!OPTIONS.includes(name)) {
      throw invalidSubscription(`an outbox has no option '${name}', only ${OPTIONS.join(", ")}`);
    }
    const isSystem = name === "sslrootcert" && value === SYSTEM;
    if (PEM_OPTIONS.includes(name) && !isSystem && !value.includes("-----BEGIN ")) {
      throw invalidSubscription(`${name} must be the PEM text itself, not the name of a file`);
    }
  }
}
