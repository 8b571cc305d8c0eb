import { assertPresent } from "#base/assert";
import type { Clock, ScheduledCall, Scheduler } from "#base/clock";
import type { Conditions } from "#base/conditions";
import { decodeJson, encodeJson } from "#base/json-bytes";
import type { Logger } from "#base/logger";
import type { Membership, NodeCalls } from "#cluster";
import { ServerError } from "#errors";
import { allows } from "#records/formats";
import { type DocumentStore, findValueProblem, VersionedDocument } from "#schema";
import {
  createKeyBook,
  type Destruction,
  decodeKeyBook,
  destroyKey,
  encodeKeyBook,
  findDestruction,
  KEY_BOOK_BYTES_MAX,
  KEY_DOCUMENT_NAME,
  type KeyBook,
  ringOf,
  rotateKey,
} from "./key-book.ts";
import type { KeySecrets } from "./key-ring.ts";
import type { MasterKey } from "./master-key.ts";
import { unknownKeys } from "./problems.ts";
import { Sealing } from "./sealing.ts";

export interface ClusterKeysOptions {
  readonly documents: DocumentStore;
  /** At least one; the first protects the keys as soon as all nodes have it. */
  readonly masters: readonly MasterKey[];
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly conditions: Conditions;
  format(): number;
  /** The keys cannot be read any more: the node would show and write the wrong things. */
  onFatal(error: Error): void;
}

/** What a node says of its keys. */
interface KeyState {
  readonly masters: readonly string[];
  /** Of the document of keys. */
  readonly version: number;
}

/** What `stet keys` shows. */
export interface KeyReport {
  readonly state: "off" | "waiting" | "active";
  readonly sinceMs?: number;
  readonly masterKey?: string;
  readonly rotations?: Readonly<Record<string, number>>;
  readonly destroyed?: readonly Destruction[];
  readonly publicKey?: string;
  /** What it waits for. */
  readonly reason?: string | undefined;
}

/** The receipt, and the nodes that may still have the key in memory. */
export interface DestructionReport extends Destruction {
  readonly publicKey: string;
  readonly pendingNodes: readonly number[];
}

/** There is none before the cluster encrypts. */
type Stored = { readonly book: KeyBook | undefined };
type Peers = { readonly calls: NodeCalls; readonly membership: Membership };

const STATE_SERVICE = "encryption.state";
const UNCERTAIN = "for a leader of the metadata, which says whether contents are encrypted";
const ASK_MS = 2_000;
const SETTLE_MS = 2_000;
/** How long a destruction waits for other nodes to follow. */
const FOLLOW_TRIES = 20;
const FOLLOW_MS = 250;

/**
 * The keys of the cluster, as this node knows them.
 *
 * They are made when all nodes have the master key, and used when all nodes have read them: a node
 * never meets contents that it cannot open.
 */
