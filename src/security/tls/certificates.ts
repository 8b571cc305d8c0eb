import { createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext, type PeerCertificate } from "node:tls";
import type { Conditions } from "#base/conditions";
import { decodeText } from "#base/decode-text";
import type { Logger } from "#base/logger";
import { Revocations } from "./revocations.ts";
import { SeenTools } from "./seen-tools.ts";
import { isForClientsOnly } from "./trust.ts";

/** Where the certificate of this node is, and whose signature counts on those of others. */
export interface CertificateFiles {
  /** Empty for none. */
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFiles: readonly string[];
}

/** What the files hold, as PEM. */
export interface Credentials {
  /** Undefined for commands without a certificate; so is the key. */
  readonly cert: string | undefined;
  readonly key: string | undefined;
  /** Undefined for those that the system trusts. */
  readonly ca: readonly string[] | undefined;
}

/** What keeping certificates takes. */
export interface CertificatesOptions {
  readonly files: CertificateFiles;
  readonly refreshIntervalMs: number;
  readonly logger: Logger;
  readonly conditions: Conditions;
}

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const DER_START = 0x30;
const DAY_MS = 86_400_000;
/** Certificates of some issuers are valid for 90 days, and are renewed after 60. */
const SHORT_LIFE_MS = 14 * DAY_MS;

/** The certificates of this node; files that change are read again while it runs. */
export class Certificates {
  readonly #options: CertificatesOptions;
  readonly #listeners = new Set<(credentials: Credentials) => void>();
  readonly #timer: NodeJS.Timeout;
  /** Those of others that do not count any more. */
  readonly revocations = new Revocations();
  readonly tools: SeenTools;
  #credentials: Credentials;

  /** @throws Error that names the file and what is wrong with it */
  constructor(options: CertificatesOptions) {
    this.#options = options;
    this.tools = new SeenTools(this.revocations, options.conditions);
    this.#credentials = readCredentials(options.files);
    this.#noteExpiry();
    this.#timer = setInterval(() => this.refresh(), options.refreshIntervalMs).unref();
  }

  get current(): Credentials {
    return this.#credentials;
  }

  /** Calls back with the credentials, now and whenever they change. */
  follow(listener: (credentials: Credentials) => void): void {
    this.#listeners.add(listener);
    listener(this.#credentials);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Reads the files now. */
  refresh(): void {
    const { files, logger, conditions } = this.#options;
    try {
      const next = readCredentials(files);
      conditions.clear("CERTIFICATE_UNREADABLE");
      if (JSON.stringify(next) !== JSON.stringify(this.#credentials)) {
        this.#endDistrusted(this.#credentials, next);
        this.#credentials = next;
        for (const listener of this.#listeners) listener(next);
        logger.info("Uses the new certificate", { file: files.certFile });
      }
    } catch (error) {
      // It may be half written: the one before is valid still.
      conditions.report("CERTIFICATE_UNREADABLE", { detail: (error as Error).message });
    }
    this.#noteExpiry();
    this.tools.review();
  }

  /**
   * Ends the connections of tools whose authority is no longer trusted. Those between nodes stay:
   * they began when it was, and the nodes have other certificates by now.
   */
  #endDistrusted(before: Credentials, next: Credentials): void {
    const isOf = ({ ca = [] }: Credentials) => {
      const issuers = (ca.join("").match(PEM_CERTIFICATE) ?? []).map(
        (it) => new X509Certificate(it),
      );
      return (raw: Buffer) => issuers.some((it) => new X509Certificate(raw).checkIssued(it));
    };
    const [wasTrusted, isTrusted] = [isOf(before), isOf(next)];
    const isDistrusted = (shown: PeerCertificate) =>
      isForClientsOnly(shown) && wasTrusted(shown.raw) && !isTrusted(shown.raw);
    this.revocations.end(isDistrusted);
    this.tools.review(isDistrusted);
  }

  #noteExpiry(): void {
    const { validTo } = new X509Certificate(this.#credentials.cert ?? "");
    const isShort = Date.parse(validTo) - Date.now() < SHORT_LIFE_MS;
    const finding = { detail: `valid until ${new Date(validTo).toISOString()}` };
    this.#options.conditions.replace("CERTIFICATE_EXPIRES", isShort ? [finding] : []);
  }
}

/**
 * Reads the files, and makes sure that they fit together.
 *
 * @throws Error that names the file and what is wrong with it
 */
export function readCredentials({ certFile, keyFile, caFiles }: CertificateFiles): Credentials {
  const issuers = caFiles.map((file) => readCertificates("tls.ca-files", file));
  const ca = issuers.length === 0 ? undefined : issuers;
  if (certFile === "") return { cert: undefined, key: undefined, ca };
  const cert = readCertificates("tls.cert-file", certFile);
  const key = readKey(keyFile);
  try {
    createSecureContext({ cert, key });
  } catch (cause) {
    const text = `The key in "${keyFile}" is not that of the certificate in "${certFile}"`;
    throw new Error(text, { cause });
  }
  return { cert, key, ca };
}

/** The same for `node:tls`, which takes no undefined values. */
export function tlsOptionsOf({ cert, key, ca }: Credentials) {
  return {
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    ...(ca === undefined ? {} : { ca: [...ca] }),
  };
}

/** One or more certificates as PEM; a single one may also be in the binary form (DER). */
function readCertificates(setting: string, file: string): string {
  const bytes = readFile(setting, file);
  try {
    const isBinary = bytes[0] === DER_START;
    const parts = isBinary ? [bytes] : (decodeText(bytes).match(PEM_CERTIFICATE) ?? [bytes]);
    const certificates = parts.map((part) => new X509Certificate(part).toString());
    return certificates.join("");
  } catch (cause) {
    throw new Error(`"${setting}" has no certificate that can be read: "${file}"`, { cause });
  }
}

function readKey(file: string): string {
  const text = decodeText(readFile("tls.key-file", file));
  if (/ENCRYPTED/.test(text)) {
    const text = `The key in "${file}" is encrypted. Save it without a passphrase`;
    throw new Error(`${text}: openssl pkey -in "${file}" -out node.key`);
  }
  try {
    return createPrivateKey(text).export({ type: "pkcs8", format: "pem" }) as string;
  } catch (cause) {
    throw new Error(`"tls.key-file" has no private key (PEM): "${file}"`, { cause });
  }
}

function readFile(setting: string, file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new Error(`Cannot read "${setting}", "${file}": ${code}`, { cause });
  }
}
