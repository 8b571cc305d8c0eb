import { sleep } from "#async/sleep";
import { assertPresent } from "#base/assert";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import type { Membership, NodeCalls } from "#cluster";
import { forgetFrames } from "#compression";
import type { EncryptionKeysReport, KeyDestructionReport } from "#core/api-types/operators";
import type { Conditions } from "#core/conditions/condition-table";
import { ServerError } from "#core/errors/index";
import { findScopeNameProblem } from "#core/model/ids/scope-name";
import { formatAllows } from "#core/records/formats";
import { type DocumentCopyWaiter, requireCopiesCurrent } from "#platform/documents/document-copies";
import { SCHEMA_DOCUMENT_NAME } from "#platform/documents/document-table";
import { type DocumentStore, VersionedDocument } from "#platform/documents/versioned-document";
import { Encryption } from "./encryption.ts";
import {
  activateKeys,
  completeDestructionReceipt,
  createKeyDocument,
  destroyKey,
  findDestructionReceipt,
  KEY_DOCUMENT_BYTES_MAX,
  KEY_DOCUMENT_NAME,
  type KeyDestructionReceipt,
  type KeyDocument,
  keyRingOf,
  requireFormatFor,
  rotateKey,
} from "./key-document.ts";
import { decodeKeyDocument, encodeKeyDocument } from "./key-document-codec.ts";
import type { KeyCounts } from "./key-maximums.ts";
import type { KeySecrets } from "./key-ring.ts";
import type { MasterKey } from "./master-key.ts";
import { keysUnknownError } from "./problems.ts";

export interface ClusterKeysOptions {
  readonly documents: DocumentStore;
  /**
   * This node's master keys, at least one. The first protects the cluster's keys as soon as all
   * nodes have it.
   */
  readonly masters: readonly MasterKey[];
  /** Whether large contents are compressed before they are encrypted. */
  readonly compresses: boolean;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions: Conditions;
  format(): number;
  /**
   * Called if the keys can no longer be read. The node would otherwise return and write wrong data.
   */
  onFatal(error: Error): void;
}

/** The key state that a node reports to other nodes. */
interface KeyState {
  readonly masters: readonly string[];
  /** The version of the key document that the node has read. */
  readonly version: number;
}

/** The stored keys, which are undefined until the cluster creates them. */
type Stored = { readonly keyDocument: KeyDocument | undefined };
type Peers = { readonly calls: NodeCalls; readonly membership: Membership };

const STATE_SERVICE = "encryption.state";
const UNCERTAIN = "for a leader of the metadata, which says whether contents are encrypted";
const ASK_MS = 2_000;
const SETTLE_MS = 2_000;
/** The longest time that a key destruction waits for the other nodes to read it. */
const FOLLOW_MS_MAX = 4_000;
const FOLLOW_MS = 250;

/**
 * This node's copy of the cluster's encryption keys. It also creates, rotates and destroys keys.
 *
 * The keys are created once all nodes have the master key, and activated once all nodes have read
 * them. A node therefore never receives contents that it cannot decrypt.
 */
export class ClusterKeys {
  readonly #options: ClusterKeysOptions;
  readonly #document: VersionedDocument<Stored>;
  readonly #listeners = new Set<() => void>();
  readonly #activeListeners = new Set<() => void>();
  #keyDocument: KeyDocument | undefined;
  #version = 0;
  #counts: KeyCounts = { destroyed: 0, rotated: 0 };
  /**
   * The current encryption. At first it has no keys and encrypts nothing, so the getter throws
   * until this node has established whether the cluster encrypts.
   */
  #encryption = new Encryption(undefined, false);
  #peers: Peers | undefined;
  #copies: DocumentCopyWaiter | undefined;
  #reason: string | undefined;
  #timer: ScheduledCall | undefined;
  #isClosed = false;
  /** Whether this node has read the latest version of the keys at least once since it started. */
  #isCertain = false;

