/** Connections to the database of an outbox. */
import { isIP, type LookupFunction, Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity, type PeerCertificate } from "node:tls";
import pg from "pg";
import { errorMessage } from "#base/error-message";
import { authEnforcingClientClass } from "./authentication.ts";
import type { DatabaseServerAddress, OutboxSettings } from "./outbox-settings.ts";

/**
 * The client's timeout for a query. It exceeds the server's statement timeout, so it applies only
 * to a database that has stopped responding.
 */
const QUERY_TIMEOUT_MS = 40_000;
const KEEP_ALIVE_MS = 10_000;
/** One connection delivers rows, and the other counts the waiting rows. */
const CONNECTIONS_MAX = 2;

/**
 * For each `sslmode`, whether the first connection attempt uses TLS, and whether the second does,
 * if there is one.
 */
const USES_TLS: Readonly<Record<OutboxSettings["sslMode"], readonly boolean[]>> = {
  disable: [false],
  allow: [false, true],
  prefer: [true, false],
  require: [true],
  "verify-ca": [true],
  "verify-full": [true],
};

/** The node's rules and trust anchors for outbound connections. */
export interface OutboxNetwork {
  /**
   * Checks a host against the node's address rules, and returns the DNS lookup to use for it.
   *
   * @throws Error
   */
  guard(host: string): { readonly lookup?: LookupFunction };
  trustSystem(): void;
}

/**
 * Runs statements without any session state, so that a connection pooler can sit in between. A
 * connection that fails is dropped, and the next one resolves the host again.
 */
export class DatabaseClient {
  /** The pools with and without TLS, in the order in which `sslmode` tries them. */
  readonly #pools: readonly pg.Pool[];
  readonly #sockets = new Set<Socket>();
  #chosen: Promise<pg.Pool> | undefined;
  #hasReachedServer = false;
  #ended: Promise<unknown> | undefined;

  constructor(
    settings: OutboxSettings,
    { host, port }: DatabaseServerAddress,
    network: OutboxNetwork,
  ) {
    const { user, database, options, sslMode } = settings;
    const guard = network.guard(host);
    if (sslMode !== "disable") network.trustSystem();
    this.#pools = USES_TLS[sslMode].map((usesTls) => {
      // Set the address, user, password and TLS explicitly, so that `pg` does not take them from
      // the node's environment.
      const pool = new pg.Pool({
        host,
        port,
        user,
        database,
        password: () => options["password"] ?? "",
        ssl: usesTls && tlsOf(settings, host),
        application_name: options["application_name"] || "stet",
        ...(options["options"] && { options: options["options"] }),
        enableChannelBinding: usesTls && options["channel_binding"] !== undefined,
        Client: authEnforcingClientClass(settings.authentication, usesTls),
        max: CONNECTIONS_MAX,
        connectionTimeoutMillis: settings.connectMs,
        query_timeout: QUERY_TIMEOUT_MS,
        keepAlive: true,
        keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
        stream: () => this.#socket({ host, port, ...guard }),
      });
      // Ignore errors of idle connections. The next statement opens a new connection, or fails.
      return pool.on("error", () => undefined);
    });
  }

  /**
   * Runs SQL and returns the rows of its last statement. Without `values`, it may contain several
   * statements, which run as one transaction.
   */
  async query<Result>(sql: string, values?: readonly unknown[]): Promise<readonly Result[]> {
    this.#chosen ??= this.#choose();
    const answer = await (await this.#chosen).query(sql, values && [...values]);
    return ([answer].flat().at(-1)?.rows ?? []) as Result[];
  }

  /** Closes all connections, which also aborts running statements. */
  async close(): Promise<void> {
    this.#ended ??= Promise.all(this.#pools.map((pool) => pool.end()));
    for (const socket of this.#sockets) socket.destroy();
    await this.#ended;
  }

  /**
   * Returns the first pool whose TLS mode the server accepts. After a failure, callers open a new
   * `DatabaseClient`.
   */
  async #choose(): Promise<pg.Pool> {
    const reasons = new Set<string>();
    for (const pool of this.#pools) {
      try {
        (await pool.connect()).release();
        return pool;
      } catch (error) {
        if (!this.#hasReachedServer || this.#ended !== undefined) throw error;
        reasons.add(databaseErrorMessage(error));
      }
    }
    throw new Error([...reasons].join("; "));
  }

  /**
   * Creates a socket that uses the given DNS lookup. `pg` connects by host and port only, and has
   * no option for a lookup.
   */
  #socket(target: { host: string; port: number; lookup?: LookupFunction }): Socket {
    const socket = new Socket();
    socket.connect = () => Socket.prototype.connect.call(socket, target as never);
    this.#sockets.add(socket);
    socket.once("connect", () => {
      this.#hasReachedServer = true;
    });
    socket.once("close", () => this.#sockets.delete(socket));
    return socket;
  }
}

function tlsOf({ sslMode, options }: OutboxSettings, host: string): ConnectionOptions {
  const { sslrootcert: ca, sslcert: cert, sslkey: key, sslpassword: passphrase } = options;
  // `verify-ca` without a configured CA also checks the host name, since anyone can get a
  // certificate from a public CA. Subscriptions stored by earlier versions may have that setting.
  const checksName = sslMode === "verify-full" || (sslMode === "verify-ca" && ca === undefined);
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    ...(passphrase && { passphrase }),
    // Only a minimum of TLS 1.3 needs setting, since Node refuses versions before 1.2 anyway.
    ...(options["ssl_min_protocol_version"] === "TLSv1.3" && { minVersion: "TLSv1.3" }),
    // As in libpq, a configured CA is verified in every mode.
    rejectUnauthorized: checksName || ca !== undefined,
    checkServerIdentity: (_name, certificate) =>
      checksName ? checkName(host, certificate) : undefined,
  };
}

/**
 * Checks a certificate's name as libpq does, which also accepts an IP address among the DNS names
 * or as the common name.
 */
function checkName(host: string, certificate: PeerCertificate): Error | undefined {
  const names = certificate.subjectaltname?.split(", ") ?? [];
  const hasAddresses = names.some((name) => name.startsWith("IP Address:"));
  const isNamed =
    names.includes(`DNS:${host}`) || (!hasAddresses && certificate.subject?.CN === host);
  return isIP(host) !== 0 && isNamed ? undefined : checkServerIdentity(host, certificate);
}

/**
 * Returns an error's message for operators. A host with several addresses fails with one error per
 * address, and the first is used.
 */
export function databaseErrorMessage(error: unknown): string {
  const [first = error] = error instanceof AggregateError ? error.errors : [];
  return errorMessage(first);
}
