import { X509Certificate } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { operatingSystem } from "#async/operating-system";

type Environment = Readonly<Record<string, string | undefined>>;

/** Where distributions keep all trusted certificates in one file; the first that exists counts. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
/** Certificates of one folder; far more than any system has. */
const FOLDER_FILES_MAX = 10_000;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----/g;

let isDone = false;

/**
 * Lets every TLS client of this process trust what the system trusts, beside the certificates that
 * come with Node: the distribution's bundle, or what `SSL_CERT_FILE` and `SSL_CERT_DIR` name.
 *
 * Works once, at the first use of TLS. Node's own reader takes 0.3 s for it and holds up the event
 * loop; here only what Node does not know already is parsed, which usually is nothing.
 */
export function trustSystemCertificates(environment: Environment): void {
  if (isDone) return;
  isDone = true;
  const known = getCACertificates("default");
  const added = findUnknown(readSystemCertificates(environment), known).filter(isReadable);
  if (added.length > 0) setDefaultCACertificates([...known, ...added]);
}

/** Certificates that are not among the known ones, each once. */
export function findUnknown(found: readonly string[], known: readonly string[]): string[] {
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

/** A file that is missing or unreadable trusts no one. */
function readText(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** One damaged certificate must not cost all others. */
function isReadable(certificate: string): boolean {
  try {
    return new X509Certificate(certificate).raw.length > 0;
  } catch {
    return false;
  }
}

/** Line breaks differ between sources. */
function bodyOf(certificate: string): string {
  return certificate.replace(/-----[A-Z ]+-----|\s/g, "");
}
