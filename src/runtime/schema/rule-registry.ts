import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { SetChange } from "#core/api-types/schedules";
import { ServerError } from "#core/errors/index";
import { changeFlowSettings } from "#core/model/index";
import { allows } from "#core/records/formats";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import {
  decodeRuleBook,
  deleteRules,
  EMPTY_RULE_BOOK,
  encodeRuleBook,
  putRules,
  RULE_BOOK_BYTES_MAX,
  RULE_BOOK_DOCUMENT_NAME,
  type Rule,
  type RuleBook,
  type RuleDeletion,
  type RuleWrite,
  withQueue,
} from "./rule-book.ts";
import { applyRuleSet, type RuleSet } from "./rule-sets.ts";

/** The flow-control rules of the cluster: one document, changed by compare-and-set. */
export class RuleRegistry {
  readonly #clock: Clock;
  readonly #format: () => number;
  readonly #document: VersionedDocument<RuleBook>;
  readonly #listeners = new Set<(book: RuleBook) => void>();
  #book: RuleBook = EMPTY_RULE_BOOK;

  private constructor(options: RuleRegistryOptions) {
    this.#clock = options.clock;
    this.#format = options.format;
    this.#document = new VersionedDocument({
      store: options.documents,
      logger: options.logger,
      format: {
        name: RULE_BOOK_DOCUMENT_NAME,
        empty: EMPTY_RULE_BOOK,
        bytesMax: RULE_BOOK_BYTES_MAX,
        encode: encodeRuleBook,
        decode: decodeRuleBook,
      },
      onChange: (book) => {
        this.#book = book;
        for (const listener of this.#listeners) listener(book);
      },
    });
  }

  /** Reads the rules, and follows every change from then on. */
  static async open(options: RuleRegistryOptions): Promise<RuleRegistry> {
    const registry = new RuleRegistry(options);
    await registry.#document.open();
    return registry;
  }

  view(): RuleBook {
    return this.#book;
  }

  /** Reads the latest version. @throws ClusterError `NOT_LEADER` */
  refresh(): Promise<void> {
    return this.#document.refresh();
  }

  /** Calls back after every change, until the returned function is called. */
  onChange(listener: (book: RuleBook) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Adds or replaces rules, all or none. A dry run only says what they would be.
   *
   * @throws ServerError `UPGRADE_UNFINISHED`, and what `putRules` throws
   */
  async put(writes: readonly RuleWrite[], { isDryRun = false } = {}): Promise<readonly Rule[]> {
    this.#checkFormat(writes);
    const nowMs = this.#clock.nowMs();
    return this.#document.change((present) => {
      const { book, rules } = putRules(present, this.#storable(writes), nowMs);
      return { content: isDryRun ? present : book, result: rules };
    });
  }

  /**
   * Makes the rules of a set as declared, all or none. A dry run only says what would change.
   *
   * @returns also the book as it is then, or would be
   * @throws ServerError `UPGRADE_UNFINISHED`, and what `applyRuleSet` throws
   */
  async apply(
    set: RuleSet,
    { isDryRun }: { readonly isDryRun: boolean },
  ): Promise<{ readonly book: RuleBook; readonly changes: readonly SetChange[] }> {
    if (!allows(this.#format(), "flow-control")) {
      const text = 'Rules can be applied from a file after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    const nowMs = this.#clock.nowMs();
    return this.#document.change((present) => {
      const result = applyRuleSet(present, { ...set, rules: this.#storable(set.rules) }, nowMs);
      return { content: isDryRun ? present : result.book, result };
    });
  }

  /**
   * Removes rules, all or none; returns the patterns that were there.
   *
   * @throws ServerError `RULE_PRECONDITION_FAILED`
   */
  delete(deletions: readonly RuleDeletion[]): Promise<readonly string[]> {
    return this.#document.change((present) => {
      const { book, patterns } = deleteRules(present, deletions);
      return { content: book, result: patterns };
    });
  }

  /**
   * Pauses a queue, so that nothing in it starts, or lets it go on.
   *
   * @throws ServerError `RULE_BOOK_FULL`, `UPGRADE_UNFINISHED`
   */
  async setPaused(queueId: string, isPaused: boolean): Promise<void> {
    if (!allows(this.#format(), "paused-queues")) {
      const text = 'Queues can be paused after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    await this.#document.change((present) => {
      return { content: withQueue(present, queueId, isPaused), result: undefined };
    });
  }

  /** Until the upgrade is finished, a rule keeps only its hashes, which every build applies. */
  #storable<T extends Pick<RuleWrite, "written">>(writes: readonly T[]): readonly T[] {
    if (allows(this.#format(), "written-patterns")) return writes;
    return writes.map((write) => ({ ...write, written: undefined }));
  }

  #checkFormat(writes: readonly RuleWrite[]): void {
    if (allows(this.#format(), "flow-control")) return;
    for (const { flow = {} } of writes) {
      const [field] = Object.keys(changeFlowSettings(undefined, flow) ?? {});
      if (field === undefined) continue;
      const text = `A rule can have '${field}' after "stet cluster finish-upgrade"`;
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
  }

  close(): void {
    this.#document.close();
    this.#listeners.clear();
  }
}

export interface RuleRegistryOptions {
  /** `Metadata` of `#cluster`. */
  readonly documents: DocumentStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Format that the cluster has released. */
  readonly format: () => number;
}
