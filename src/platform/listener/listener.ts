import { createServer, type Server, type Socket } from "node:net";
import { operatingSystem } from "#async/operating-system";
import type { Conditions } from "#core/conditions/condition-table";
import { ClientCounts, clientOf } from "./client-counts.ts";
import { type ClientCertificate, type ConnectionFacts, readFacts } from "./connection-facts.ts";
import type { PortServers, Protocol } from "./connection-server.ts";
import { closeLongestIdle } from "./idle-connection.ts";
import { areFilesShort, connectionsMaxOf } from "./open-files.ts";
import { PORTS, type PortName } from "./ports.ts";
import { WaitingRoom } from "./waiting-room.ts";

/** Where to listen: a TCP address, or the path of a Unix socket. */
export type ListenAddress =
  | {
      readonly host: string;
      readonly port: number;
      readonly reusePort?: boolean;
      /** The process may end while it listens, and while others are connected. */
      readonly isBackground?: boolean;
    }
  | { readonly path: string };

export type BoundAddress = ListenAddress;

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "latin1");
/** What a client of TLS begins with. */
const TLS_HANDSHAKE = 0x16;
/** Clients of TLS understand that none is spoken here; people who look at the bytes, too. */
const NO_TLS = refusalOf("This port has no TLS: use http.");
const ONLY_TLS = refusalOf("This port takes TLS only: use https.");
const TOO_MANY =
  "HTTP/1.1 429 Too Many Requests\r\nconnection: close\r\nretry-after: 1\r\n\r\n" +
  "Too many connections from this address.\n";
const KEEP_ALIVE_PROBE_MS = 60_000;
const BACKLOG = 1_024;
const SHORT_TURN_MS = 1;
const SHORT_TURN_WAIT_MS = 500;
const SEARCH_PAUSE_MS = 250;
/** Clients far away have finished the handshake of TLS by then. */
const HANDSHAKE_MS = 1_000;
/** Part of the connections that is closed when another one has no room, if so many are idle. */
const YIELDING_SHARE = 0.01;

/** An address on which a listener accepts connections. */
interface ListeningPlace {
  localPort: number | undefined;
  openCount: number;
}

/** How a port speaks TLS. */
export interface PortTls {
  /** What is refused without TLS, but on Unix sockets. */
  readonly refuses: readonly Protocol[];
  /**
   * Sets who takes connections whose handshake is over, each with the one that carries it, and with
   * the certificate of its client.
   */
  onOpen(take: (socket: Socket, carrier: Socket, certificate?: ClientCertificate) => void): void;
  /** Takes a connection that begins with TLS. */
  accept(socket: Socket, first: Buffer): void;
}

export interface ListenerOptions {
  readonly port: PortName;
  /** The servers of the port; a `WaitingRoom` until the node can answer. */
  readonly servers: PortServers;
  /** Connections open at once on each address, if not as many as there are files for. */
  readonly connectionsMax?: number | undefined;
  /** Connections that one client may have open; no limit if left out. */
  readonly connectionsPerClientMax?: number | undefined;
  readonly conditions?: Conditions | undefined;
  /** Speaks TLS with clients that begin so; without it, there is none. */
  readonly tls?: PortTls | undefined;
  /** A client has begun TLS with these bytes, and the port has none. */
  readonly onTlsInVain?: (hello: Buffer) => void;
  readonly onConnectionOpened?: () => void;
  readonly onConnectionClosed?: () => void;
  /** A connection has ended on which nothing was sent, as load balancers open them. */
  readonly onSilentEnd?: () => void;
}

/**
 * One port of the node, on any number of addresses: accepts connections, bounds them, notes what is
 * known of each, and hands it to HTTP/1 or HTTP/2 by its first bytes.
 *
 * HTTP/2 starts with a fixed preface; anything that is not a prefix of it is HTTP/1.
 */
