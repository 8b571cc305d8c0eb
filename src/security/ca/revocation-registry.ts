import { z } from "zod";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";

/**
 * A revocation: the certificates with this name that were issued up to `atMs` are no longer
 * accepted.
 */
export interface RevokedName {
  readonly name: string;
  readonly atMs: number;
}

const documentSchema = z.object({
  version: z.literal(1),
  revoked: z.array(z.looseObject({ name: z.string(), atMs: z.number() })),
});

export const REVOCATIONS_BYTES_MAX = 512 * 1024;

const FORMAT = {
  name: "access/revoked-certificates" as const,
  empty: [] as readonly RevokedName[],
  bytesMax: REVOCATIONS_BYTES_MAX,
  encode: (revoked: readonly RevokedName[]): Uint8Array =>
    Buffer.from(JSON.stringify({ version: 1, revoked })),
  decode: (contents: Uint8Array): readonly RevokedName[] =>
    documentSchema.parse(JSON.parse(Buffer.from(contents).toString())).revoked,
};

export interface RevocationRegistryOptions {
  /** The cluster's metadata store (`Metadata` of `#cluster`). */
  readonly documents: DocumentStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with the list initially and after each change. */
  onChange(revoked: readonly RevokedName[]): void;
}

/** This node's copy of the cluster's list of revoked certificates. */
export class RevocationRegistry {
  readonly #clock: Clock;
  readonly #document: VersionedDocument<readonly RevokedName[]>;
  #revoked: readonly RevokedName[] = [];

  private constructor({ documents: store, clock, logger, onChange }: RevocationRegistryOptions) {
    this.#clock = clock;
    this.#document = new VersionedDocument({
      store,
      logger,
      format: FORMAT,
      onChange: (revoked) => {
        this.#revoked = revoked;
        onChange(revoked);
      },
    });
  }

  /** Reads the list, and follows every change from then on. */
  static async open(options: RevocationRegistryOptions): Promise<RevocationRegistry> {
    const registry = new RevocationRegistry(options);
    await registry.#document.open();
    return registry;
  }

  list(): readonly RevokedName[] {
    return this.#revoked;
  }

  /**
   * Returns the time when the certificates of this name were last revoked, or undefined if never.
   */
  revokedAtMs(name: string): number | undefined {
    return this.#revoked.find((each) => each.name === name)?.atMs;
  }

  /** Revokes all existing certificates of this name. */
  async revoke(name: string): Promise<void> {
    const atMs = this.#clock.nowMs();
    await this.#document.change((revoked) => ({
      content: [...revoked.filter((each) => each.name !== name), { name, atMs }],
      result: undefined,
    }));
  }

  /** Drops the revocations that are older than `ageMs`, and returns them. */
  forget(ageMs: number, isDryRun: boolean): Promise<readonly RevokedName[]> {
    const beforeMs = this.#clock.nowMs() - ageMs;
    return this.#document.change((revoked) => {
      const old = revoked.filter(({ atMs }) => atMs < beforeMs);
      const kept = revoked.filter(({ atMs }) => atMs >= beforeMs);
      return { content: isDryRun || old.length === 0 ? revoked : kept, result: old };
    });
  }

  close(): void {
    this.#document.close();
  }
}
