import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { systemScheduler } from "#async/timers";
import type { ClientCertificate } from "#platform/listener/connection-facts";
import { unread } from "#platform/listener/http2-connection";
import type { PortTls } from "#platform/listener/listener";
import type { Certificates } from "./certificates.ts";
import { tlsOptionsOf } from "./credentials.ts";
import type { Revocations } from "./revocations.ts";

const HANDSHAKE_MS_MAX = 10_000;

export interface TlsTerminatorOptions extends Pick<PortTls, "refuses"> {
  /** Clients show their certificate if they have one; browsers would ask people for it. */
  readonly asksForCertificate: boolean;
  /** The names in one, if they are of use to the port. */
  readonly readNames: ((connection: TLSSocket) => readonly string[] | undefined) | undefined;
  /** Told of each client whose certificate a trusted authority has issued. */
  readonly onCertified: (connection: TLSSocket) => void;
  /** Names of protocols, the preferred one first. */
  readonly protocols: readonly string[];
}

/** Speaks TLS with clients of one address; what is inside goes on as any connection. */
export class TlsTerminator implements PortTls {
  readonly refuses: PortTls["refuses"];
  readonly #server: Server;
  readonly #readNames: TlsTerminatorOptions["readNames"];
  readonly #onCertified: TlsTerminatorOptions["onCertified"];
  readonly #revocations: Revocations;

  constructor(
    certificates: Certificates,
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
      // As without TLS: a client that has sent its request may close its side, and read on.
      socket.allowHalfOpen = true;
      take(socket, carrierOf(socket), this.#followCertificate(socket));
    });
  }

  /** Closes the connection when its certificate expires, so that the client shows its new one. */
  #followCertificate(socket: TLSSocket): ClientCertificate | undefined {
    const names = this.#readNames?.(socket);
    if (names === undefined) return undefined;
    const expiresAtMs = Date.parse(socket.getPeerCertificate().valid_to);
    const timer = systemScheduler.after(expiresAtMs - Date.now(), () => socket.destroy());
    socket.once("close", () => timer.cancel());
    return { names, expiresAtMs };
  }

  /** Takes a connection that begins with TLS. */
  accept(socket: Socket, first: Buffer): void {
    this.#server.emit("connection", unread(socket, first));
  }
}

/** The connection below TLS, of which Node does not tell. */
function carrierOf(socket: TLSSocket): Socket {
  return (socket as unknown as { readonly _parent: Socket })._parent;
}
