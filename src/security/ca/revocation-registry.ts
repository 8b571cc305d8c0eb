import { z } from "zod";
import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";

/** Certificates with this name do not count any more, if they were issued until then. */
export interface RevokedName {
  readonly name: string;
  readonly atMs: number;
}

const documentSchema = z.object({
  version: z.literal(1),
  revoked: z.array(z.looseObject({ name: z.string(), atMs: z.number() })),
});

const FORMAT = {
  name: "access/revoked-certificates" as const,
  empty: [] as readonly RevokedName[],
  bytesMax: 512 * 1024,
  encode: (revoked: readonly RevokedName[]): Uint8Array =>
    Buffer.from(JSON.stringify({ version: 1, revoked })),
  decode: (contents: Uint8Array): readonly RevokedName[] =>
    documentSchema.parse(JSON.parse(Buffer.from(contents).toString())).revoked,
};

/** What following revoked certificates takes. */
export interface RevocationRegistryOptions {
  /** `Metadata` of `#cluster`. */
  readonly documents: DocumentStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Told of the list, now and whenever it changes. */
  onChange(revoked: readonly RevokedName[]): void;
}

/** The revoked certificates of the cluster, as this node knows them. */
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

  /** When certificates of this name were last revoked; undefined: never. */
  revokedAtMs(name: string): number | undefined {
    return this.#revoked.find((each) => each.name === name)?.atMs;
  }

  /** Revokes all certificates of this name that there are. */
  async revoke(name: string): Promise<void> {
    const atMs = this.#clock.nowMs();
    await this.#document.change((revoked) => ({
      content: [...revoked.filter((each) => each.name !== name), { name, atMs }],
      result: undefined,
    }));
  }

  close(): void {
    this.#document.close();
  }
}
