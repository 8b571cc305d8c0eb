import { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import type { Conditions } from "#base/conditions";
import type { Logger } from "#base/logger";
import { splitCertificates } from "#security/ca/authorities";
import { findEnding } from "./chain.ts";
import { type CertificateFiles, type Credentials, readCredentials } from "./credentials.ts";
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

  /** @throws Error that names the file and what is wrong with it */
  constructor(options: CertificatesOptions) {
    this.#options = options;
    this.tools = new SeenTools(this.revocations, options.conditions);
    this.#credentials = readCredentials(options.files, (text) => options.logger.warn(text));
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