export class Listener {
  readonly #options: ListenerOptions;
  readonly #connectionsMax: number;
  readonly #openFilesMax: number | undefined;
  readonly #accepting: Server[] = [];
  readonly #clients: ClientCounts | undefined;
  readonly #sockets = new Set<Socket>();
  /** Connections that have not shown their protocol, and when they were opened. */
  readonly #silent = new Map<Socket, number>();
  #servers: PortServers;
  #openedCount = 0;
  #searchAgainAtMs = 0;
  #whenEmpty: (() => void)[] = [];

  constructor(options: ListenerOptions) {
    this.#options = options;
    const { port, connectionsMax } = options;
    this.#openFilesMax = operatingSystem.openFilesMax();
    this.#connectionsMax = connectionsMax ?? connectionsMaxOf(port, this.#openFilesMax);
    this.#servers = options.servers;
    const { connectionsPerClientMax: perClientMax } = options;
    if (perClientMax !== undefined) this.#clients = new ClientCounts(perClientMax);
    options.tls?.onOpen((...opened) => this.#openSecured(...opened));
  }

  /** Connections that are open, and how many of them have not shown their protocol. */
  get counts(): { readonly open: number; readonly silent: number } {
    return { open: this.#sockets.size, silent: this.#silent.size };
  }

  /** Starts to listen; port 0 picks one. Rejects if the address cannot be bound. */
  listen(address: ListenAddress): Promise<BoundAddress> {
    const { promise, resolve, reject } = Promise.withResolvers<BoundAddress>();
    const place: ListeningPlace = { localPort: undefined, openCount: 0 };
    const isBackground = "isBackground" in address && address.isBackground === true;
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      if (isBackground) socket.unref();
      if (!this.#hasRoom(socket, place)) socket.destroy();
      else if (!this.#admitClient(socket)) socket.end(TOO_MANY, () => socket.destroy());
      else this.#open(socket, place);
    });
    server.once("error", reject);
    this.#accepting.push(server);
    if (isBackground) server.unref();
    server.listen({ ...address, backlog: BACKLOG }, () => {
      server.off("error", reject);
      const bound = server.address();
      if (bound === null || typeof bound === "string") return resolve(address);
      place.localPort = bound.port;
      resolve({ host: bound.address, port: bound.port });
    });
    return promise;
  }

  /** Lets others serve from now on, also those who wait. */
  serve(servers: PortServers): void {
    const before = this.#servers;
    this.#servers = servers;
    if (before instanceof WaitingRoom) before.handOver(servers);
  }

  /**
   * Stops accepting; connections stay. Resolves when it is done.
   *
   * The kernel resets connections that wait to be accepted, and the event loop accepts one of them
   * in each turn. So this waits for a turn that brought none, and closes right behind it. More
   * may have arrived during a long turn, so a busy node first waits a while for a short one.
   */
  async stopAccepting(): Promise<void> {
    if (this.#accepting.length === 0) return;
    // The rest of the turn in which this was called.
    await nextTurn();
    const patientUntilMs = performance.now() + SHORT_TURN_WAIT_MS;
    for (let turn = 0; turn < BACKLOG; turn++) {
      const [openedBefore, beganMs] = [this.#openedCount, performance.now()];
      await nextTurn();
      const nowMs = performance.now();
      const isShort = nowMs - beganMs < SHORT_TURN_MS || nowMs > patientUntilMs;
      if (this.#openedCount === openedBefore && isShort) break;
    }
    for (const server of this.#accepting.splice(0)) server.close();
  }

  /** Drops connections that have not shown their protocol, unless they have just begun to speak. */
  async dropSilent(): Promise<void> {
    // After a stall, a request may have arrived that was not read yet.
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
    await this.stopAccepting();
    this.destroyConnections();
    await this.drained;
    this.#servers.close?.();
  }

  /** True if another connection may stay; others that are idle are closed for it. */
  #hasRoom(socket: Socket, { openCount }: ListeningPlace): boolean {
    const isFull = openCount >= this.#connectionsMax;
    if (!isFull && !areFilesShort(socket, this.#openFilesMax)) return true;
    const { port, conditions } = this.#options;
    const { setting } = PORTS[port];
    const closed = this.#closeIdle();
    if (closed > 0) conditions?.report("CONNECTIONS_SHORT", { setting });
    else if (isFull) conditions?.report("CONNECTIONS_REFUSED", { setting });
    return closed > 0 || !isFull;
  }

  /** Counts the connection for its client, unless that has too many. */
  #admitClient(socket: Socket): boolean {
    const { remoteAddress } = socket;
    if (this.#clients === undefined || remoteAddress === undefined) return true;
    const client = clientOf(remoteAddress);
    if (!this.#clients.take(client)) return false;
    socket.once("close", () => this.#clients?.release(client));
    return true;
  }

  /** Closes some that have been idle for long; tells how many. */
  #closeIdle(): number {
    const nowMs = performance.now();
    // With many connections a search takes long, and a moment later it finds no more.
    if (nowMs < this.#searchAgainAtMs) return 0;
    const silent = [...this.#silent].map(([each, sinceMs]) => ({
      idleMs: nowMs - sinceMs,
      close: () => each.destroy(),
    }));
    // Several at once, since looking for them takes longer the more there are.
    const count = Math.ceil(this.#connectionsMax * YIELDING_SHARE);
    const closed = closeLongestIdle([...silent, ...(this.#servers.idle?.() ?? [])], count);
    if (closed === 0) this.#searchAgainAtMs = nowMs + SEARCH_PAUSE_MS;
    return closed;
  }

  #open(socket: Socket, place: ListeningPlace): void {
    this.#openedCount++;
    place.openCount++;
    this.#sockets.add(socket);
    this.#options.onConnectionOpened?.();
    socket.setKeepAlive(true, KEEP_ALIVE_PROBE_MS);
    // A connection that breaks is closed; its protocol learns that from `close`.
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#closed(socket, place));
    const { localPort } = place;
    this.#awaitProtocol(socket, readFacts(socket, { port: this.#options.port, localPort }));
  }

  #closed(socket: Socket, place: ListeningPlace): void {
    place.openCount--;
    this.#sockets.delete(socket);
    if (this.#silent.delete(socket)) this.#options.onSilentEnd?.();
    this.#options.onConnectionClosed?.();
    if (this.#sockets.size > 0) return;
    for (const resolve of this.#whenEmpty.splice(0)) resolve();
  }

  /** What was encrypted goes on as any connection does, and ends with the one below it. */
  #openSecured(socket: Socket, carrier: Socket, certificate?: ClientCertificate): void {
    this.#silent.delete(carrier);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      if (this.#silent.delete(socket)) this.#options.onSilentEnd?.();
    });
    const { localPort } = socket;
    const facts = readFacts(socket, { port: this.#options.port, localPort });
    this.#awaitProtocol(socket, { ...facts, isEncrypted: true, certificate });
  }

  /** What to say to a client that comes with or without TLS, and should not. */
  #refusalOf(
    received: Buffer,
    protocol: Protocol,
    { isEncrypted = false, localPort }: ConnectionFacts,
  ): string | undefined {
    const { tls } = this.#options;
    if (received[0] === TLS_HANDSHAKE) return tls === undefined ? NO_TLS : undefined;
    const isLocal = localPort === undefined;
    return !isEncrypted && !isLocal && tls?.refuses.includes(protocol) ? ONLY_TLS : undefined;
  }

  #awaitProtocol(socket: Socket, connection: ConnectionFacts): void {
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
      // What is spoken shows behind the handshake.
      if (!isHandshake) this.#silent.delete(socket);
      const refusal = this.#refusalOf(received, protocol, connection);
      if (refusal !== undefined) {
        if (isTls) this.#options.onTlsInVain?.(received);
        // Its time limit stays, for clients that do not close their side.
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

/** Resolves behind the phase of the event loop that accepts connections. */
function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** The protocol that a connection begins with; undefined while that is open. */
function protocolOf(bytes: Buffer): Protocol | undefined {
  const length = Math.min(bytes.length, PREFACE.length);
  if (bytes.compare(PREFACE, 0, length, 0, length) !== 0) return "http1";
  return length === PREFACE.length ? "http2" : undefined;
}
