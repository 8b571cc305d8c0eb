/** The parameters that `psql`, hosting providers, Prisma and JDBC put into a database's URL. */
import { invalidSubscriptionError } from "#connectors/subscriptions/sink";
import type { SourceOptions } from "#connectors/subscriptions/source";
import { DEFAULT_TABLE } from "./table-definition.ts";

export const PEM_OPTIONS = ["sslrootcert", "sslcert", "sslkey"];
/**
 * Options that are allowed only once the cluster has enabled the format feature
 * `outbox-parameters`. Older nodes cannot read a subscription that has any of them.
 */
export const FORMAT_GATED_OPTIONS = [
  "sslpassword",
  "ssl_min_protocol_version",
  "channel_binding",
  "require_auth",
  "connect_timeout",
  "application_name",
  "options",
];
const OPTIONS = [
  "table",
  "password",
  "sslmode",
  ...PEM_OPTIONS,
  "poll.interval.ms",
  ...FORMAT_GATED_OPTIONS,
];

/** Maps the parameter names of JDBC and Go to Stet's names. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ["currentSchema", "schema"],
  ["search_path", "schema"],
  ["channelBinding", "channel_binding"],
  ["connectTimeout", "connect_timeout"],
  ["ApplicationName", "application_name"],
  ["targetServerType", "target_session_attrs"],
]);

/**
 * Parameters that Stet ignores. They tune other clients, or identify the client to a hosting
 * provider.
 */
const WITHOUT_EFFECT = new Set(
  `client_encoding fallback_application_name keepalives keepalives_idle keepalives_interval
  keepalives_count tcp_user_timeout load_balance_hosts sslcompression sslsni sslnegotiation
  ssl_max_protocol_version min_protocol_version max_protocol_version krbsrvname gsslib gssdelegation
  pgbouncer connection_limit pool_timeout socket_timeout statement_cache_size pool
  max_connection_lifetime max_idle_connection_lifetime single_use_connections
  supa workaround uselibpqcompat statement_timeout pool_max_conns pool_min_conns
  prepareThreshold reWriteBatchedInserts tcpKeepAlive loginTimeout socketTimeout loadBalanceHosts
  sslNegotiation`.split(/\s+/),
);

const ONE_SCHEMA = "the source may name only one schema. Give table=<schema>.<table>";
const NO_FILES = "Stet reads no files for a subscription";
const NO_REVOCATION = "Stet checks no lists of revoked certificates";

/** Unsupported parameters, each with the reason and with the values that are harmless. */
const REFUSED: ReadonlyMap<string, readonly [reason: string, ...harmless: string[]]> = new Map([
  ["gssencmode", ["Stet has no GSSAPI. Use sslmode=verify-full", "disable", "prefer"]],
  ["sslcertmode", ["Stet sends sslcert whenever the server asks for it", "allow"]],
  ["sslcrl", [NO_REVOCATION]],
  ["sslcrldir", [NO_REVOCATION]],
  ["requirepeer", ["Stet does not connect to Unix sockets"]],
  ["sslidentity", [`${NO_FILES}. Give sslcert and sslkey as PEM texts`]],
  ["passfile", [`${NO_FILES}. Give the option password`]],
  ["service", [`${NO_FILES}. Put host, user and database into the URL`]],
  ["hostaddr", ["Stet looks the host up itself. Give the address as the host"]],
  ["replication", ["Stet needs an ordinary connection", "false", "off", "no", "0"]],
  [
    "target_session_attrs",
    ["Stet needs the primary, since it deletes rows", "any", "prefer-standby", "preferPrimary"],
  ],
]);

/**
 * Matches URL parameters that request only what Stet does anyway, such as connecting to the
 * primary.
 */
const USUAL = /^(target_session_attrs=(primary|read-write|master)|channel_binding=disable)$/;

/** Other ways to write `sslmode`. */
const SSL_MODES: ReadonlyMap<string, string> = new Map([
  ...["true", "1", "require", "no-verify"].map((value) => [`ssl=${value}`, "require"] as const),
  ["ssl=false", "disable"],
  ["ssl=0", "disable"],
  ["ssl=verify-full", "verify-full"],
  ["requiressl=1", "require"],
  ["requiressl=0", "prefer"],
  ["sslaccept=strict", "verify-full"],
  ["sslaccept=accept_invalid_certs", "require"],
]);

export interface ClassifiedUrlParameters {
  /** The parameters that an outbox supports, under their standard names. */
  readonly options: SourceOptions;
  /** The names of the parameters that were ignored. */
  readonly withoutEffect: readonly string[];
}

/**
 * Separates supported parameters from those without effect, and refuses all others.
 *
 * @param isJdbc true for a JDBC URL, where `ssl=true` also verifies the certificate
 * @throws ServerError `SUBSCRIPTION_INVALID`, whose message contains no value
 */
export function classifyUrlParameters(
  parameters: SourceOptions,
  isJdbc: boolean,
): ClassifiedUrlParameters {
  const options: Record<string, string> = {};
  const withoutEffect: string[] = [];
  const modes: string[] = [];
  for (const [written, value] of Object.entries(parameters)) {
    const name = ALIASES.get(written) ?? written;
    const pair = `${name}=${value}`;
    const mode = isJdbc && pair === "ssl=true" ? "verify-full" : SSL_MODES.get(pair);
    const [reason, ...harmless] = REFUSED.get(name) ?? [];
    if (USUAL.test(pair)) continue;
    if (mode !== undefined) modes.push(mode);
    else if (OPTIONS.includes(name) || name === "schema") options[name] = value;
    else if (WITHOUT_EFFECT.has(name) || harmless.includes(value)) withoutEffect.push(written);
    else
      throw invalidSubscriptionError(
        reason ? `cannot use ${written}: ${reason}` : unknown(written, value),
      );
  }
  const { schema, sslmode: given, ...rest } = options;
  const table = rest["table"] ?? DEFAULT_TABLE;
  if (schema && table.includes(".")) withoutEffect.push("schema");
  else if (schema?.includes(",")) throw invalidSubscriptionError(ONE_SCHEMA);
  else if (schema) rest["table"] = `${schema}.${table}`;
  const sslmode = chooseMode(given === "no-verify" ? "require" : given, modes);
  return { options: { ...rest, ...(sslmode !== undefined && { sslmode }) }, withoutEffect };
}

/** Returns the strictest of the TLS modes that a URL specifies. */
function chooseMode(given: string | undefined, others: readonly string[]): string | undefined {
  const all = given === undefined ? others : [given, ...others];
  const order = ["verify-full", "verify-ca", "require", "prefer", "allow", "disable"];
  if (all.includes("disable") && all.some((mode) => order.indexOf(mode) <= 2)) {
    throw invalidSubscriptionError("the source turns TLS both on and off. Give only sslmode");
  }
  return all.toSorted((left, right) => order.indexOf(left) - order.indexOf(right))[0];
}

function unknown(name: string, value: string): string {
  if (["ssl", "requiressl", "sslaccept"].includes(name)) {
    return `cannot use this value of ${name}. Give sslmode instead`;
  }
  // Put the parameter's name into the error only if it looks like a name. Anything else may be the
  // tail of a password that was not percent-encoded.
  const isName = /^[\w.-]+$/.test(name) && /^[^@]+$/.test(value);
  const known = `only ${OPTIONS.join(", ")}`;
  if (isName) return `an outbox has no option '${name}', ${known}`;
  return `an outbox has no such option, ${known}. Percent-encode special characters in a password`;
}
