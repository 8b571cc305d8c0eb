import type { PeerCertificate, TLSSocket } from "node:tls";
import { certificateNamesOf } from "./trust.ts";

/** A revocation of the certificates with this name. */
export interface Revocation {
  readonly name: string;
  /** Certificates issued after this time are valid. */
  readonly atMs: number;
}

/** Immediately closes the TLS connections whose peer has a revoked certificate. */
export class RevocationEnforcer {
  readonly #open = new Map<TLSSocket, PeerCertificate>();
  #revoked: readonly Revocation[] = [];

  /**
   * Tracks a connection after its handshake. If its certificate is revoked, closes it and returns
   * false.
   */
  admit(connection: TLSSocket): boolean {
    const certificate = connection.getPeerCertificate();
    // If the peer has no certificate, Node returns an empty object.
    if (certificate.subject === undefined) return true;
    if (this.isRevoked(certificate)) {
      connection.destroy();
      return false;
    }
    this.#open.set(connection, certificate);
    connection.once("close", () => this.#open.delete(connection));
    return true;
  }

  update(revoked: readonly Revocation[]): void {
    this.#revoked = revoked;
    this.end((certificate) => this.isRevoked(certificate));
  }

  /** Closes the connections whose peer certificate matches. */
  end(fits: (certificate: PeerCertificate) => boolean): void {
    for (const [connection, certificate] of this.#open) {
      if (fits(certificate)) connection.destroy();
    }
  }

  isRevoked(certificate: PeerCertificate): boolean {
    if (this.#revoked.length === 0) return false;
    const names = new Set(certificateNamesOf(certificate).map((name) => name.toLowerCase()));
    const fromMs = Date.parse(certificate.valid_from);
    return this.#revoked.some(({ name, atMs }) => names.has(name.toLowerCase()) && fromMs <= atMs);
  }
}
