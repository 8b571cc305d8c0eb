import { X509Certificate } from "node:crypto";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Logger } from "#base/logger";
import type { AccessFolder } from "./access-folder.ts";

export interface CertificateRenewerOptions {
  readonly folder: AccessFolder;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  /** Renews the certificate on whichever node has the authority's key. */
  renew(certificate: string): Promise<string>;
}

const HOUR_MS = 3_600_000;
/** A short-lived certificate is checked this many times during its lifetime. */
const CHECKS_PER_LIFETIME = 30;

/** Renews the certificate of this node after two thirds of its life. */
export class CertificateRenewer {
  readonly #options: CertificateRenewerOptions;
  #next: ScheduledCall | undefined;
  #isClosed = false;

  constructor(options: CertificateRenewerOptions) {
    this.#options = options;
    void this.#check();
  }

  close(): void {
    this.#isClosed = true;
    this.#next?.cancel();
  }

  async #check(): Promise<void> {
    const { folder, clock, scheduler, logger } = this.#options;
    let pauseMs = HOUR_MS;
    try {
      const present = folder.read("certificate");
      if (present === undefined) return;
      const { validFrom, validTo } = new X509Certificate(present);
      const lifeMs = Date.parse(validTo) - Date.parse(validFrom);
      pauseMs = Math.min(HOUR_MS, lifeMs / CHECKS_PER_LIFETIME);
      const leftMs = Date.parse(validTo) - clock.nowMs();
      if (leftMs < lifeMs / 3) {
        const renewed = await this.#options.renew(present);
        // A certificate from a new authority may have arrived meanwhile.
        if (folder.read("certificate") === present) folder.write("certificate", renewed);
        logger.info("Renewed the certificate of this node");
      }
    } catch (error) {
      logger.warn("Cannot renew the certificate of this node yet", { error });
    }
    if (!this.#isClosed) this.#next = scheduler.after(pauseMs, () => void this.#check());
  }
}
