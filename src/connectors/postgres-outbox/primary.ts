/** Finds the server of an outbox that accepts writes. */
import { DatabaseClient, databaseErrorMessage, type OutboxNetwork } from "./database.ts";
import type { DatabaseServerAddress, OutboxSettings } from "./outbox-settings.ts";

/**
 * An SQL condition that holds on a writable server. `transaction_read_only` is also on in every
 * standby.
 */
export const IS_WRITABLE_SQL = "current_setting('transaction_read_only') = 'off'";
/** An SQL expression that identifies a server, even behind a proxy or a pooler. */
export const SERVER_ID_SQL = "(extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint";

export interface PrimaryConnection {
  /** The caller must close this database. */
  readonly database: DatabaseClient;
  /**
   * Identifies the PostgreSQL server, even behind a proxy or a pooler. It is the result of
   * `SERVER_ID_SQL`.
   */
  readonly id: bigint;
}

/**
 * Returns a connection to the server that accepts writes. It queries every host on a new
 * connection, since a name or a proxy may now lead to a different server.
 * @throws Error unless exactly one server accepts writes
 */
export async function connectToPrimary(
  settings: OutboxSettings,
  network: OutboxNetwork,
  signal?: AbortSignal,
): Promise<PrimaryConnection> {
  signal?.throwIfAborted();
  const { servers } = settings;
  const opened: DatabaseClient[] = [];
  const close = (kept?: DatabaseClient) =>
    Promise.all(opened.filter((each) => each !== kept).map((each) => each.close()));
  const abort = () => void close();
  const ask = async (server: DatabaseServerAddress) => {
    const database = new DatabaseClient(settings, server, network);
    opened.push(database);
    const [status] = await database.query<{
      id: string;
      is_standby: boolean;
      is_writable: boolean;
    }>(
      `SELECT ${SERVER_ID_SQL} AS id, pg_is_in_recovery() ` +
        `AS is_standby, ${IS_WRITABLE_SQL} AS is_writable`,
    );
    if (status?.is_writable === true) return { database, id: BigInt(status.id), name: server.name };
    throw new Error(
      status?.is_standby === true
        ? "the server is a standby. Name the primary"
        : "the server is read-only. Name the primary, or turn off default_transaction_read_only",
    );
  };
  signal?.addEventListener("abort", abort);
  const answers = await Promise.allSettled(servers.map(ask));
  signal?.removeEventListener("abort", abort);
  const writable = answers.flatMap((answer) => ("value" in answer ? [answer.value] : []));
  const isClear = writable.every(({ id }) => id === writable[0]?.id) && signal?.aborted !== true;
  const found = isClear ? writable[0] : undefined;
  await close(found?.database);
  if (found !== undefined) return found;
  if (writable.length > 1) {
    const names = writable.map(({ name }) => name).join(" and ");
    throw new Error(`${names} each take writes. Stop the one that is no longer the primary`);
  }
  const reasons = answers.map((answer, index) => {
    const reason = databaseErrorMessage("reason" in answer ? answer.reason : signal?.reason);
    return servers.length === 1 ? reason : `${servers[index]?.name}: ${reason}`;
  });
  throw new Error(reasons.join("; "));
}
