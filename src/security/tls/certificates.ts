import { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import type { Logger } from "#base/logger";
import type { Conditions } from "#core/conditions/condition-table";
import { splitCertificates } from "#security/ca/authorities";
import { findEnding } from "./chain.ts";
import {
  type CertificateFiles,
  type Credentials,
  readCredentials,
  withPresentAnchors,
} from "./credentials.ts";
import { Revocations } from "./revocations.ts";
import { SeenTools } from "./seen-tools.ts";
import { isForClientsOnly } from "./trust.ts";

/** What keeping certificates takes. */
export interface CertificatesOptions {
  readonly files: CertificateFiles;
  readonly refreshIntervalMs: number;
  readonly logger: Logger;
  readonly conditions: Conditions;
}

/** The certificates of this node; files that change are read again while it runs. */
export class Certificates {
  readonly #options: CertificatesOptions;
  readonly #listeners = new Set<(credentials: Credentials) => void>();
  readonly #timer: NodeJS.Timeout;
  /** Those of others that do not count any more. */
  readonly revocations = new Revocations();
  readonly tools: SeenTools;
  #credentials: Credentials;
  /** What the log has said about the files as they are. */
  #warnings: readonly string[] = [];

  /** @throws Error that names the file and what is wrong with it */
  constructor(options: CertificatesOptions) {
    this.#options = options;
    this.tools = new SeenTools(this.revocations, options.conditions);
    this.#credentials = this.#read();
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
      const isNew = this.#use(this.#read());
      conditions.clear("CERTIFICATE_UNREADABLE");
      if (isNew) logger.info("Uses the new certificate", { file: files.certFile });
    } catch (error) {
      // It may be half written: the one before is valid still.
      conditions.report("CERTIFICATE_UNREADABLE", { detail: (error as Error).message });
      this.#use(withPresentAnchors(this.#credentials));
    }
    this.#noteExpiry();
    this.tools.review();
  }

  #read(): Credentials {
    const { files, logger } = this.#options;
    const warnings: string[] = [];
    const credentials = readCredentials(files, (text) => warnings.push(text));
    for (const text of warnings) if (!this.#warnings.includes(text)) logger.warn(text);
    this.#warnings = warnings;
    return credentials;
  }

  /** @returns whether they differ from those before */
  #use(next: Credentials): boolean {
    if (JSON.stringify(next) === JSON.stringify(this.#credentials)) return false;
    this.#endDistrusted(this.#credentials, next);
    this.#credentials = next;
    for (const listener of this.#listeners) listener(next);
    return true;
  }

  /**
   * Ends the connections of tools whose authority is no longer trusted. Those between nodes stay:
   * they began when it was, and the nodes have other certificates by now.
   */
  #endDistrusted(before: Credentials, next: Credentials): void {
    const isOf = ({ ca = [] }: Credentials) => {
      const issuers = splitCertificates(ca.join(""));
      return (raw: Buffer) => issuers.some((it) => new X509Certificate(raw).checkIssued(it));
    };
    const [wasTrusted, isTrusted] = [isOf(before), isOf(next)];
    const isDistrusted = (shown: PeerCertificate) =>
      isForClientsOnly(shown) && wasTrusted(shown.raw) && !isTrusted(shown.raw);
    this.revocations.end(isDistrusted);
    this.tools.review(isDistrusted);
  }

  #noteExpiry(): void {
    const { cert = "", ca = [] } = this.#credentials;
    const chain = splitCertificates(cert);
    const ending = findEnding(chain, splitCertificates(ca.join("")), Date.now());
    const findings = (ending === undefined ? [] : [ending]).map(({ subject, validToDate }) => {
      const whose =
        ending === chain[0] ? "" : `the authority ${subject.replaceAll("\n", ", ")} is `;
      return { detail: `${whose}valid until ${validToDate.toISOString()}` };
    });
    this.#options.conditions.replace("CERTIFICATE_EXPIRES", findings);
  }
}