  private constructor(options: ClusterKeysOptions) {
    this.#options = options;
    const { documents: store, logger, masters } = options;
    let isOpen = false;
    this.#document = new VersionedDocument<Stored>({
      store,
      logger,
      format: {
        name: KEY_DOCUMENT_NAME,
        empty: { keyDocument: undefined },
        bytesMax: KEY_DOCUMENT_BYTES_MAX,
        encode: ({ keyDocument }) => encodeKeyDocument(required(keyDocument), masters),
        decode: async (contents) => {
          try {
            return { keyDocument: await decodeKeyDocument(contents, masters) };
          } catch (error) {
            if (isOpen) options.onFatal(error as Error);
            throw error;
          }
        },
      },
      onChange: ({ keyDocument }, version) => this.#install(keyDocument, version),
    });
    this.#opening = this.#document.open().then((isLatest) => {
      isOpen = true;
      this.#isCertain = isLatest;
    });
  }

  readonly #opening: Promise<void>;

  /**
   * Reads the keys, and follows every change from then on. Wait for `whenCertain` before writing
   * any user data.
   *
   * @throws Error if the cluster has keys and this node lacks their master key
   */
  static async open(options: ClusterKeysOptions): Promise<ClusterKeys> {
    const keys = new ClusterKeys(options);
    await keys.#opening;
    return keys;
  }

  /**
   * Resolves when this node has established whether contents are encrypted. Without a metadata
   * leader, the node has only its local copy, which may predate the keys. A local copy with active
   * keys is enough, since keys are never deactivated.
   *
   * @throws ServerError `KEYS_UNKNOWN` if the node stops first
   */
  async whenCertain(): Promise<void> {
    const { conditions, scheduler, logger } = this.#options;
    if (this.#knowsKeys) return;
    conditions.report("START_WAITS", { detail: UNCERTAIN });
    while (!this.#knowsKeys) {
      await sleep(scheduler, SETTLE_MS);
      if (this.#isClosed) throw keysUnknownError();
      try {
        await this.#document.refresh();
        this.#isCertain = true;
      } catch (error) {
        logger.warn(`Still waiting ${UNCERTAIN}`, { error });
      }
    }
    conditions.clear("START_WAITS");
  }

  get #knowsKeys(): boolean {
    return this.#isCertain || this.#encryption.isActive;
  }

  /**
   * The cluster's current encryption.
   * @throws ServerError `KEYS_UNKNOWN` before `whenCertain` resolves, so that nothing is stored
   *   unencrypted by mistake
   */
  get encryption(): Encryption {
    if (!this.#knowsKeys) throw keysUnknownError();
    return this.#encryption;
  }

  /**
   * The secrets from which all keys are derived, for a thread that decrypts contents. Undefined if
   * there are no keys.
   */
  get secrets(): KeySecrets | undefined {
    return this.#keyDocument?.secrets;
  }

  /**
   * The scopes whose keys were destroyed, in order of destruction. Includes those whose destruction
   * receipt is still a draft.
   */
  get destroyedScopes(): readonly string[] {
    return this.#keyDocument?.destroyed.map(({ scope }) => scope) ?? [];
  }

  get counts(): KeyCounts {
    return this.#counts;
  }

  /**
   * Calls `listener` when the keys are first available, and when the key of a scope is destroyed.
   */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Calls `listener` when the cluster begins to encrypt. */
  onActive(listener: () => void): void {
    this.#activeListeners.add(listener);
  }

  #install(keyDocument: KeyDocument | undefined, version: number): void {
    const before = this.#keyDocument;
    this.#keyDocument = keyDocument;
    this.#version = version;
    const { destroyed = [], rotations = {} } = keyDocument ?? {};
    this.#counts = { destroyed: destroyed.length, rotated: Object.keys(rotations).length };
    // Replace the `Encryption` object, so that no destroyed key and no contents cached under such a
    // key stay in memory.
    this.#encryption = new Encryption(
      keyDocument && keyRingOf(keyDocument),
      keyDocument?.isActive === true,
      () => this.#options.compresses && formatAllows(this.#options.format(), "compression"),
    );
    forgetFrames();
    const hasChanged = keyDocument?.destroyed.length !== before?.destroyed.length;
    if (hasChanged) for (const listener of this.#listeners) listener();
    if (keyDocument?.isActive && !before?.isActive)
      for (const listener of this.#activeListeners) listener();
  }

  /**
   * Creates and activates the keys as soon as all nodes are ready. Resolves when that is done, or
   * when it has to wait and will retry in the background.
   */
  async join(peers: Peers, copies: DocumentCopyWaiter): Promise<void> {
    this.#peers = peers;
    this.#copies = copies;
    peers.calls.register(STATE_SERVICE, async () => encodeJson(this.#state()));
    await this.#settle();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#document.close();
  }

  report(): EncryptionKeysReport {
    const keyDocument = this.#keyDocument;
    if (keyDocument === undefined) return { state: "waiting", reason: this.#reason };
    const { secrets: _, isActive, formerMasterKey, ...fields } = keyDocument;
    const destroying = keyDocument.destroyed
      .filter(({ isDraft }) => isDraft)
      .map(({ scope }) => scope);
    return {
      ...fields,
      masterKey: formerMasterKey ?? keyDocument.masterKey,
      destroyed: keyDocument.destroyed.filter(({ isDraft }) => !isDraft),
      ...(destroying.length > 0 && { destroying }),
      state: isActive ? "active" : "waiting",
      reason: this.#reason ?? (formerMasterKey && "the backups lack it"),
    };
  }

  /**
   * Checks that the cluster encrypts contents.
   * @throws ServerError `KEYS_NOT_CHANGED` if it does not
   */
  requireActive(): void {
    active({ keyDocument: this.#keyDocument });
  }

  /**
   * Gives a scope a new key for new contents, and returns how often its key has been rotated.
   * `undefined` stands for calls without a scope.
   * @throws ServerError `KEY_DESTROYED`, `KEYS_NOT_CHANGED`, `INVALID_ARGUMENT`
   */
  async rotate(scope: string | undefined): Promise<{ readonly rotations: number }> {
    const name = scope === undefined ? "" : checked(scope);
    return this.#document.change((stored) => {
      const keyDocument = rotateKey(active(stored), name);
      requireFormatFor(keyDocument, this.#options.format());
      return { content: { keyDocument }, result: { rotations: keyDocument.rotations[name] ?? 0 } };
    });
  }

  /**
   * Destroys the keys of a scope, and signs a receipt for that once the backups have dropped them
   * too. Repeating the call returns the same receipt.
   *
   * @param dropCaches gets the nodes that may still have the key, and returns them plus those that
   *   may still cache decrypted data
   * @throws ServerError `KEYS_NOT_CHANGED`, `INVALID_ARGUMENT`, `BACKUP_PENDING`
   */
  async destroy(
    scope: string,
    dropCaches = async (behind: readonly number[]) => behind,
  ): Promise<KeyDestructionReport> {
    const name = checked(scope);
    const { membership } = this.#peers as Peers;
    const nowMs = this.#options.clock.nowMs();
    const { isDraft } = await this.#changeReceipt(name, (before) => {
      const keyDocument = destroyKey(before, name, membership, nowMs);
      if (keyDocument !== before) requireFormatFor(keyDocument, this.#options.format());
      return keyDocument;
    });
    const [pendingNodes, copies] = await Promise.all([
      this.#nodesBehind().then(dropCaches),
      isDraft ? this.#follow() : { pending: [], notReached: [] },
    ]);
    requireCopiesCurrent(copies, `The key of "${name}" is destroyed`);
    const nodes = pendingNodes.map((nodeId) => `node ${nodeId}, which has not confirmed it`);
    const notReached = [...copies.notReached, ...nodes];
    const signed = await this.#changeReceipt(name, (keyDocument) =>
      completeDestructionReceipt(keyDocument, name, notReached),
    );
    return { ...signed, pendingNodes };
  }

  #changeReceipt(scope: string, change: (keyDocument: KeyDocument) => KeyDocument) {
    return this.#document.change((stored) => {
      const keyDocument = change(active(stored));
      const found = findDestructionReceipt(keyDocument, scope) as KeyDestructionReceipt;
      const result = { ...found, publicKey: keyDocument.publicKey };
      return { content: keyDocument === stored.keyDocument ? stored : { keyDocument }, result };
    });
  }

  /**
   * Waits briefly for the other nodes to read this node's version of the keys, and returns the
   * nodes that have not.
   */
  async #nodesBehind(): Promise<readonly number[]> {
    const { clock, scheduler } = this.#options;
    const [version, untilMs] = [this.#version, clock.monotonicMs() + FOLLOW_MS_MAX];
    for (let waitedMs = 0; ; waitedMs += FOLLOW_MS) {
      const nodes = await this.#nodesUnlike((state) => state.version >= version);
      const isLate = waitedMs >= FOLLOW_MS_MAX || clock.monotonicMs() >= untilMs;
      if (nodes.length === 0 || isLate) return nodes;
      await sleep(scheduler, FOLLOW_MS);
    }
  }

  #follow({ looksOnce = false } = {}) {
    return (this.#copies as DocumentCopyWaiter).follow(KEY_DOCUMENT_NAME, looksOnce);
  }

  #state(): KeyState {
    return { masters: this.#options.masters.map(({ id }) => id), version: this.#version };
  }

  /**
   * Takes every step of the key setup that the other nodes are ready for, and schedules a retry if
   * steps remain.
   */
  async #settle(): Promise<void> {
    const { conditions, scheduler, logger } = this.#options;
    try {
      for (;;) {
        const next = await this.#nextStep();
        if (next === "done") {
          this.#reason = undefined;
          conditions.clear("ENCRYPTION_WAITS");
          return;
        }
        if (next === "changed") continue;
        this.#reason = next.waitsFor;
        conditions.report("ENCRYPTION_WAITS", { detail: next.waitsFor });
        break;
      }
    } catch (error) {
      logger.warn("Could not update the encryption keys", { error });
      this.#reason = "the keys cannot be changed; the log of the node says why";
      conditions.report("ENCRYPTION_WAITS", { detail: this.#reason });
    }
    if (this.#isClosed) return;
    this.#timer = scheduler.after(SETTLE_MS, () => void this.#settle());
  }

  async #nextStep(): Promise<"done" | "changed" | { readonly waitsFor: string }> {
    const { masters, clock, format, documents } = this.#options;
    const { id } = masters[0] as MasterKey;
    const keyDocument = this.#keyDocument;
    if (keyDocument?.isActive && keyDocument.masterKey === id) {
      return keyDocument.formerMasterKey === undefined ? "done" : this.#finishMasterKey(id);
    }
    if (!formatAllows(format(), "sealed-contents")) {
      return { waitsFor: 'all nodes have this version; then run "stet cluster finish-upgrade"' };
    }
    const version = this.#version;
    const isReading = keyDocument !== undefined && !keyDocument.isActive;
    const others = await this.#nodesUnlike((state) =>
      isReading ? state.version >= version : state.masters.includes(id),
    );
    if (others.length > 0) {
      const lack = isReading ? "have not read the keys" : "do not answer, or lack the master key";
      return { waitsFor: `these nodes ${lack}: ${others.join(", ")}` };
    }
    const isFromStart = (await documents.getLatest(SCHEMA_DOCUMENT_NAME)) === undefined;
    await this.#document.change((stored) => {
      const next = nextKeyDocument(stored.keyDocument, {
        before: keyDocument,
        id,
        isFromStart,
        nowMs: clock.nowMs(),
      });
      return {
        content: next === stored.keyDocument ? stored : { keyDocument: next },
        result: undefined,
      };
    });
    return "changed";
  }

  /** Retires the former master key once the backups can be decrypted with the new one. */
  async #finishMasterKey(id: string): Promise<"changed" | { readonly waitsFor: string }> {
    const { pending } = await this.#follow({ looksOnce: true });
    if (pending.length > 0) return { waitsFor: `these backups lack it: ${pending.join(", ")}` };
    await this.#document.change((stored) => {
      const keyDocument = active(stored);
      const isWaiting = keyDocument.masterKey === id && keyDocument.formerMasterKey !== undefined;
      const content = isWaiting
        ? { keyDocument: { ...keyDocument, formerMasterKey: undefined } }
        : stored;
      return { content, result: undefined };
    });
    return "changed";
  }

  /** Returns the nodes whose state fails `isLike`, or that do not respond. */
  async #nodesUnlike(isLike: (state: KeyState) => boolean): Promise<readonly number[]> {
    const { calls, membership } = this.#peers as Peers;
    const nodes = membership.nodes().map(({ nodeId }) => nodeId);
    const answers = nodes.map(async (nodeId) => {
      if (nodeId === membership.self.nodeId) return isLike(this.#state());
      const target = { nodeId, service: STATE_SERVICE };
      const answer = await calls.call(target, new Uint8Array(), { timeoutMs: ASK_MS });
      return isLike(decodeJson<KeyState>(answer));
    });
    const settled = await Promise.all(answers.map((answer) => answer.catch(() => false)));
    return nodes.filter((_, i) => settled[i] !== true);
  }
}

