/**
 * A connection to a deployment through an HTTP proxy, opened with CONNECT (RFC 9110, 9.3.6). Writes
 * are buffered until the proxy accepts, so that TLS can start without waiting.
 */

import { connect as connectTcp, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

import type { DeploymentTarget } from "./deployment-target.ts";
import { TransportError } from "./transport.ts";

const ANSWER_BYTES_MAX = 16 * 1024;
const END_OF_HEAD = "\r\n\r\n";
const DEFAULT_PORTS: ReadonlyMap<string, number> = new Map([
  ["http:", 80],
  ["https:", 443],
]);

/**
 * The time at which each proxy last refused CONNECT to an http deployment. Some proxies (Envoy,
 * service meshes) forward HTTP/2 requests instead, which is how Restate sends them. After a
 * refusal, the transport talks to the proxy as if it were the deployment.
 */
const refusedAtMs = new Map<string, number>();
/** Time for which a refusal is remembered, since the proxy's configuration may change. */
const REFUSAL_MS = 5 * 60 * 1000;
/**
 * The number of open tunnels to http deployments, by proxy. A proxy that has one supports CONNECT,
 * so its refusal concerns only that one connection.
 */
const plainTunnelCounts = new Map<string, number>();
/** These statuses ask for credentials or for patience. */
const UNRELATED_STATUSES: ReadonlySet<number> = new Set([407, 408, 429]);

/** Returns true if the transport should talk to the proxy as if it were the deployment. */
export function isForwardingProxy(proxy: URL): boolean {
  return performance.now() - (refusedAtMs.get(proxy.host) ?? Number.NEGATIVE_INFINITY) < REFUSAL_MS;
}

/** Opens a TCP or TLS connection to the proxy itself. */
export function connectToProxy(proxy: URL): Socket {
  const host = proxy.hostname.replace(/^\[(.*)\]$/, "$1");
  const port = Number(proxy.port) || (DEFAULT_PORTS.get(proxy.protocol) ?? 80);
  return proxy.protocol === "https:"
    ? connectTls({ host, port, servername: host })
    : connectTcp({ host, port, noDelay: true });
}

/**
 * A stream that tunnels to a deployment through an HTTP proxy. It emits "connect" when the proxy
 * has accepted the CONNECT request.
 */
export class ProxyTunnel extends Duplex {
  readonly #target: DeploymentTarget;
  readonly #proxy: URL;
  readonly #carrier: Socket;
  #answer = Buffer.alloc(0);
  #isOpen = false;
  #heldWrite: (() => void) | undefined;

  constructor(target: DeploymentTarget, proxy: URL) {
    super();
    this.#target = target;
    this.#proxy = proxy;
    const carrier = connectToProxy(proxy);
    this.#carrier = carrier;
    const connected = proxy.protocol === "https:" ? "secureConnect" : "connect";
    carrier.once(connected, () => carrier.write(connectRequest(target, proxy)));
    carrier.on("data", (chunk: Buffer) => this.#receive(chunk));
    carrier.on("end", () => {
      if (this.#isOpen) this.push(null);
      else this.#refuse("closed the connection", true);
    });
    carrier.on("error", (error) => this.destroy(error));
    carrier.on("close", () => this.destroy());
  }

  /** True until the proxy has accepted; as with sockets. */
  get connecting(): boolean {
    return !this.#isOpen;
  }

  /** Sends what was written, then closes; as sockets do. */
  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.#carrier.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    const write = (): void => {
      this.#carrier.write(chunk, done);
    };
    if (this.#isOpen) write();
    else this.#heldWrite = write;
  }

  override _final(done: () => void): void {
    this.#carrier.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (this.#isOpen) this.#count(-1);
    this.#carrier.destroy();
    done(error);
  }

  #receive(chunk: Buffer): void {
    if (this.#isOpen) {
      if (!this.push(chunk)) this.#carrier.pause();
      return;
    }
    this.#answer = Buffer.concat([this.#answer, chunk]);
    const end = this.#answer.indexOf(END_OF_HEAD);
    if (end < 0) {
      if (this.#answer.length > ANSWER_BYTES_MAX) this.#refuse("sent no answer that ends", false);
      return;
    }
    const [statusLine = ""] = this.#answer.toString("latin1", 0, end).split("\r\n");
    const status = Number(/^HTTP\/1\.\d (\d{3})/.exec(statusLine)?.[1] ?? 0);
    if (status < 200 || status > 299) {
      this.#refuse(`answered "${statusLine.slice(0, 100)}"`, isAboutConnect(status));
      return;
    }
    const rest = this.#answer.subarray(end + END_OF_HEAD.length);
    this.#answer = Buffer.alloc(0);
    this.#isOpen = true;
    this.#count(1);
    this.emit("connect");
    if (rest.length > 0) this.push(rest);
    this.#heldWrite?.();
    this.#heldWrite = undefined;
  }

  #count(change: 1 | -1): void {
    const { host } = this.#proxy;
    if (!this.#target.secure)
      plainTunnelCounts.set(host, (plainTunnelCounts.get(host) ?? 0) + change);
  }

  #refuse(what: string, mayForward: boolean): void {
    const { host } = this.#proxy;
    const message = `Proxy ${host} ${what} when asked to CONNECT to ${addressOf(this.#target)}`;
    const retrySafe = mayForward && !this.#target.secure;
    if (retrySafe && !plainTunnelCounts.get(host)) refusedAtMs.set(host, performance.now());
    this.destroy(new TransportError("PROXY_REFUSED", message, { retrySafe }));
  }
}

/** True if the status may reject the CONNECT method itself. */
function isAboutConnect(status: number): boolean {
  return (status >= 400 && status < 500 && !UNRELATED_STATUSES.has(status)) || status === 501;
}

function addressOf({ host, port }: DeploymentTarget): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function connectRequest(target: DeploymentTarget, proxy: URL): string {
  const address = addressOf(target);
  const lines = [`CONNECT ${address} HTTP/1.1`, `host: ${address}`];
  if (proxy.username !== "" || proxy.password !== "") {
    const user = decodeURIComponent(proxy.username);
    const credentials = `${user}:${decodeURIComponent(proxy.password)}`;
    lines.push(`proxy-authorization: Basic ${Buffer.from(credentials).toString("base64")}`);
  }
  return `${lines.join("\r\n")}${END_OF_HEAD}`;
}
