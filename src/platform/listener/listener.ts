import type { Server, Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { operatingSystem } from "#async/operating-system";
import type { Conditions } from "#core/conditions/condition-table";
import { ClientConnectionCounts, clientKeyOf } from "./client-connection-counts.ts";
import {
  type ClientCertificate,
  type ConnectionInfo,
  readConnectionInfo,
} from "./connection-info.ts";
import type { HttpProtocol, PortServers } from "./connection-server.ts";
import { closeLongestIdle } from "./idle-connection.ts";
import {
  BACKLOG,
  type BoundAddress,
  type ListenAddress,
  openListeningSockets,
} from "./listening-sockets.ts";
import { connectionsMaxOf, isNearOpenFileLimit, listeningSocketsOf } from "./open-files.ts";
import { PORTS, type PortName } from "./ports.ts";
import { StartupServer } from "./startup-server.ts";

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");
/** The first byte that a TLS client sends. */
const TLS_HANDSHAKE = 0x16;
/**
 * A plain-text response, from which both TLS clients and people can see that the port has no TLS.
 */
const NO_TLS = refusalOf("This port has no TLS: use http.");
const ONLY_TLS = refusalOf("This port takes TLS only: use https.");
const TOO_MANY =
  "HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\nretry-after: 1\r\n\r\n" +
  "Too many connections from this address.\n";
const KEEP_ALIVE_PROBE_MS = 60_000;
const SHORT_TURN_MS = 1;
const SHORT_TURN_WAIT_MS = 500;
/**
 * A stopping port closes once no connection has arrived for this long, and at the latest after
 * `QUIET_WAIT_MS`.
 */
const QUIET_MS = 100;
const QUIET_WAIT_MS = 500;
const SEARCH_PAUSE_MS = 250;
/** The time within which even distant clients finish a TLS handshake. */
const HANDSHAKE_MS = 1_000;
/**
 * The most idle connections that a full listener closes at once to admit new ones, as a share of
 * its connection limit.
 */
const YIELDING_SHARE = 0.01;

/** An address on which a listener accepts connections. */
interface ListeningEndpoint {
  localPort: number | undefined;
  openCount: number;
}

/** The TLS layer of a port. */
export interface PortTls {
  /** The protocols that are refused without TLS, except on Unix sockets. */
  readonly refuses: readonly HttpProtocol[];
  /**
   * Sets the callback for completed handshakes. It gets the TLS socket, the underlying socket
   * (`carrier`), and the client's certificate.
   */
  onOpen(take: (socket: Socket, carrier: Socket, certificate?: ClientCertificate) => void): void;
  /** Takes over a connection that begins with a TLS handshake. */
  accept(socket: Socket, first: Buffer): void;
}

export interface ListenerOptions {
  readonly port: PortName;
  /** The servers of the port. This is a `StartupServer` until the node can serve requests. */
  readonly servers: PortServers;
  /**
   * The limit of open connections per address. By default it is derived from the open-file limit.
   */
  readonly connectionsMax?: number | undefined;
  /** Connections that one client may have open; no limit if left out. */
  readonly connectionsPerClientMax?: number | undefined;
  readonly conditions?: Conditions | undefined;
  /** Serves clients that begin with a TLS handshake. If it is omitted, the port has no TLS. */
  readonly tls?: PortTls | undefined;
  /** Called with the ClientHello when a client starts TLS on a port without TLS. */
  readonly onUnexpectedTls?: (hello: Buffer) => void;
  readonly onConnectionOpened?: () => void;
  readonly onConnectionClosed?: () => void;
  /**
   * Called when a connection closes before its HTTP version was detected, as the TCP checks of load
   * balancers do.
   */
  readonly onSilentEnd?: () => void;
}

/**
 * One port of the node, on any number of addresses. It accepts connections, limits their number,
 * records their `ConnectionInfo`, and passes each to the HTTP/1 or HTTP/2 server according to its
 * first bytes.
 *
 * HTTP/2 starts with a fixed preface. Anything that is not a prefix of that preface is HTTP/1.
 */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #connectionsMax: number;
  readonly #openFilesMax: number | undefined;
  readonly #accepting: Server[] = [];
  readonly #clients: ClientConnectionCounts | undefined;
  readonly #sockets = new Set<Socket>();
  /**
   * Connections whose protocol has not been detected from their first bytes yet, each with the time
   * at which it was opened.
   */
  readonly #silent = new Map<Socket, number>();
  #servers: PortServers;
  #openedCount = 0;
  #lastOpenedMs = Number.NEGATIVE_INFINITY;
  /** The connections that arrive while `stopAccepting` waits. They stay unread until it is done. */
  #unread: Socket[] | undefined;
  #searchAgainAtMs = 0;
  #whenEmpty: (() => void)[] = [];

  constructor(options: ListenerOptions) {
    this.#options = options;
    const { port, connectionsMax } = options;
    this.#openFilesMax = operatingSystem.openFilesMax();
    this.#connectionsMax = connectionsMax ?? connectionsMaxOf(port, this.#openFilesMax);
    this.#servers = options.servers;
    const { connectionsPerClientMax: perClientMax } = options;
    if (perClientMax !== undefined) this.#clients = new ClientConnectionCounts(perClientMax);
    options.tls?.onOpen((...opened) => this.#openSecured(...opened));
  }

  /**
   * The number of open connections, and how many of them have an HTTP version that is not detected
   * yet (`silent`).
   */
  get counts(): { readonly open: number; readonly silent: number } {
    return { open: this.#sockets.size, silent: this.#silent.size };
  }

  /** Starts to listen; port 0 picks one. Rejects if the address cannot be bound. */
  async listen(address: ListenAddress): Promise<BoundAddress> {
    const endpoint: ListeningEndpoint = { localPort: undefined, openCount: 0 };
    const bound = await openListeningSockets(address, {
      count: listeningSocketsOf(this.#options.port, this.#connectionsMax),
      onCreated: (server) => this.#accepting.push(server),
      onConnection: (socket) => {
        if (!this.#ensureCapacity(socket, endpoint)) socket.destroy();
        else if (!this.#admitClient(socket)) socket.end(TOO_MANY, () => socket.destroy());
        else this.#open(socket, endpoint);
      },
    });
    if ("port" in bound) endpoint.localPort = bound.port;
    return bound;
  }

  /**
   * Replaces the port's servers, and passes to them any connections that are waiting for the start.
   */
  serve(servers: PortServers): void {
    const before = this.#servers;
    this.#servers = servers;
    if (before instanceof StartupServer) before.handOver(servers);
  }

  /**
   * Stops accepting connections. Existing connections stay open.
   *
   * Closing the listening socket resets the connections in the kernel's accept queue, and Node
   * accepts only one per socket and turn. So this closes when no connection has come for a
   * while. Meanwhile it leaves new connections unread: a client that waits for its response opens
   * no further connection, so even busy clients become quiet.
   */
  async stopAccepting(): Promise<void> {
    if (this.#accepting.length === 0) return;
    const unread: Socket[] = [];
    this.#unread = unread;
    const deadlineMs = performance.now() + QUIET_WAIT_MS;
    for (;;) {
      const leftMs = Math.min(this.#lastOpenedMs + QUIET_MS, deadlineMs) - performance.now();
      if (leftMs <= 0) break;
      await sleep(leftMs);
    }
    await this.#closeServers();
    this.#unread = undefined;
    for (const socket of unread) socket.resume();
  }

  /**
   * Closes the listening sockets when the accept queue is likely empty: right after an event-loop
   * iteration without a new connection. A long iteration proves little, so a busy node waits a
   * bounded time for a short one.
   */
  async #closeServers(): Promise<void> {
    if (this.#accepting.length === 0) return;
    // Skip the rest of the current event-loop turn.
    await nextTurn();
    const deadlineMs = performance.now() + SHORT_TURN_WAIT_MS;
    for (let turn = 0; turn < BACKLOG; turn++) {
      const [openedBefore, beganMs] = [this.#openedCount, performance.now()];
      await nextTurn();
      const nowMs = performance.now();
      const isShort = nowMs - beganMs < SHORT_TURN_MS || nowMs > deadlineMs;
      if (this.#openedCount === openedBefore && isShort) break;
    }
    for (const server of this.#accepting.splice(0)) server.close();
  }

  /**
   * Closes the connections whose protocol has not been detected yet, except recently opened ones
   * that have started to send.
   */
  async dropSilent(): Promise<void> {
    // Wait two turns: after a stall, a request may have arrived that has not been read yet.
    await nextTurn();
    await nextTurn();
    const nowMs = performance.now();
    for (const [socket, sinceMs] of this.#silent) {
      const isBeginning = socket.bytesRead > 0 && nowMs - sinceMs < HANDSHAKE_MS;
      if (!isBeginning) socket.destroy();
    }
  }

  /** Resolves when no connection is left. */
  get drained(): Promise<void> {
    if (this.#sockets.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#whenEmpty.push(resolve);
    });
  }

  destroyConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Stops accepting, and drops every connection; idempotent. */
  async close(): Promise<void> {
    await this.#closeServers();
    this.destroyConnections();
    await this.drained;
    this.#servers.close?.();
  }

  /** Whether a new connection may be accepted. Closes idle connections if capacity is short. */
  #ensureCapacity(socket: Socket, { openCount }: ListeningEndpoint): boolean {
    const isFull = openCount >= this.#connectionsMax;
    if (!isFull && !isNearOpenFileLimit(socket, this.#openFilesMax)) return true;
    const { port, conditions } = this.#options;
    const { setting } = PORTS[port];
    const closed = this.#closeIdle();
    if (closed > 0) conditions?.report("CONNECTIONS_SHORT", { setting });
    else if (isFull) conditions?.report("CONNECTIONS_REFUSED", { setting });
    return closed > 0 || !isFull;
  }

  /** Counts the connection against its client's limit. Returns false if the client has too many. */
  #admitClient(socket: Socket): boolean {
    const { remoteAddress } = socket;
    if (this.#clients === undefined || remoteAddress === undefined) return true;
    const client = clientKeyOf(remoteAddress);
    if (!this.#clients.take(client)) return false;
    socket.once("close", () => this.#clients?.release(client));
    return true;
  }

  /** Closes some of the longest idle connections, and returns how many. */
  #closeIdle(): number {
    const nowMs = performance.now();
    // Do not search for idle connections again soon after finding none, since the search is slow
    // with many connections.
    if (nowMs < this.#searchAgainAtMs) return 0;
    const silent = [...this.#silent].map(([each, sinceMs]) => ({
      idleMs: nowMs - sinceMs,
      close: () => each.destroy(),
    }));
    // Close several per search, since the search gets slower with the number of connections.
    const count = Math.ceil(this.#connectionsMax * YIELDING_SHARE);
    const closed = closeLongestIdle([...silent, ...(this.#servers.idle?.() ?? [])], count);
    if (closed === 0) this.#searchAgainAtMs = nowMs + SEARCH_PAUSE_MS;
    return closed;
  }

  #open(socket: Socket, endpoint: ListeningEndpoint): void {
    this.#openedCount++;
    this.#lastOpenedMs = performance.now();
    this.#unread?.push(socket.pause());
    endpoint.openCount++;
    this.#sockets.add(socket);
    this.#options.onConnectionOpened?.();
    socket.setKeepAlive(true, KEEP_ALIVE_PROBE_MS);
    // Destroy a broken connection. Its protocol server notices through the `close` event.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#closed(socket, endpoint));
    const { localPort } = endpoint;
    this.#awaitProtocol(
      socket,
      readConnectionInfo(socket, { port: this.#options.port, localPort }),
    );
  }

  #closed(socket: Socket, endpoint: ListeningEndpoint): void {
    endpoint.openCount--;
    this.#sockets.delete(socket);
    if (this.#silent.delete(socket)) this.#options.onSilentEnd?.();
    this.#options.onConnectionClosed?.();
    if (this.#sockets.size > 0) return;
    for (const resolve of this.#whenEmpty.splice(0)) resolve();
  }

  /**
   * Detects the HTTP version of a connection after its TLS handshake. The connection counts as open
   * until the underlying socket (`carrier`) closes.
   */
  #openSecured(socket: Socket, carrier: Socket, certificate?: ClientCertificate): void {
    this.#silent.delete(carrier);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      if (this.#silent.delete(socket)) this.#options.onSilentEnd?.();
    });
    const { localPort } = socket;
    const info = readConnectionInfo(socket, { port: this.#options.port, localPort });
    this.#awaitProtocol(socket, { ...info, isEncrypted: true, certificate });
  }

  /**
   * Returns the refusal for a client that uses TLS on a port without it, or plain text where TLS is
   * required.
   */
  #refusalOf(
    received: Buffer,
    protocol: HttpProtocol,
    { isEncrypted = false, localPort }: ConnectionInfo,
  ): string | undefined {
    const { tls } = this.#options;
    if (received[0] === TLS_HANDSHAKE) return tls === undefined ? NO_TLS : undefined;
    const isLocal = localPort === undefined;
    return !isEncrypted && !isLocal && tls?.refuses.includes(protocol) ? ONLY_TLS : undefined;
  }

  #awaitProtocol(socket: Socket, connection: ConnectionInfo): void {
    this.#silent.set(socket, performance.now());
    socket.setTimeout(PORTS[connection.port].silenceMsMax, () => socket.destroy());
    let received: Buffer | undefined;
    const onEnd = (): void => {
      socket.destroy();
    };
    const onData = (chunk: Buffer): void => {
      received = received === undefined ? chunk : Buffer.concat([received, chunk]);
      const protocol = protocolOf(received);
      if (protocol === undefined) return;
      socket.off("data", onData);
      socket.off("end", onEnd);
      const { tls } = this.#options;
      const isTls = received[0] === TLS_HANDSHAKE && connection.isEncrypted !== true;
      const isHandshake = tls !== undefined && isTls;
      // A TLS connection stays in `#silent`, since its HTTP version is known only after the
      // handshake.
      if (!isHandshake) this.#silent.delete(socket);
      const refusal = this.#refusalOf(received, protocol, connection);
      if (refusal !== undefined) {
        if (isTls) this.#options.onUnexpectedTls?.(received);
        // Send the refusal, and leave the socket's timeout active in case the client does not close
        // its side.
        socket.end(refusal).resume();
        return;
      }
      socket.setTimeout(0);
      socket.removeAllListeners("timeout");
      if (isHandshake) tls.accept(socket, received);
      else this.#servers[protocol].accept(socket, received, connection);
    };
    socket.on("data", onData);
    socket.on("end", onEnd);
  }
}

function refusalOf(text: string): string {
  return `HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n${text}\n`;
}

/** Resolves after the phase of the event loop that accepts connections. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/**
 * Detects the protocol from a connection's first bytes. Returns undefined if more bytes are needed.
 */
function protocolOf(bytes: Buffer): HttpProtocol | undefined {
  const length = Math.min(bytes.length, PREFACE.length);
  if (bytes.compare(PREFACE, 0, length, 0, length) !== 0) return "http1";
  return length === PREFACE.length ? "http2" : undefined;
}
