/**
 * Parses `ca.crt`, which holds one certificate authority, or two during a renewal. The first
 * authority issues certificates. This order is the only state that a renewal has.
 */
import { createPrivateKey, sign, verify, X509Certificate } from "node:crypto";

/**
 * The current step of an authority's renewal.
 * - `none`: there is one authority.
 * - `trusting`: nodes also trust a new authority, but the old one still issues certificates.
 * - `switching`: the new authority issues certificates, and the old one is still trusted.
 */
export type AuthorityRenewalStep = "none" | "trusting" | "switching";

export interface Authorities {
  readonly step: AuthorityRenewalStep;
  /** The authority that issues certificates. */
  readonly issuer: X509Certificate;
  readonly oldest: X509Certificate;
  readonly newest: X509Certificate;
  /** The cluster's one or two authorities, with the issuer first. */
  readonly all: readonly X509Certificate[];
  /** Other certificates that were added to the file. Stet preserves them. */
  readonly others: readonly X509Certificate[];
}

/** The list of authorities that nodes should trust, signed with the key of the first authority. */
export interface AuthorityAnnouncement {
  readonly authorities: string;
  readonly signature: string;
}

const NAME = "Stet authority";
const SUBJECT = new RegExp(`^CN=${NAME}(?: (\\d+))?$`);
const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const PEM_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]+-----END [A-Z ]*PRIVATE KEY-----/g;
/**
 * A prefix for the signed text, so that an announcement's signature is valid for no other purpose.
 */
const PURPOSE = "The authorities of a Stet cluster\n";
const STEPS: readonly AuthorityRenewalStep[] = ["trusting", "switching", "none"];

/**
 * Returns the name of the cluster's n-th certificate authority. Each renewal starts a new
 * generation.
 */
export function authorityName(generation: number): string {
  return generation === 1 ? NAME : `${NAME} ${generation}`;
}

/**
 * Returns an authority's generation, counted from 1, or undefined if Stet did not create the
 * authority.
 */
export function authorityGenerationOf({ subject }: X509Certificate): number | undefined {
  const found = SUBJECT.exec(subject);
  return found === null ? undefined : Number(found[1] ?? 1);
}

/**
 * Parses all certificates in a PEM text.
 * @throws Error if a certificate is damaged
 */
export function splitCertificates(pem: string): X509Certificate[] {
  return (pem.match(PEM_CERTIFICATE) ?? []).map((part) => new X509Certificate(part));
}

/** Parses `ca.crt`. Returns undefined if the text has no certificate, or a damaged one. */
export function parseAuthorities(pem = ""): Authorities | undefined {
  let certificates: readonly X509Certificate[];
  try {
    certificates = splitCertificates(pem);
  } catch {
    return undefined;
  }
  const [issuer, second, ...others] = certificates;
  if (issuer === undefined) return undefined;
  const [own, other] = [authorityGenerationOf(issuer), second && authorityGenerationOf(second)];
  if (second === undefined || own === undefined || other === undefined || own === other) {
    const rest = certificates.slice(1);
    return { step: "none", issuer, oldest: issuer, newest: issuer, all: [issuer], others: rest };
  }
  const both = { issuer, all: [issuer, second], others };
  return own < other
    ? { ...both, step: "trusting", oldest: issuer, newest: second }
    : { ...both, step: "switching", oldest: second, newest: issuer };
}

/** Finds an authority's private key in a PEM text. Returns undefined if it is missing. */
export function findAuthorityKey(authority: X509Certificate, keys = ""): string | undefined {
  const key = keys.match(PEM_KEY)?.find((each) => {
    try {
      return authority.checkPrivateKey(createPrivateKey(each));
    } catch {
      // The key is unreadable, for example because a copy was damaged.
      return false;
    }
  });
  return key && `${key}\n`;
}

export function hasIssued(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

export function signAuthorityAnnouncement(
  { all }: Authorities,
  key: string,
): AuthorityAnnouncement {
  const authorities = all.join("");
  const signature = sign("sha256", Buffer.from(PURPOSE + authorities), key).toString("base64");
  return { authorities, signature };
}

/**
 * Returns the certificate authorities in an announcement if they are a later step of the CA
 * renewal, and a CA that this node trusts has signed it. Accepting a node's signature instead would
 * let a stolen node keep itself trusted.
 */
export function verifyNewerAuthorities(
  present: Authorities,
  announced: AuthorityAnnouncement,
): Authorities | undefined {
  const text = Buffer.from(PURPOSE + announced.authorities);
  const signature = Buffer.from(announced.signature, "base64");
  const isSigned = present.all.some(({ publicKey }) =>
    verify("sha256", text, publicKey, signature),
  );
  const next = isSigned ? parseAuthorities(announced.authorities) : undefined;
  return next !== undefined && rankOf(next) > rankOf(present) ? next : undefined;
}

function rankOf({ newest, step }: Authorities): number {
  return (authorityGenerationOf(newest) ?? 0) * STEPS.length + STEPS.indexOf(step);
}
