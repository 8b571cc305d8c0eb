import { assert } from "#base/assert";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import { ServerError } from "#core/errors/index";
import { formatAllows } from "#core/records/formats";
import type { DocumentName } from "#platform/documents/document-table";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";

const FORMAT_VERSION = 1;
export const LIST_BYTES_MAX = 1024 * 1024;

export interface SharedListOptions {
  readonly documents: DocumentStore;
  readonly logger: Logger;
  /** Returns the storage format that the cluster has enabled. */
  format(): number;
  onChange(): void;
}

/**
 * The JSON form of the list in its metadata document. Fields that only a newer version knows are
 * preserved.
 */
interface Stored<Entry> {
  readonly formatVersion: number;
  readonly entries: readonly Entry[];
}

/**
 * A short list that is stored in one metadata document. A node starts watching the document when
 * the list is first read.
 */
export class SharedList<Entry> {
  readonly #options: SharedListOptions;
  readonly #document: VersionedDocument<Stored<Entry>>;
  #opening: Promise<unknown> | undefined;
  #entries: readonly Entry[] = [];

  constructor(name: DocumentName, options: SharedListOptions) {
    this.#options = options;
    this.#document = new VersionedDocument<Stored<Entry>>({
      store: options.documents,
      logger: options.logger,
      format: {
        name,
        empty: { formatVersion: FORMAT_VERSION, entries: [] },
        bytesMax: LIST_BYTES_MAX,
        encode: encodeJson,
        decode: (contents) => {
          const stored = decodeJson<Stored<Entry>>(contents);
          assert(stored.formatVersion === FORMAT_VERSION, "a shared list has a known format");
          return stored;
        },
      },
      onChange: ({ entries }) => {
        const mayHaveChanged = entries.length > 0 || this.#entries.length > 0;
        this.#entries = entries;
        if (mayHaveChanged) options.onChange();
      },
    });
  }

  /** Returns the entries from memory, so it also works while the metadata group has no leader. */
  async read(): Promise<readonly Entry[]> {
    this.#opening ??= this.#document.open();
    await this.#opening;
    return this.#entries;
  }

  /**
   * Applies `edit` to the latest entries, and retries if another node wrote first. Resolves when
   * the result is durable.
   *
   * @throws ServerError `UPGRADE_UNFINISHED` or `REGISTRY_FULL`, or any error that `edit` throws
   */
  async change(edit: (entries: readonly Entry[]) => readonly Entry[]): Promise<void> {
    if (!formatAllows(this.#options.format(), "shared-lists")) {
      const text = 'Views and notes can be saved after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    await this.#document.change((stored) => {
      const entries = edit(stored.entries);
      const content = entries === stored.entries ? stored : { ...stored, entries };
      return { content, result: undefined };
    });
  }

  close(): void {
    // Wait until the document has opened before closing it. Its watch starts only then, and would
    // otherwise keep running.
    const close = () => this.#document.close();
    this.#opening?.then(close, close);
  }
}
