/** Connections to the database of an outbox. */
import { type LookupFunction, Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import pg from "pg";
import type { OutboxSettings, Server } from "./outbox-settings.ts";

const CONNECT_TIMEOUT_MS = 5_000;
/** Longer than the database gives a statement: this is for a database that has gone silent. */
const QUERY_TIMEOUT_MS = 40_000;
const KEEP_ALIVE_MS = 10_000;
/** One hands over rows, one counts those that wait. */
const CONNECTIONS_MAX = 2;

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
  readonly #pool: pg.Pool;
  readonly #sockets = new Set<Socket>();
  #ended: Promise<void> | undefined;

  constructor(settings: OutboxSettings, { host, port }: Server, network: Network) {
    const { user, database, options, sslMode } = settings;
    const guard = network.guard(host);
    if (sslMode !== "disable") network.trustSystem();
    // All is given, so that the node's environment adds nothing, least of all a password.
    this.#pool = new pg.Pool({
      ...{ host, port, user, database },
      password: () => options["password"] ?? "",
      ssl: sslMode === "disable" ? false : tlsOf(settings, host),
      application_name: "stet",
      max: CONNECTIONS_MAX,
      connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
      query_timeout: QUERY_TIMEOUT_MS,
      keepAlive: true,
      keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
      stream: () => this.#socket({ host, port, ...guard }),
    });
    // An idle connection has ended; the next statement opens another, or fails.
    this.#pool.on("error", () => undefined);
  }

  /** Without values, several statements run as one transaction; the last one gives the rows. */
  async query<Result>(sql: string, values?: readonly unknown[]): Promise<readonly Result[]> {
    const answer = await this.#pool.query(sql, values && [...values]);
    return ([answer].flat().at(-1)?.rows ?? []) as Result[];
  }

  /** Also ends statements that run. */
  async close(): Promise<void> {
    this.#ended ??= this.#pool.end();
    for (const socket of this.#sockets) socket.destroy();
    await this.#ended;
  }

  /** `pg` connects by host and port alone, which leaves no place for a lookup. */
  #socket(target: { host: string; port: number; lookup?: LookupFunction }): Socket {
    const socket = new Socket();
    socket.connect = () => Socket.prototype.connect.call(socket, target as never);
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    return socket;
  }
}

function tlsOf({ sslMode, options }: OutboxSettings, host: string): ConnectionOptions {
  const { sslrootcert: ca, sslcert: cert, sslkey: key } = options;
  return {
    ...(ca && { ca }),
    ...(cert && { cert }),
    ...(key && { key }),
    // As in libpq, a given authority counts also for `require`.
    rejectUnauthorized: sslMode !== "require" || ca !== undefined,
    checkServerIdentity: (_name, certificate) =>
      sslMode === "verify-full" ? checkServerIdentity(host, certificate) : undefined,
  };
}

/** What went wrong, for operators; a host with several addresses fails with an error for each. */
export function reasonOf(error: unknown): string {
  const [first = error] = error instanceof AggregateError ? error.errors : [];
  return first instanceof Error ? first.message : String(first);
}
