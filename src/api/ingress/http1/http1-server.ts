import type { Socket } from "node:net";
import type { ByteBudget } from "#async/byte-budget";
import type { Clock } from "#base/clock";
import type { BodyLimits } from "#platform/listener/body-collector";
import type { ConnectionInfo } from "#platform/listener/connection-info";
import type { ConnectionServer } from "#platform/listener/connection-server";
import { DateHeader } from "#platform/listener/date-header";
import type { IdleConnection } from "#platform/listener/idle-connection";
import type { ExchangeHandler, IngressResponse } from "#platform/listener/server-exchange";
import { type ClientWaitReason, Http1Connection } from "./http1-connection.ts";

export interface Http1ServerOptions {
  readonly onExchange: ExchangeHandler;
  readonly bodies: BodyLimits;
  readonly answers: ByteBudget;
  readonly clock: Clock;
  /**
   * Milliseconds between two sweeps, which check the timeouts of all connections. All timeouts are
   * counted in sweeps.
   */
  readonly sweepIntervalMs?: number;
}

const SWEEP_INTERVAL_MS = 1_000;

/**
 * The timeout for each kind of wait for the client, in sweeps.
 *
 * The timeout between requests is long, because closing an idle connection races with the next
 * request on it, and Restate never closes idle connections. TCP keep-alive detects dead peers.
 */
const SWEEPS_MAX: Readonly<Record<ClientWaitReason, number>> = {
  request: 3_600,
  head: 60,
  body: 60,
  drain: 300,
  close: 5,
  // No timeout applies while the client waits for our response.
  presence: Number.POSITIVE_INFINITY,
};
/**
 * The shorter timeout, in timer ticks (sweeps), for a client that stops reading while the memory
 * budget for unread responses is running low.
 */
const STALLED_SWEEPS_MAX = 10;

/**
 * HTTP/1.0 and HTTP/1.1 on plain sockets: keep-alive, pipelining, chunked bodies, `100 Continue`.
 *
 * Serves only what the ingress needs: there are no upgrades, and trailers of requests are dropped.
 */
export class Http1Server implements ConnectionServer {
  readonly #options: Http1ServerOptions;
  readonly #date: DateHeader;
  readonly #connections = new Set<Http1Connection>();
  #sweeper: NodeJS.Timeout | undefined;
  #sweepCount = 0;
  #ending: "not" | "retiring" | "draining" = "not";

  constructor(options: Http1ServerOptions) {
    this.#options = options;
    this.#date = new DateHeader(options.clock);
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  idle(): readonly IdleConnection[] {
    const sweepMs = this.#options.sweepIntervalMs ?? SWEEP_INTERVAL_MS;
    return [...this.#connections]
      .filter(({ waitReason }) => waitReason === "request")
      .map((connection) => ({
        idleMs: (this.#sweepCount - connection.since) * sweepMs,
        close: () => connection.closeIdle(),
      }));
  }

  accept(socket: Socket, first: Buffer, connectionInfo: ConnectionInfo): void {
    const { onExchange, bodies, answers } = this.#options;
    const connection = new Http1Connection(socket, {
      connectionInfo,
      onExchange,
      bodies,
      answers,
      date: this.#date,
      now: () => this.#sweepCount,
      onClosed: (closed) => this.#remove(closed),
    });
    this.#connections.add(connection);
    this.#sweeper ??= this.#startSweeper();
    if (this.#ending === "retiring") connection.retire();
    connection.receive(first);
    if (this.#ending === "draining") connection.drain();
  }

  retire(): void {
    this.#ending = "retiring";
    for (const connection of this.#connections) connection.retire();
  }

  drain(): void {
    this.#ending = "draining";
    for (const connection of this.#connections) connection.drain();
  }

  abandon(response: IngressResponse): void {
    for (const connection of this.#connections) connection.abandon(response);
  }

  #remove(connection: Http1Connection): void {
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
    const intervalMs = this.#options.sweepIntervalMs ?? SWEEP_INTERVAL_MS;
    return setInterval(() => this.#sweep(), intervalMs).unref();
  }

  #sweep(): void {
    this.#sweepCount += 1;
    for (const connection of this.#connections) {
      const reason = connection.waitReason;
      if (reason === undefined) continue;
      if (reason === "presence") connection.probe();
      const isUrgent = reason === "drain" && this.#options.answers.isTight;
      const sweepsMax = isUrgent ? STALLED_SWEEPS_MAX : SWEEPS_MAX[reason];
      if (this.#sweepCount - connection.since > sweepsMax) connection.expire(reason);
    }
  }
}
