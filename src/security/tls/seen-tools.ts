import type { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import type { Conditions } from "#core/conditions/condition-table";
import type { RevocationEnforcer } from "./revocations.ts";
import { certificateNamesOf, isForClientsOnly } from "./trust.ts";

interface Seen {
  readonly certificate: PeerCertificate;
  readonly lacksRole: boolean;
}

const SEEN_MAX = 1_000;
const NAMED_MAX = 20;

/**
 * Tracks the certificates that tools have presented to this node since it started. No authority
 * keeps a list of what it issued, so this is how the cluster finds the certificates that need
 * replacing.
 */
export class SeenToolCertificates {
  readonly #revocations: Pick<RevocationEnforcer, "isRevoked">;
  readonly #conditions: Conditions;
  /** The client certificates seen so far, by fingerprint, oldest first. */
  readonly #seen = new Map<string, Seen>();

  constructor(revocations: Pick<RevocationEnforcer, "isRevoked">, conditions: Conditions) {
    this.#revocations = revocations;
    this.#conditions = conditions;
  }

  /** Records a certificate that a port has accepted, unless it belongs to a node. */
  note(certificate: PeerCertificate, lacksRole: boolean): void {
    if (!lacksRole && !isForClientsOnly(certificate)) return;
    const before = this.#seen.get(certificate.fingerprint256);
    if (before !== undefined && (before.lacksRole || !lacksRole)) return;
    this.#seen.set(certificate.fingerprint256, { certificate, lacksRole });
    const [oldest = ""] = this.#seen.keys();
    if (this.#seen.size > SEEN_MAX) this.#seen.delete(oldest);
    this.review();
  }

  /** Forgets the certificates that are no longer accepted, and reports those without a role. */
  review(isDistrusted: (certificate: PeerCertificate) => boolean = () => false): void {
    for (const [key, { certificate }] of this.#seen) {
      const isOver = Date.parse(certificate.valid_to) < Date.now() || isDistrusted(certificate);
      if (isOver || this.#revocations.isRevoked(certificate)) this.#seen.delete(key);
    }
    const names = this.#names(({ lacksRole }) => lacksRole);
    const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
    const detail = names.slice(0, NAMED_MAX).join(", ") + more;
    this.#conditions.replace("CERTIFICATE_WITHOUT_ROLE", names.length === 0 ? [] : [{ detail }]);
  }

  /** Returns the names of the tools that have presented a certificate of this authority. */
  issuedBy(authority: X509Certificate): readonly string[] {
    // Comparing names is enough, since the authorities that a cluster trusts at one time have
    // different names.
    return this.#names(({ certificate }) => `CN=${certificate.issuer?.CN}` === authority.subject);
  }

  #names(fits: (seen: Seen) => boolean): readonly string[] {
    const fitting = [...this.#seen.values()].filter(fits);
    return [
      ...new Set(fitting.map(({ certificate }) => certificateNamesOf(certificate)[0] ?? "")),
    ].sort();
  }
}
