/** Connections to the database of an outbox. */
import { isIP, type LookupFunction, Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity, type PeerCertificate } from "node:tls";
import pg from "pg";
import { errorMessage } from "#base/error-message";
import { strictClient } from "./authentication.ts";
import type { OutboxSettings, Server } from "./outbox-settings.ts";

/** Longer than the database gives a statement: this is for a database that has gone silent. */
const QUERY_TIMEOUT_MS = 40_000;
const KEEP_ALIVE_MS = 10_000;
/** One hands over rows, one counts those that wait. */
const CONNECTIONS_MAX = 2;

/** Whether the first try to connect uses TLS, and the second if there is one. */
const USES_TLS: Readonly<Record<OutboxSettings["sslMode"], readonly boolean[]>> = {
  disable: [false],
  allow: [false, true],
  prefer: [true, false],
  require: [true],
  "verify-ca": [true],
  "verify-full": [true],
};

/** How this node reaches other machines. */
export interface Network {
  /** Checks a host against the configuration, and says how to look it up. @throws Error */
  guard(host: string): { readonly lookup?: LookupFunction };
  trustSystem(): void;
}

/**
 * Runs statements without any state of a session, so that a pooler may stand in between. A
 * connection that fails is dropped, and the next one looks up the host again.
 */
export class Database {
  /** With TLS and without, in the order in which `sslmode` tries them. */
  readonly #pools: readonly pg.Pool[];
  readonly #sockets = new Set<Socket>();
  #chosen: Promise<pg.Pool> | undefined;
  #hasReachedServer = false;
  #ended: Promise<unknown> | undefined;

  constructor(settings: OutboxSettings, { host, port }: Server, network: Network) {
    const { user, database, options, sslMode } = settings;
    const guard = network.guard(host);
    if (sslMode !== "disable") network.trustSystem();
    this.#pools = USES_TLS[sslMode].map((usesTls) => {
      // All is given, so that the node's environment adds nothing, least of all a password.
      const pool = new pg.Pool({
        ...{ host, port, user, database },
        password: () => options["password"] ?? "",
        ssl: usesTls && tlsOf(settings, host),
        application_name: options["application_name"] || "stet",
        ...(options["options"] && { options: options["options"] }),
        ...{ enableChannelBinding: usesTls && options["channel_binding"] !== undefined },
        Client: strictClient(settings.authentication, usesTls),
        max: CONNECTIONS_MAX,
        connectionTimeoutMillis: settings.connectMs,
        query_timeout: QUERY_TIMEOUT_MS,
        keepAlive: true,
        keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
        stream: () => this.#socket({ host, port, ...guard }),
      });
      // An idle connection has ended; the next statement opens another, or fails.
      return pool.on("error", () => undefined);
    });
  }

  /** Without values, several statements run as one transaction; the last one gives the rows. */
  async query<Result>(sql: string, values?: readonly unknown[]): Promise<readonly Result[]> {
    this.#chosen ??= this.#choose();
    const answer = await (await this.#chosen).query(sql, values && [...values]);
    return ([answer].flat().at(-1)?.rows ?? []) as Result[];
  }

  /** Also ends statements that run. */
  async close(): Promise<void> {
    this.#ended ??= Promise.all(this.#pools.map((pool) => pool.end()));
    for (const socket of this.#sockets) socket.destroy();
    await this.#ended;
  }

  /** The first way that the server accepts. Callers open another `Database` after a failure. */
  async #choose(): Promise<pg.Pool> {
    const reasons = new Set<string>();
    for (const pool of this.#pools) {
      try {
        (await pool.connect()).release();
        return pool;
      } catch (error) {
        if (!this.#hasReachedServer || this.#ended !== undefined) throw error;
        reasons.add(reasonOf(error));
      }
    }
    throw new Error([...reasons].join("; "));
  }

  /** `pg` connects by host and port alone, which leaves no place for a lookup. */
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
  // A public authority vouches only for a name. Earlier releases stored `verify-ca` without `ca`.
  const checksName = sslMode === "verify-full" || (sslMode === "verify-ca" && ca === undefined);
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    ...(passphrase && { passphrase }),
    // Node refuses versions before 1.2 in any case.
    ...(options["ssl_min_protocol_version"] === "TLSv1.3" && { minVersion: "TLSv1.3" }),
    // As in libpq, a given authority counts in every mode.
    rejectUnauthorized: checksName || ca !== undefined,
    checkServerIdentity: (_name, certificate) =>
      checksName ? checkName(host, certificate) : undefined,
  };
}

/** libpq also finds an IP address among the DNS names, or else as the common name. */
function checkName(host: string, certificate: PeerCertificate): Error | undefined {
  const names = certificate.subjectaltname?.split(", ") ?? [];
  const hasAddresses = names.some((name) => name.startsWith("IP Address:"));
  const isNamed =
    names.includes(`DNS:${host}`) || (!hasAddresses && certificate.subject?.CN === host);
  return isIP(host) !== 0 && isNamed ? undefined : checkServerIdentity(host, certificate);
}

/** What went wrong, for operators; a host with several addresses fails with an error for each. */
export function reasonOf(error: unknown): string {
  const [first = error] = error instanceof AggregateError ? error.errors : [];
  return errorMessage(first);
}
