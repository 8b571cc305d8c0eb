import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import type { Clock } from "#base/clock";
import type { BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { ConnectionServer } from "#platform/listener/connection-server";
import { DateHeader } from "#platform/listener/date-header";
import type { IdleConnection } from "#platform/listener/idle-connection";
import type { IngressResponse } from "#platform/listener/server-exchange";
import { Http2Connection } from "./http2-connection.ts";
import type { Http2Host } from "./http2-host.ts";
import { DEFAULT_TIMEOUTS, type Http2Timeouts } from "./http2-timeouts.ts";
import { ResponseHeaderEncoder } from "./response-fields.ts";

export interface Http2ServerOptions {
  readonly onExchange: Http2Host["onExchange"];
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly concurrentStreamsMax: number;
  readonly clock: Pick<Clock, "nowMs">;
  readonly waits?: Partial<Http2Timeouts>;
}

const SWEEP_INTERVAL_MS = 1_000;

/** HTTP/2 with prior knowledge on plain sockets. */
export class Http2Server implements ConnectionServer {
  readonly #host: Http2Host;
  readonly #connections = new Set<Http2Connection>();
  #sweeper: NodeJS.Timeout | undefined;
  #isDraining = false;

  constructor({ clock, waits, ...options }: Http2ServerOptions) {
    this.#host = {
      ...options,
      fields: new ResponseHeaderEncoder(),
      date: new DateHeader(clock),
      waits: { ...DEFAULT_TIMEOUTS, ...waits },
      nowMs: () => performance.now(),
      onClosed: (connection) => this.#remove(connection),
    };
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  idle(): readonly IdleConnection[] {
    const nowMs = this.#host.nowMs();
    return [...this.#connections].flatMap((connection) => {
      const { idleSinceMs } = connection;
      if (idleSinceMs === undefined) return [];
      return [{ idleMs: nowMs - idleSinceMs, close: () => connection.closeIdle() }];
    });
  }

  accept(socket: Socket, first: Buffer, connectionInfo: ConnectionInfo | undefined): void {
    const connection = new Http2Connection(socket, connectionInfo, this.#host);
    this.#connections.add(connection);
    this.#sweeper ??= this.#startSweeper();
    connection.start(first);
    if (this.#isDraining) connection.drain();
  }

  retire(): void {
    // GOAWAY names the last stream that is served, so clients can retry later streams on another
    // node.
    this.drain();
  }

  drain(): void {
    this.#isDraining = true;
    for (const connection of this.#connections) connection.drain();
  }

  /** Sends the final GOAWAY on all connections now, whereas `drain` may wait for a response. */
  refuseStreams(): void {
    for (const connection of this.#connections) connection.refuseStreams();
  }

  abandon(response: IngressResponse): void {
    for (const connection of this.#connections) connection.abandon(response);
  }

  #remove(connection: Http2Connection): void {
    this.#connections.delete(connection);
    if (this.#connections.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  /**
   * Starts the single timer that checks the timeouts of all connections. It runs only while there
   * are connections.
   */
  #startSweeper(): NodeJS.Timeout {
    const { waits, nowMs } = this.#host;
    const intervalMs = Math.min(SWEEP_INTERVAL_MS, ...Object.values(waits));
    return setInterval(() => {
      for (const connection of this.#connections) connection.sweep(nowMs());
    }, intervalMs).unref();
  }
}
