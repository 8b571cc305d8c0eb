import type { Clock } from "#base/clock";
import type { Logger } from "#base/logger";
import type { RuleChange } from "#core/api-types/registry";
import type { DeclaredSetChange } from "#core/api-types/schedules";
import { ServerError } from "#core/errors/index";
import { changeFlowSettings } from "#core/model/index";
import { formatAllows } from "#core/records/formats";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import {
  decodeRuleDocument,
  deleteRules,
  EMPTY_RULE_DOCUMENT,
  encodeRuleDocument,
  type FlowRule,
  putRules,
  RULE_DOCUMENT_BYTES_MAX,
  RULE_DOCUMENT_NAME,
  type RuleDeletion,
  type RuleDocument,
  type RuleWrite,
  withQueuePaused,
} from "./rule-document.ts";
import {
  applyDeploymentRules,
  applyRuleSet,
  type DeploymentRules,
  type RuleSet,
} from "./rule-sets.ts";

/**
 * Holds the cluster's flow control rules. They are stored in one document, which is changed by
 * compare-and-set.
 */
export class RuleRegistry {
  readonly #clock: Clock;
  readonly #format: () => number;
  readonly #document: VersionedDocument<RuleDocument>;
  readonly #listeners = new Set<(document: RuleDocument) => void>();
  #current: RuleDocument = EMPTY_RULE_DOCUMENT;

  private constructor(options: RuleRegistryOptions) {
    this.#clock = options.clock;
    this.#format = options.format;
    this.#document = new VersionedDocument({
      store: options.documents,
      logger: options.logger,
      format: {
        name: RULE_DOCUMENT_NAME,
        empty: EMPTY_RULE_DOCUMENT,
        bytesMax: RULE_DOCUMENT_BYTES_MAX,
        encode: encodeRuleDocument,
        decode: decodeRuleDocument,
      },
      onChange: (document) => {
        this.#current = document;
        for (const listener of this.#listeners) listener(document);
      },
    });
  }

  /** Reads the rules, and follows every change from then on. */
  static async open(options: RuleRegistryOptions): Promise<RuleRegistry> {
    const registry = new RuleRegistry(options);
    await registry.#document.open();
    return registry;
  }

  view(): RuleDocument {
    return this.#current;
  }

  /**
   * Reads the latest version of the rules.
   * @throws ClusterError `NOT_LEADER`
   */
  refresh(): Promise<void> {
    return this.#document.refresh();
  }

  /** Calls `listener` after every change. Returns a function that unsubscribes it. */
  onChange(listener: (document: RuleDocument) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Adds or replaces rules atomically. A dry run returns the resulting rules without storing them.
   *
   * @throws ServerError `UPGRADE_UNFINISHED`, or any error of `putRules`
   */
  async put(writes: readonly RuleWrite[], { isDryRun = false } = {}): Promise<readonly FlowRule[]> {
    this.#checkFormat(writes);
    const nowMs = this.#clock.nowMs();
    return this.#document.change((present) => {
      const { document, rules } = putRules(present, this.#storable(writes), nowMs);
      return { content: isDryRun ? present : document, result: rules };
    });
  }

  /**
   * Atomically makes the rules of a set match its declaration. A dry run only reports the changes.
   *
   * @returns the changes, and the resulting rule document
   * @throws ServerError `UPGRADE_UNFINISHED`, or any error of `applyRuleSet`
   */
  async apply(
    set: RuleSet,
    { isDryRun }: { readonly isDryRun: boolean },
  ): Promise<{ readonly document: RuleDocument; readonly changes: readonly DeclaredSetChange[] }> {
    this.#requireFlowControl();
    const nowMs = this.#clock.nowMs();
    const rules = this.#storable(set.rules);
    const ofCode = set.ofCode && this.#storable(set.ofCode);
    return this.#document.change((present) => {
      const result = applyRuleSet(present, { ...set, rules, ofCode }, nowMs);
      return { content: isDryRun ? present : result.document, result };
    });
  }

  /**
   * Atomically sets the rules that come with a registration. A dry run only reports the changes.
   *
   * @throws ServerError `UPGRADE_UNFINISHED`, or any error of `applyDeploymentRules`
   */
  async applyWithDeployment(
    given: DeploymentRules,
    { isDryRun }: { readonly isDryRun: boolean },
  ): Promise<{ readonly document: RuleDocument; readonly changes: readonly RuleChange[] }> {
    this.#requireFlowControl();
    const nowMs = this.#clock.nowMs();
    const [ofCode, ofFile] = [this.#storable(given.ofCode), this.#storable(given.ofFile)];
    return this.#document.change((present) => {
      const result = applyDeploymentRules(present, { ...given, ofCode, ofFile }, nowMs);
      return { content: isDryRun ? present : result.document, result };
    });
  }

  /**
   * Removes rules atomically, and returns the patterns that existed.
   *
   * @throws ServerError `RULE_PRECONDITION_FAILED`
   */
  delete(deletions: readonly RuleDeletion[]): Promise<readonly string[]> {
    return this.#document.change((present) => {
      const { document, patterns } = deleteRules(present, deletions);
      return { content: document, result: patterns };
    });
  }

  /**
   * Pauses or resumes a queue. No call in a paused queue starts.
   *
   * @throws ServerError `RULE_BOOK_FULL`, `UPGRADE_UNFINISHED`
   */
  async setPaused(queueId: string, isPaused: boolean): Promise<void> {
    if (!formatAllows(this.#format(), "paused-queues")) {
      const text = 'Queues can be paused after "stet cluster finish-upgrade"';
      throw new ServerError("UPGRADE_UNFINISHED", text);
    }
    await this.#document.change((present) => {
      return { content: withQueuePaused(present, queueId, isPaused), result: undefined };
    });
  }

  /**
   * Drops the readable, unhashed pattern (`written`) from rule writes until the cluster upgrade is
   * finished. A rule then keeps only its hashed pattern, which every version can apply.
   */
  #storable<T extends Pick<RuleWrite, "written">>(writes: readonly T[]): readonly T[] {
    if (formatAllows(this.#format(), "written-patterns")) return writes;
    return writes.map((write) => ({ ...write, written: undefined }));
  }

  #requireFlowControl(): void {
    if (formatAllows(this.#format(), "flow-control")) return;
    const text = 'Rules can be applied from a file after "stet cluster finish-upgrade"';
    throw new ServerError("UPGRADE_UNFINISHED", text);
  }

  #checkFormat(writes: readonly RuleWrite[]): void {
    if (formatAllows(this.#format(), "flow-control")) return;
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
  /** The cluster's metadata store (`Metadata` of `#cluster`). */
  readonly documents: DocumentStore;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the format that the cluster has enabled. */
  readonly format: () => number;
}
