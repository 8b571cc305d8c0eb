import type { PeerCertificate, TLSSocket } from "node:tls";
import { namesOf } from "./trust.ts";

/** Certificates with this name that are not to be trusted any more. */
export interface Revocation {
  readonly name: string;
  /** Those that were issued later are valid. */
  readonly atMs: number;
}

/** Ends encrypted connections whose other end shows a revoked certificate, at once. */
export class Revocations {
  readonly #open = new Map<TLSSocket, PeerCertificate>();
  #revoked: readonly Revocation[] = [];

  /** Follows a connection whose handshake is over; false if that was its end. */
  admit(connection: TLSSocket): boolean {
    const certificate = connection.getPeerCertificate();
    // Without a certificate, it is an empty object.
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

  /** Ends the connections whose other end has shown such a certificate. */
  end(fits: (certificate: PeerCertificate) => boolean): void {
    for (const [connection, certificate] of this.#open) {
      if (fits(certificate)) connection.destroy();
    }
  }

  isRevoked(certificate: PeerCertificate): boolean {
    if (this.#revoked.length === 0) return false;
    const names = new Set(namesOf(certificate).map((name) => name.toLowerCase()));
    const fromMs = Date.parse(certificate.valid_from);
    return this.#revoked.some(({ name, atMs }) => names.has(name.toLowerCase()) && fromMs <= atMs);
  }
}
