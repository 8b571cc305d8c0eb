import type { Socket } from "node:net";
import type { ConnectionFacts } from "./connection-facts.ts";
import type { IdleConnection } from "./idle-connection.ts";
import type { IngressResponse } from "./server-exchange.ts";

/** What a connection begins with. */
export type Protocol = "http1" | "http2";

export interface ConnectionTaker {
  /**
   * Takes over a connection.
   *
   * @param first bytes already read from the socket, never empty
   */
  accept(socket: Socket, first: Buffer, connection: ConnectionFacts): void;
}

export interface PortServers extends Readonly<Record<Protocol, ConnectionTaker>> {
  /** Connections that may be closed to make room for others; without it, none. */
  idle?(): readonly IdleConnection[];
  /** The port is closed, and so are its connections. */
  close?(): void;
}

/** Speaks one protocol on connections, and leaves them in good order. */
export interface ConnectionServer extends ConnectionTaker {
  /** From now on answers end their connections. Idle ones stay if a request may be lost on them. */
  retire(): void;
  /** Tells clients to go away: idle connections are closed now, others after their responses. */
  drain(): void;
  /** Connections that it speaks on. */
  readonly connectionCount: number;
  /** Those on which nothing is under way. */
  idle(): readonly IdleConnection[];
  /** Answers what is still under way, for the server cannot wait; later answers are dropped. */
  abandon(response: IngressResponse): void;
}
