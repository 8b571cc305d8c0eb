import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { systemScheduler } from "#async/timers";
import type { ClientCertificate } from "#platform/listener/connection-info";
import { pushBackReadBytes } from "#platform/listener/http2-connection";
import type { PortTls } from "#platform/listener/listener";
import type { NodeCertificates } from "./certificates.ts";
import { tlsOptionsOf } from "./credentials.ts";
import type { RevocationEnforcer } from "./revocations.ts";

const HANDSHAKE_MS_MAX = 10_000;

export interface TlsTerminatorOptions extends Pick<PortTls, "refuses"> {
  /** Whether to request a client certificate. Browsers then prompt the user for one. */
  readonly asksForCertificate: boolean;
  /** Reads the names in a client certificate. It is undefined if the port does not use them. */
  readonly readNames: ((connection: TLSSocket) => readonly string[] | undefined) | undefined;
  /** Called for each client whose certificate a trusted authority has issued and not revoked. */
  readonly onCertified: (connection: TLSSocket) => void;
  /** The ALPN protocol names, in order of preference. */
  readonly protocols: readonly string[];
}

/**
 * Terminates TLS for the clients of one address, and passes each decrypted connection on like a
 * plain one.
 */
export class TlsTerminator implements PortTls {
  readonly refuses: PortTls["refuses"];
  readonly #server: Server;
  readonly #readNames: TlsTerminatorOptions["readNames"];
  readonly #onCertified: TlsTerminatorOptions["onCertified"];
  readonly #revocations: RevocationEnforcer;

  constructor(
    certificates: NodeCertificates,
    { asksForCertificate, refuses, protocols, readNames, onCertified }: TlsTerminatorOptions,
  ) {
    this.refuses = refuses;
    this.#readNames = readNames;
    this.#onCertified = onCertified;
    this.#revocations = certificates.revocations;
    this.#server = createServer({
      ALPNProtocols: [...protocols],
      handshakeTimeout: HANDSHAKE_MS_MAX,
      requestCert: asksForCertificate,
      rejectUnauthorized: false,
    });
    certificates.follow((credentials) => {
      this.#server.setSecureContext(tlsOptionsOf(credentials));
    });
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  onOpen(take: Parameters<PortTls["onOpen"]>[0]): void {
    this.#server.on("secureConnection", (socket) => {
      if (!this.#revocations.admit(socket)) return;
      if (socket.authorized) this.#onCertified(socket);
      // As without TLS, a client may close its side after sending its request, and keep reading.
      socket.allowHalfOpen = true;
      take(socket, carrierOf(socket), this.#followCertificate(socket));
    });
  }

  /**
   * Returns the client's certificate, and closes the connection when that expires, so that the
   * client reconnects with its new one.
   */
  #followCertificate(socket: TLSSocket): ClientCertificate | undefined {
    const names = this.#readNames?.(socket);
    if (names === undefined) return undefined;
    const expiresAtMs = Date.parse(socket.getPeerCertificate().valid_to);
    const timer = systemScheduler.after(expiresAtMs - Date.now(), () => socket.destroy());
    socket.once("close", () => timer.cancel());
    return { names, expiresAtMs };
  }

  /** Accepts a connection whose first bytes are a TLS handshake. */
  accept(socket: Socket, first: Buffer): void {
    this.#server.emit("connection", pushBackReadBytes(socket, first));
  }
}

/** Returns the socket underneath TLS, which Node does not expose publicly. */
function carrierOf(socket: TLSSocket): Socket {
  return (socket as unknown as { readonly _parent: Socket })._parent;
}