export class ClusterKeys {
  readonly #options: ClusterKeysOptions;
  readonly #document: VersionedDocument<Stored>;
  readonly #listeners = new Set<() => void>();
  #book: KeyBook | undefined;
  #version = 0;
  /** Without keys it refuses to open anything: they may exist, and not be known here yet. */
  #sealing = new Sealing(undefined, false);
  #peers: Peers | undefined;
  #reason: string | undefined;
  #timer: ScheduledCall | undefined;
  #isClosed = false;
  /** What this node knows was the latest version after its start. */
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
        empty: { book: undefined },
        bytesMax: KEY_BOOK_BYTES_MAX,
        encode: ({ book }) => encodeKeyBook(required(book), masters),
        decode: async (contents) => {
          try {
            return { book: await decodeKeyBook(contents, masters) };
          } catch (error) {
            if (isOpen) options.onFatal(error as Error);
            throw error;
          }
        },
      },
      onChange: ({ book }, version) => this.#install(book, version),
    });
    this.#opening = this.#document.open().then((isLatest) => {
      isOpen = true;
      this.#isCertain = isLatest;
    });
  }

  readonly #opening: Promise<void>;

  /**
   * Reads the keys, and follows every change from then on. Wait for `whenCertain` before anything
   * of users is written.
   *
   * @throws Error if there are some, and this node has not their master key
   */
  static async open(options: ClusterKeysOptions): Promise<ClusterKeys> {
    const keys = new ClusterKeys(options);
    await keys.#opening;
    return keys;
  }

  /**
   * Resolves when this node knows whether contents are encrypted. Without a leader of the metadata
   * it has only what it remembers, which may be older than the keys; once in use, they stay in use.
   *
   * @throws ServerError `KEYS_UNKNOWN` if the node stops before
   */
  async whenCertain(): Promise<void> {
    const { conditions, scheduler, logger } = this.#options;
    if (this.#knowsKeys) return;
    conditions.report("START_WAITS", { detail: UNCERTAIN });
    while (!this.#knowsKeys) {
      await new Promise<void>((resolve) => scheduler.after(SETTLE_MS, resolve));
      if (this.#isClosed) throw unknownKeys();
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
    return this.#isCertain || this.#sealing.isActive;
  }

  /** @throws ServerError `KEYS_UNKNOWN` before `whenCertain`: contents might stay plain text */
  get sealing(): Sealing {
    if (!this.#knowsKeys) throw unknownKeys();
    return this.#sealing;
  }

  /** What all keys follow from, for a thread that opens contents; undefined without keys. */
  get secrets(): KeySecrets | undefined {
    return this.#book?.secrets;
  }

  /** Calls back when there are keys, and when that of a scope was destroyed. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  #install(book: KeyBook | undefined, version: number): void {
    const before = this.#book;
    this.#book = book;
    this.#version = version;
    // A new one has no key in memory that was destroyed, nor what it has sealed.
    this.#sealing = new Sealing(book && ringOf(book), book?.isActive === true);
    const hasChanged = book?.destroyed.length !== before?.destroyed.length;
    if (hasChanged) for (const listener of this.#listeners) listener();
  }

  /** Makes and uses keys as soon as all nodes can; resolves when it is done, or has to wait. */
  async join(peers: Peers): Promise<void> {
    this.#peers = peers;
    peers.calls.register(STATE_SERVICE, async () => encodeJson(this.#state()));
    await this.#settle();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#document.close();
  }

  report(): KeyReport {
    const book = this.#book;
    if (book === undefined) return { state: "waiting", reason: this.#reason };
    const { secrets: _, isActive, ...facts } = book;
    return { ...facts, state: isActive ? "active" : "waiting", reason: this.#reason };
  }

  /** @throws ServerError `KEYS_NOT_CHANGED` */
  requireActive(): void {
    active({ book: this.#book });
  }

  /** @throws ServerError `KEY_DESTROYED`, `KEYS_NOT_CHANGED`, `INVALID_ARGUMENT` */
  async rotate(scope: string | undefined): Promise<{ readonly rotations: number }> {
    const name = scope === undefined ? "" : checked(scope);
    return this.#document.change((stored) => {
      const book = rotateKey(active(stored), name);
      return { content: { book }, result: { rotations: book.rotations[name] ?? 0 } };
    });
  }

  /**
   * Destroys the keys of a scope; done again, it gives the same receipt.
   *
   * @throws ServerError `KEYS_NOT_CHANGED`, `INVALID_ARGUMENT`
   */
  async destroy(scope: string): Promise<DestructionReport> {
    const name = checked(scope);
    const { membership } = this.#peers as Peers;
    const nowMs = this.#options.clock.nowMs();
    const { publicKey, ...found } = await this.#document.change((stored) => {
      const before = active(stored);
      const book = destroyKey(before, name, membership, nowMs);
      const result = { ...(findDestruction(book, name) as Destruction), publicKey: book.publicKey };
      return { content: book === before ? stored : { book }, result };
    });
    const version = this.#version;
    const hasFollowed = (state: KeyState) => state.version >= version;
    let pendingNodes = await this.#nodesUnlike(hasFollowed);
    for (let tries = 1; pendingNodes.length > 0 && tries < FOLLOW_TRIES; tries++) {
      await new Promise<void>((resolve) => this.#options.scheduler.after(FOLLOW_MS, resolve));
      pendingNodes = await this.#nodesUnlike(hasFollowed);
    }
    return { ...found, publicKey, pendingNodes };
  }

  #state(): KeyState {
    return { masters: this.#options.masters.map(({ id }) => id), version: this.#version };
  }

  /** Goes as far as the other nodes allow, and looks again later if that is not the end. */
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
      logger.warn("The keys for encryption cannot be changed now", { error });
    }
    if (this.#isClosed) return;
    this.#timer = scheduler.after(SETTLE_MS, () => void this.#settle());
  }

  async #nextStep(): Promise<"done" | "changed" | { readonly waitsFor: string }> {
    const { masters, clock, format } = this.#options;
    const { id } = masters[0] as MasterKey;
    const book = this.#book;
    if (book?.isActive && book.masterKey === id) return "done";
    if (!allows(format(), "sealed-contents")) {
      return { waitsFor: 'all nodes have this version; then run "stet cluster finish-upgrade"' };
    }
    const version = this.#version;
    const isReading = book !== undefined && !book.isActive;
    const others = await this.#nodesUnlike((state) =>
      isReading ? state.version >= version : state.masters.includes(id),
    );
    if (others.length > 0) {
      const lack = isReading ? "have not read the keys" : "do not answer, or lack the master key";
      return { waitsFor: `these nodes ${lack}: ${others.join(", ")}` };
    }
    await this.#document.change((stored) => {
      const next = nextBook(stored.book, { before: book, id, nowMs: clock.nowMs() });
      return { content: next === stored.book ? stored : { book: next }, result: undefined };
    });
    return "changed";
  }

  /** Nodes whose state is another one, or is not known. */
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

/** The step that all nodes are ready for, unless another node has done it. */
function nextBook(
  present: KeyBook | undefined,
  {
    before,
    id,
    nowMs,
  }: {
    readonly before: KeyBook | undefined;
    readonly id: string;
    readonly nowMs: number;
  },
): KeyBook | undefined {
  if (present === undefined) return createKeyBook(id, nowMs);
  if (before === undefined) return present;
  if (!before.isActive) return present.isActive ? present : { ...present, isActive: true };
  return present.masterKey === id ? present : { ...present, masterKey: id };
}

function required(book: KeyBook | undefined): KeyBook {
  return assertPresent(book, "keys are never removed as a whole");
}

/** @throws ServerError `KEYS_NOT_CHANGED` */
function active({ book }: Stored): KeyBook {
  if (book?.isActive) return book;
  const text = "Nothing is encrypted yet: stet keys list shows what is missing";
  throw new ServerError("KEYS_NOT_CHANGED", text);
}

function checked(scope: string): string {
  const problem = findValueProblem(scope);
  if (problem === undefined) return scope;
  throw new ServerError("INVALID_ARGUMENT", `"${scope}" is no scope: ${problem}`);
}
