/**
 * Waits for the answer to a ping, and tells a blocked process from a lost one. Both HTTP/2 clients
 * use it.
 *
 * A step that blocks the event loop keeps its process from answering, but the operating system
 * still accepts connections for it. So a late ping opens a *witness*, a second connection to the
 * same address, and one to each other address of the deployment. If the first is accepted and none
 * is answered, a retry would get no further, and the streams wait. A lost machine accepts nothing.
 * Another process that answers says nothing about ours: see `TransportRequest.isPatient`.
 */

import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from "node:tls";
import { backgroundScheduler } from "#async/timers";
import type { ScheduledCall } from "#base/clock";
import { CONNECTION_PREFACE } from "#http2/protocol";
import type { DeploymentTarget } from "./deployment-target.ts";
import { zeroAsInfinity } from "./or-never.ts";
import { ProxyTunnel } from "./proxy-tunnel.ts";
import { TransportError } from "./transport.ts";

/** A ping is late after this share of its timeout. */
const LATE_SHARE = 0.25;
/** Pings share a witness for this share of the timeout, since each fills the peer's backlog. */
const SHARED_SHARE = 0.5;
const OTHER_ADDRESSES_MAX = 8;
const EMPTY_SETTINGS_FRAME = "\0\0\0\x04\0\0\0\0\0";
/** A witness carries no request and ignores what it reads, so any certificate will do. */
const WITNESS_TLS = { ALPNProtocols: ["h2"], rejectUnauthorized: false };

interface Witness {
  /** The socket is destroyed once the peer answers or closes it. */
  readonly socket: Duplex;
  /** This is the connection below TLS, or the socket itself. */
  readonly carrier: Socket | ProxyTunnel;
  answeredAtMs?: number;
}

/** The latest witness of each address, while further pings may share it. */
const witnesses = new Map<string, Witness>();

export interface PingDeadlineOptions {
  /** Zero waits without end. */
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  /** Returns when bytes last arrived. They extend the wait, since the answer may be behind them. */
  readonly heardAtMs?: () => number;
  readonly socket: () => Duplex | undefined;
  readonly addresses: () => readonly string[];
  /** This is set if the deployment is reached through a proxy. */
  readonly proxied?: { readonly target: DeploymentTarget; readonly proxy: URL } | undefined;
  /** Called after each timeout without an answer, until `stop`. */
  readonly onMissed: (error: TransportError, isBlocked: boolean) => void;
}

/** The ways on which witnesses reach a deployment. */
export type WitnessRoutes = Pick<PingDeadlineOptions, "addresses" | "proxied">;

export class PingDeadline {
  readonly #options: PingDeadlineOptions;
  readonly #timeoutMs: number;
  #sinceMs = 0;
  #timer: ScheduledCall | undefined;

  constructor(options: PingDeadlineOptions) {
    this.#options = options;
    this.#timeoutMs = zeroAsInfinity(options.timeoutMs);
  }

  start(): void {
    this.#sinceMs = this.#options.nowMs();
    this.#checkIn(LATE_SHARE * this.#timeoutMs);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #checkIn(delayMs: number, asked?: readonly Witness[]): void {
    this.#timer = backgroundScheduler.after(Math.ceil(delayMs), () => this.#check(asked));
  }

  #check(asked: readonly Witness[] | undefined): void {
    const { nowMs, heardAtMs, onMissed } = this.#options;
    const [timeoutMs, lateMs] = [this.#timeoutMs, LATE_SHARE * this.#timeoutMs];
    const silentMs = nowMs() - Math.max(heardAtMs?.() ?? 0, this.#sinceMs);
    const leftMs = timeoutMs - silentMs;
    const fresh = silentMs >= lateMs && asked === undefined && witnessesOf(this.#options);
    // A witness needs some time, even if this process was too busy to open it when it was due.
    if (fresh) this.#checkIn(Math.max(leftMs, lateMs), fresh);
    else if (silentMs < lateMs) this.#checkIn(lateMs - silentMs);
    else if (leftMs > 0) this.#checkIn(leftMs, asked);
    else {
      this.start();
      onMissed(missedPingError(timeoutMs), showsLoneBlock(asked ?? [], lateMs));
    }
  }
}

/** A process that has only just answered the witness may be about to answer the ping too. */
function showsLoneBlock([own, ...others]: readonly Witness[], justMs: number): boolean {
  if (own === undefined) return false;
  if (own.socket.destroyed) return performance.now() - (own.answeredAtMs ?? -Infinity) < justMs;
  return !own.carrier.connecting && others.every(({ answeredAtMs }) => answeredAtMs === undefined);
}

function witnessesOf(options: PingDeadlineOptions): Witness[] | undefined {
  const { socket, addresses, proxied, timeoutMs } = options;
  const pinged = (socket() ?? {}) as Partial<TLSSocket>;
  const { remoteAddress: own, remotePort: port, encrypted, servername } = pinged;
  const tls = encrypted && { ...WITNESS_TLS, servername: servername || undefined };
  if (own !== undefined && port !== undefined) {
    const hosts = [...new Set([own, ...addresses()])].slice(0, 1 + OTHER_ADDRESSES_MAX);
    return hosts.map((host) =>
      witnessOf(`${host} ${port}`, () => connect({ host, port }).unref(), timeoutMs, tls),
    );
  }
  if (proxied === undefined) return undefined;
  // A tunnel has no address, since its proxy chooses one.
  const { target, proxy } = proxied;
  const tunnel = () => new ProxyTunnel(target, proxy);
  return [witnessOf(`${target.host} ${target.port}`, tunnel, timeoutMs, tls)];
}

function witnessOf(
  address: string,
  open: () => Witness["carrier"],
  timeoutMs: number,
  tls: ConnectionOptions | undefined,
): Witness {
  const shared = witnesses.get(address);
  if (shared?.socket.destroyed === false) return shared;
  const carrier = open();
  const socket: Duplex = tls ? connectTls({ ...tls, socket: carrier }) : carrier;
  const witness: Witness = { socket, carrier };
  const close = (): void => void socket.destroy();
  socket.on("error", close).on("end", close);
  // Only an answer shows a worker, since a proxy without one also accepts and ends connections.
  socket.on("data", () => {
    witness.answeredAtMs = performance.now();
    close();
  });
  // Many servers wait for the client.
  socket.write(CONNECTION_PREFACE + EMPTY_SETTINGS_FRAME, "latin1");
  witnesses.set(address, witness);
  backgroundScheduler.after(Math.ceil(SHARED_SHARE * timeoutMs), () => witnesses.delete(address));
  backgroundScheduler.after(2 * timeoutMs, close);
  return witness;
}

function missedPingError(timeoutMs: number): TransportError {
  const message =
    `Peer did not answer a ping in ${timeoutMs} ms (http2-keep-alive-timeout): a step may have ` +
    "blocked its process, or its machine is lost. Retries wait as long as their own timeouts allow";
  return new TransportError("KEEP_ALIVE_TIMEOUT", message);
}

/** Returns the error of a connection that has not become ready in time. */
export function connectTimeoutError(socket: Duplex | undefined, timeoutMs: number): TransportError {
  const isAccepted = (socket as Partial<Socket> | undefined)?.remoteAddress !== undefined;
  const cause = isAccepted
    ? ": it accepts one but is silent, as when a step blocks its process"
    : "";
  const message = `No HTTP/2 connection to the deployment in ${timeoutMs} ms${cause}`;
  return new TransportError("CONNECT_TIMEOUT", message, { retrySafe: true });
}
