import type { Socket } from "node:net";
import type { ConnectionInfo } from "./connection-info.ts";
import type { IdleConnection } from "./idle-connection.ts";
import type { IngressResponse } from "./server-exchange.ts";

/** The HTTP version of a connection, as detected from its first bytes. */
export type HttpProtocol = "http1" | "http2";

export interface ConnectionAcceptor {
  /**
   * Takes over a connection.
   *
   * @param first bytes already read from the socket, never empty
   */
  accept(socket: Socket, first: Buffer, connection: ConnectionInfo): void;
}

export interface PortServers extends Readonly<Record<HttpProtocol, ConnectionAcceptor>> {
  /**
   * Returns idle connections that may be closed to admit new ones. If it is omitted, none are
   * closed.
   */
  idle?(): readonly IdleConnection[];
  /** Called after the port and its connections have been closed. */
  close?(): void;
}

/** Serves one protocol on accepted connections, and shuts them down gracefully. */
export interface ConnectionServer extends ConnectionAcceptor {
  /**
   * Begins a graceful shutdown: from now on, each connection closes after its next response. Idle
   * connections stay open if closing them could lose a request.
   */
  retire(): void;
  /** Closes idle connections now, and the other connections after their responses. */
  drain(): void;
  /** The number of connections that this server is serving. */
  readonly connectionCount: number;
  /** Returns the connections without a request in progress. */
  idle(): readonly IdleConnection[];
  /**
   * Sends `response` to all unfinished requests, when the server can wait no longer. Their own
   * responses are dropped.
   */
  abandon(response: IngressResponse): void;
}