/**
 * Returns the keys after the next step (create, activate or change the master key), unless another
 * node has already taken it.
 */
function nextKeyDocument(
  present: KeyDocument | undefined,
  {
    before,
    id,
    isFromStart,
    nowMs,
  }: {
    readonly before: KeyDocument | undefined;
    readonly id: string;
    readonly isFromStart: boolean;
    readonly nowMs: number;
  },
): KeyDocument | undefined {
  if (present === undefined) return createKeyDocument(id, nowMs);
  if (before === undefined) return present;
  if (!before.isActive) return present.isActive ? present : activateKeys(present, isFromStart);
  if (present.masterKey === id) return present;
  const formerMasterKey = present.formerMasterKey ?? present.masterKey;
  return { ...present, masterKey: id, formerMasterKey };
}

function required(keyDocument: KeyDocument | undefined): KeyDocument {
  return assertPresent(keyDocument, "keys are never removed as a whole");
}

/**
 * Returns the key document of a cluster that encrypts contents.
 * @throws ServerError `KEYS_NOT_CHANGED` if the keys are missing or not active yet
 */
function active({ keyDocument }: Stored): KeyDocument {
  if (keyDocument?.isActive) return keyDocument;
  const text = "Nothing is encrypted yet: stet keys list shows what is missing";
  throw new ServerError("KEYS_NOT_CHANGED", text);
}

function checked(scope: string): string {
  const problem = findScopeNameProblem(scope);
  if (problem === undefined) return scope;
  throw new ServerError("INVALID_ARGUMENT", `"${scope}" is no scope: ${problem}`);
}
