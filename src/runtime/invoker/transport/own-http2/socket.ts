/** Opens the TCP or TLS socket of an HTTP/2 connection, directly or through a proxy. */

import { connect as connectTcp, isIP, type OnReadOpts } from "node:net";
import type { Duplex } from "node:stream";
import {
  connect as connectTls,
  createSecureContext,
  rootCertificates,
  type SecureContext,
  type TLSSocket,
} from "node:tls";

import type { ByteSocket } from "#http2/socket-writer";
import { checkedDnsLookupOption, type LookupOption } from "../address-guard.ts";
import type { DeploymentTarget } from "../deployment-target.ts";
import { connectToProxy, isForwardingProxy, ProxyTunnel } from "../proxy-tunnel.ts";
import { describeNetworkError, TransportError } from "../transport.ts";
import type { TransportOptions } from "../transport-options.ts";

/** All connections read into this buffer, since each read is handled before the next. */
const READ_BUFFER = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * The callbacks that a socket makes to its HTTP/2 connection. There are none for "error" and
 * "close": the connection listens for those events directly.
 */
export interface SocketHooks {
  readonly onRead: (buffer: Buffer, bytes: number) => void;
  /** Called when connected, after TLS and ALPN. `error` is set if the connection is unusable. */
  readonly onConnect: (error?: TransportError) => void;
}

/**
 * Starts to connect to a deployment. Without a proxy, reads bypass Node's streams and go through
 * one reused buffer.
 */
export function openSocket(
  target: DeploymentTarget,
  options: TransportOptions,
  hooks: SocketHooks,
  lookup: LookupOption,
): ByteSocket {
  const proxy = options.proxies.proxyFor(target);
  if (target.secure) {
    const onread = proxy === undefined ? { onread: directReads(hooks) } : {};
    const socket = openTls(target, options, { ALPNProtocols: ["h2"], ...onread }, lookup);
    if (proxy !== undefined) readFrom(socket, hooks);
    socket.once("secureConnect", () => hooks.onConnect(alpnError(socket)));
    return socket;
  }
  const { host, port } = target;
  const socket =
    proxy === undefined
      ? connectTcp({ host, port, noDelay: true, onread: directReads(hooks), ...lookup })
      : readFrom(openPlainViaProxy(target, proxy), hooks);
  socket.once("connect", () => hooks.onConnect());
  return socket;
}

/**
 * Opens a connection to an http deployment through a proxy. The socket emits "connect" when it is
 * ready.
 */
export function openPlainViaProxy(target: DeploymentTarget, proxy: URL): ByteSocket {
  return isForwardingProxy(proxy) ? connectToProxy(proxy) : new ProxyTunnel(target, proxy);
}

/** Starts a TLS connection to an https deployment, through its proxy if it has one. */
export function openTls(
  target: DeploymentTarget,
  options: TransportOptions,
  more: { readonly ALPNProtocols: string[]; readonly onread?: OnReadOpts },
  lookup = checkedDnsLookupOption(options.addresses),
): TLSSocket {
  const proxy = options.proxies.proxyFor(target);
  const { host, port } = target;
  const way =
    proxy === undefined
      ? { port, noDelay: true, ...lookup }
      : { socket: new ProxyTunnel(target, proxy) };
  // Without `host`, Node would check the certificate of a tunnelled IP address against "localhost".
  return connectTls({ ...tlsOptions(target, options), ...more, ...way, host });
}

function directReads(hooks: SocketHooks): OnReadOpts {
  return {
    buffer: READ_BUFFER,
    callback: (bytes, buffer) => {
      hooks.onRead(buffer as Buffer, bytes);
      return true;
    },
  };
}

function readFrom<T extends Duplex>(socket: T, hooks: SocketHooks): T {
  socket.on("data", (chunk: Buffer) => hooks.onRead(chunk, chunk.length));
  return socket;
}

/** Caches TLS contexts, since parsing about a hundred certificates takes 30 ms. */
const contexts = new WeakMap<TransportOptions["tls"], SecureContext>();

/** TLS settings that every transport shares. */
export function tlsOptions(
  target: DeploymentTarget,
  { tls }: TransportOptions,
): { servername?: string; secureContext?: SecureContext; rejectUnauthorized?: boolean } {
  const { certificateAuthorities, rejectUnauthorized } = tls;
  let secureContext = contexts.get(tls);
  if (secureContext === undefined && certificateAuthorities !== undefined) {
    secureContext = createSecureContext({ ca: [...rootCertificates, ...certificateAuthorities] });
    contexts.set(tls, secureContext);
  }
  return {
    ...(isIP(target.host) === 0 ? { servername: target.host } : {}),
    ...(secureContext === undefined ? {} : { secureContext }),
    ...(rejectUnauthorized === undefined ? {} : { rejectUnauthorized }),
  };
}

function alpnError(socket: TLSSocket): TransportError | undefined {
  if (socket.alpnProtocol === "h2") return undefined;
  const message = "Deployment does not offer HTTP/2 over TLS; register it with use_http_11";
  return new TransportError("ALPN_MISMATCH", message, { retrySafe: true });
}

/** Returns the error for the streams of a closed socket. `cause` is the socket's last error. */
export function closedSocketError(cause: Error | undefined, isConnecting: boolean): TransportError {
  if (cause instanceof TransportError) return cause;
  const detail = cause === undefined ? "peer closed it" : describeNetworkError(cause);
  const code = isConnecting ? "CONNECT_FAILED" : "CONNECTION_LOST";
  const message = isConnecting
    ? `Connection to the deployment could not be opened: ${detail}`
    : `Connection to the deployment was lost: ${detail}`;
  return new TransportError(code, message, { retrySafe: isConnecting, cause });
}
