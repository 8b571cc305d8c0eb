/** Reads the source and the options of an outbox subscription. */
import { revealSecretOptions } from "#base/secret-options";
import { invalidSubscriptionError } from "#connectors/subscriptions/sink";
import type { NewSubscription, SourceOptions } from "#connectors/subscriptions/source";
import { type AuthenticationRules, parseAuthMethods } from "./authentication.ts";
import { classifyUrlParameters, PEM_OPTIONS } from "./parameters.ts";
import { type DatabaseServerAddress, parseDatabaseUrl } from "./source-url.ts";
import { DEFAULT_TABLE, quoteTable, TABLE_NAME_RULE } from "./table-definition.ts";

export type { DatabaseServerAddress };

const SSL_MODES = ["disable", "allow", "prefer", "require", "verify-ca", "verify-full"] as const;
const CHOICES = {
  channel_binding: ["disable", "prefer", "require"],
  ssl_min_protocol_version: ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"],
};
/** The value of `sslrootcert` that selects the system's trusted CAs. */
const SYSTEM = "system";
const POLL_MS = { usual: 100, min: 10, max: 60_000 };
const CONNECT_S = { usual: 5, max: 60 };
const LOOPBACK = /^(localhost|127\.\d+\.\d+\.\d+|::1)$/;

export interface OutboxSettings {
  /** The source URL, without secrets and options. */
  readonly source: string;
  readonly options: SourceOptions;
  /** Messages for the user about parameters that were dropped because they have no effect. */
  readonly notes: readonly string[];
  /** One of these servers has to be the primary. */
  readonly servers: readonly DatabaseServerAddress[];
  readonly user: string;
  readonly database: string;
  /** The table's name as the user wrote it. `table` is the same name, quoted for SQL. */
  readonly tableName: string;
  readonly table: string;
  readonly sslMode: (typeof SSL_MODES)[number];
  readonly authentication: AuthenticationRules;
  readonly connectMs: number;
  readonly pollMs: number;
}

/**
 * Parses and validates a subscription's settings. Options may also appear in the URL, as in any
 * connection string, and are moved from there into `options`.
 *
 * @throws ServerError `SUBSCRIPTION_INVALID`, whose message contains no value that may be a secret
 */
export function parseOutboxSettings(
  wanted: Pick<NewSubscription, "source" | "options">,
): OutboxSettings {
  const { address, parameters, ...location } = parseDatabaseUrl(
    wanted.source,
    revealSecretOptions(wanted.options),
  );
  const sorted = classifyUrlParameters(parameters, wanted.source.startsWith("jdbc:"));
  const given = sorted.options;
  checkValues(given);
  const { sslrootcert: root, ...others } = given;
  const needsBinding = given["channel_binding"] === "require";
  const isLocal = location.servers.every(({ host }) => LOOPBACK.test(host));
  const localMode = needsBinding || given["ssl_min_protocol_version"] ? "require" : "disable";
  const {
    table: tableName = DEFAULT_TABLE,
    sslmode = isLocal && root !== SYSTEM ? localMode : "verify-full",
    ...rest
  }: SourceOptions = root === SYSTEM ? others : given;
  const table = quoteTable(tableName);
  if (table === undefined) throw invalidSubscriptionError(TABLE_NAME_RULE);
  const sslMode = SSL_MODES.find((mode) => mode === sslmode);
  if (sslMode === undefined) {
    throw invalidSubscriptionError(`sslmode must be one of ${SSL_MODES.join(", ")}`);
  }
  if (root === SYSTEM && sslMode !== "verify-full") {
    throw invalidSubscriptionError(`sslrootcert=${SYSTEM} needs sslmode=verify-full`);
  }
  const pollMs = Number(rest["poll.interval.ms"] ?? POLL_MS.usual);
  if (!(pollMs >= POLL_MS.min && pollMs <= POLL_MS.max)) {
    throw invalidSubscriptionError(
      `poll.interval.ms must be from ${POLL_MS.min} to ${POLL_MS.max}`,
    );
  }
  return {
    ...location,
    tableName,
    table,
    sslMode,
    pollMs,
    source: `${address}?table=${tableName}`,
    options: { ...rest, sslmode },
    notes: sorted.withoutEffect.map((name) => `The parameter ${name} has no effect`),
    authentication: { methods: parseAuthMethods(rest["require_auth"]), needsBinding },
    connectMs: 1_000 * readConnectSeconds(rest["connect_timeout"]),
  };
}

function readConnectSeconds(text = `${CONNECT_S.usual}`): number {
  if (!/^-?\d+$/.test(text))
    throw invalidSubscriptionError("connect_timeout must be whole seconds");
  // For psql, 0 and less mean no limit. Stet uses its maximum instead.
  return Number(text) > 0 ? Math.min(Number(text), CONNECT_S.max) : CONNECT_S.max;
}

function checkValues(options: SourceOptions): void {
  for (const name of PEM_OPTIONS) {
    const value = options[name];
    if (value === undefined || (name === "sslrootcert" && value === SYSTEM)) continue;
    if (!value.includes("-----BEGIN ")) {
      throw invalidSubscriptionError(`${name} must be the PEM text itself, not the name of a file`);
    }
  }
  for (const [name, choices] of Object.entries(CHOICES)) {
    const value = options[name];
    if (value !== undefined && !choices.includes(value)) {
      throw invalidSubscriptionError(`${name} must be one of ${choices.join(", ")}`);
    }
  }
  // A NUL would end the value in the startup message, and so inject another setting.
  if (`${options["options"]}${options["application_name"]}`.includes("\0")) {
    throw invalidSubscriptionError(
      "options and application_name cannot contain the character zero",
    );
  }
}
