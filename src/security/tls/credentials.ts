import type { X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import { hasIssued, splitCertificates } from "#security/ca/authorities";
import { readCertificateFile, readPrivateKeyFile } from "./certificate-files.ts";
import { certificateChainOf } from "./chain.ts";

/** The files with this node's certificate and key, and with the authorities that it trusts. */
export interface CertificateFiles {
  /** Empty if there is no certificate. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFiles: readonly string[];
}

/** The contents of the certificate files, as PEM. */
export interface TlsCredentials {
  /** Undefined, like `key`, for commands that run without a certificate. */
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** The trusted authorities, or undefined to use the system's. */
  readonly ca: readonly string[] | undefined;
  /**
   * The certificate authorities of `ca`, marked as trust anchors for OpenSSL. They are recomputed
   * when an intermediate authority expires.
   */
  readonly anchors?: readonly string[];
}

/** The purposes that OpenSSL can trust an authority for, each with its encoding (DER). */
const PURPOSES = [
  { id: "1.3.6.1.5.5.7.3.1", encoded: "06082b06010505070301" },
  { id: "1.3.6.1.5.5.7.3.2", encoded: "06082b06010505070302" },
];
const SEQUENCE = 0x30;

/**
 * Reads the files, and checks that they fit together.
 *
 * @param warn called for certificates in the files that are ignored
 * @throws Error that names the file and what is wrong with it
 */
export function readTlsCredentials(
  { certFile, keyFile, caFiles }: CertificateFiles,
  warn?: (text: string) => void,
): TlsCredentials {
  const issuers = caFiles.map((file) => readCertificateFile("tls.ca-files", file, warn));
  const ca = issuers.length === 0 ? undefined : issuers.map((each) => each.join(""));
  const trusted =
    ca === undefined ? { ca } : { ca, anchors: anchorsOf(issuers.flat(), new Date()) };
  if (certFile === "") return { cert: undefined, key: undefined, ...trusted };
  const certificates = readCertificateFile("tls.cert-file", certFile, warn);
  const privateKey = readPrivateKeyFile("tls.key-file", keyFile);
  // Authorities hand out chains in any order, and TLS needs the node's own certificate first.
  const own = certificates.find((each) => each.checkPrivateKey(privateKey));
  if (own === undefined) {
    throw new Error(`The key in "${keyFile}" is not that of the certificate in "${certFile}"`);
  }
  const cert = [...new Set([...certificateChainOf(own, certificates), ...certificates])].join("");
  const key = privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  try {
    createSecureContext({ cert, key });
  } catch (cause) {
    const { reason, message } = cause as Error & { readonly reason?: string };
    throw new Error(`TLS refuses the certificate in "${certFile}": ${reason ?? message}`, {
      cause,
    });
  }
  return { cert, key, ...trusted };
}

/**
 * Recomputes the trust anchors, so that an issuing authority that has since expired is no longer
 * trusted.
 */
export function refreshTrustAnchors(credentials: TlsCredentials): TlsCredentials {
  const { ca } = credentials;
  if (ca === undefined) return credentials;
  return { ...credentials, anchors: anchorsOf(splitCertificates(ca.join("")), new Date()) };
}

/** Converts credentials to options for `node:tls`, which accepts no undefined values. */
export function tlsOptionsOf({ cert, key, ca, anchors = ca }: TlsCredentials) {
  return {
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    ...(anchors === undefined ? {} : { ca: [...anchors] }),
  };
}

/**
 * Returns the authorities as PEM, with each intermediate CA whose issuer is not listed marked as
 * trusted. OpenSSL needs that mark to accept an intermediate without its root, since Node's servers
 * ignore `allowPartialTrustChain`. Other authorities stay unmarked, so that their issuers'
 * constraints apply.
 */
function anchorsOf(authorities: readonly X509Certificate[], now: Date): readonly string[] {
  return authorities.map((each) => {
    const isTop =
      each.ca && !each.checkIssued(each) && !authorities.some((issuer) => hasIssued(issuer, each));
    // Check the validity period here, since OpenSSL skips that check for an authority that is
    // marked as trusted.
    const isValid = each.validFromDate <= now && now < each.validToDate;
    return isTop && isValid ? markTrusted(each) : each.toString();
  });
}

/**
 * Marks an authority as trusted, like `openssl x509 -addtrust`. The mark replaces the authority's
 * own list of purposes.
 */
function markTrusted(authority: X509Certificate): string {
  const allowed = PURPOSES.filter(({ id }) => authority.keyUsage?.includes(id) ?? true);
  if (allowed.length === 0) return authority.toString();
  const list = Buffer.from(allowed.map(({ encoded }) => encoded).join(""), "hex");
  const heads = Buffer.from([SEQUENCE, list.length + 2, SEQUENCE, list.length]);
  const body = Buffer.concat([authority.raw, heads, list]).toString("base64");
  const lines = body.match(/.{1,64}/g)?.join("\n");
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}\n-----END TRUSTED CERTIFICATE-----\n`;
}
