/**
 * What `ca.crt` says: it has one authority, or two while a renewal is under way. The first one
 * issues certificates. That order is all the state that a renewal has.
 */
import { createPrivateKey, sign, verify, X509Certificate } from "node:crypto";

/**
 * - `none`: there is one authority.
 * - `trusting`: nodes trust a new one as well, and the old one still issues.
 * - `switching`: the new one issues, and the old one is still trusted.
 */
export type RenewalStep = "none" | "trusting" | "switching";

export interface Authorities {
  readonly step: RenewalStep;
  /** The one that issues certificates. */
  readonly issuer: X509Certificate;
  readonly oldest: X509Certificate;
  readonly newest: X509Certificate;
  /** The issuer first. */
  readonly all: readonly X509Certificate[];
  /** What somebody else has added to the file; it stays there. */
  readonly others: readonly X509Certificate[];
}

/** The authorities that nodes are to trust, signed with the key of the first one. */
export interface Announcement {
  readonly authorities: string;
  readonly signature: string;
}

const NAME = "Stet authority";
const SUBJECT = new RegExp(`^CN=${NAME}(?: (\\d+))?$`);
const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const PEM_KEY = /-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]+-----END [A-Z ]*PRIVATE KEY-----/g;
/** Keeps a signature of an announcement from being one of anything else. */
const PURPOSE = "The authorities of a Stet cluster\n";
const STEPS: readonly RenewalStep[] = ["trusting", "switching", "none"];

/** The name of the authority with this number. */
export function authorityName(generation: number): string {
  return generation === 1 ? NAME : `${NAME} ${generation}`;
}

/** Counts the authorities of a cluster from 1; undefined for one that no cluster has created. */
export function generationOf({ subject }: X509Certificate): number | undefined {
  const found = SUBJECT.exec(subject);
  return found === null ? undefined : Number(found[1] ?? 1);
}

/** @throws Error if one of them is damaged */
export function splitCertificates(pem: string): X509Certificate[] {
  return (pem.match(PEM_CERTIFICATE) ?? []).map((part) => new X509Certificate(part));
}

/** Undefined if the text has no certificate, or a damaged one. */
export function readAuthorities(pem = ""): Authorities | undefined {
  let certificates: readonly X509Certificate[];
  try {
    certificates = splitCertificates(pem);
  } catch {
    return undefined;
  }
  const [issuer, second, ...others] = certificates;
  if (issuer === undefined) return undefined;
  const [own, other] = [generationOf(issuer), second && generationOf(second)];
  if (second === undefined || own === undefined || other === undefined || own === other) {
    const rest = certificates.slice(1);
    return { step: "none", issuer, oldest: issuer, newest: issuer, all: [issuer], others: rest };
  }
  const both = { issuer, all: [issuer, second], others };
  return own < other
    ? { ...both, step: "trusting", oldest: issuer, newest: second }
    : { ...both, step: "switching", oldest: second, newest: issuer };
}

/** The key of an authority among those in a text; undefined if it is not there. */
export function findKey(authority: X509Certificate, keys = ""): string | undefined {
  const key = keys.match(PEM_KEY)?.find((each) => {
    try {
      return authority.checkPrivateKey(createPrivateKey(each));
    } catch {
      // A copy that was damaged, for example.
      return false;
    }
  });
  return key && `${key}\n`;
}

export function hasIssued(authority: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(authority) && certificate.verify(authority.publicKey);
}

export function announce({ all }: Authorities, key: string): Announcement {
  const authorities = all.join("");
  const signature = sign("sha256", Buffer.from(PURPOSE + authorities), key).toString("base64");
  return { authorities, signature };
}

/**
 * The authorities of an announcement, if they are a later step and an authority that the node
 * trusts has signed them. Being a node is not enough: a stolen one could never be locked out.
 */
export function readLater(present: Authorities, announced: Announcement): Authorities | undefined {
  const text = Buffer.from(PURPOSE + announced.authorities);
  const signature = Buffer.from(announced.signature, "base64");
  const isSigned = present.all.some(({ publicKey }) =>
    verify("sha256", text, publicKey, signature),
  );
  const next = isSigned ? readAuthorities(announced.authorities) : undefined;
  return next !== undefined && rankOf(next) > rankOf(present) ? next : undefined;
}

function rankOf({ newest, step }: Authorities): number {
  return (generationOf(newest) ?? 0) * STEPS.length + STEPS.indexOf(step);
}
