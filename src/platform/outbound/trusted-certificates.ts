import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { operatingSystem } from "#async/operating-system";

type Environment = Readonly<Record<string, string | undefined>>;

/** The CA bundle paths of Linux distributions. The first that exists is used. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
/** At most this many files are read from a folder, which is far more than any system has. */
const FOLDER_FILES_MAX = 10_000;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----/g;

let isDone = false;

/**
 * Makes every TLS client of this process trust the system's certificates in addition to Node's: the
 * distribution's bundle, or those that `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
 *
 * It runs once, at the first use of TLS. Node's own reader blocks the event loop for 0.3 s, so this
 * parses only the certificates that Node lacks, which are usually none.
 */
export function trustSystemCertificates(environment: Environment): void {
  if (isDone) return;
  isDone = true;
  const known = getCACertificates("default");
  const added = findUnknownCertificates(readSystemCertificates(environment), known).filter(
    isReadable,
  );
  if (added.length > 0) setDefaultCACertificates([...known, ...added]);
}

/** Returns the certificates in `found` that are not in `known`, without duplicates. */
export function findUnknownCertificates(
  found: readonly string[],
  known: readonly string[],
): string[] {
  const seen = new Set(known.map(bodyOf));
  return found.filter((certificate) => {
    const body = bodyOf(certificate);
    if (seen.has(body)) return false;
    seen.add(body);
    return true;
  });
}

/** Everything that the system trusts, in PEM. */
function readSystemCertificates(environment: Environment): string[] {
  const file = environment["SSL_CERT_FILE"];
  const folders = environment["SSL_CERT_DIR"];
  if (!file && !folders && !operatingSystem.hasCertificateFiles) return getCACertificates("system");
  const texts: string[] = [];
  if (file) texts.push(readText(file));
  if (folders) for (const folder of folders.split(":")) texts.push(...readFolder(folder));
  if (!file && !folders) texts.push(BUNDLES.map(readText).find((text) => text !== "") ?? "");
  return texts.flatMap((text) => text.match(CERTIFICATE) ?? []);
}

function readFolder(folder: string): string[] {
  if (folder === "") return [];
  try {
    return readdirSync(folder)
      .slice(0, FOLDER_FILES_MAX)
      .map((name) => readText(join(folder, name)));
  } catch {
    return [];
  }
}

/** Returns the text of a file, or "" if it is missing or unreadable. */
function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/**
 * Whether a certificate can be parsed. Damaged ones are left out, since one of them would make all
 * the rest fail.
 */
function isReadable(certificate: string): boolean {
  try {
    return new X509Certificate(certificate).raw.length > 0;
  } catch {
    return false;
  }
}

/** Returns a certificate's Base64 without whitespace, since line breaks differ between sources. */
function bodyOf(certificate: string): string {
  return certificate.replace(/-----[A-Z ]+-----|\s/g, "");
}
