import type { InvocationId } from "#core/model/index";
import type { InboxItem, PromiseStatus, QueuedItem } from "#core/state-machine/index";
import type { KeyValueReader, WriteBatch } from "#engine";
import type { CacheBudgets } from "./cache-budgets.ts";
import {
  type InstanceFacts,
  inboxFormat,
  instanceFormat,
  promiseFormat,
  stateFormat,
} from "./formats.ts";
import { GroupTable } from "./group-table.ts";
import { scopesKey } from "./keys.ts";
import { KnownScopes } from "./known-scopes.ts";
import { QueueTable } from "./queue-table.ts";
import { type RowAssertion, rowAssertion } from "./row-assertion.ts";
import { RowTable } from "./row-table.ts";
import type { UndoLog } from "./undo-log.ts";

const EMPTY_INBOX: ReadonlyMap<number, InboxItem> = new Map();

/** What is stored of keyed instances: lock, inbox, state and promises. */
export class InstanceTables {
  readonly #partitionId: number;
  readonly #assert: RowAssertion;
  readonly #instances: RowTable<InstanceFacts>;
  readonly #inboxes: QueueTable<InboxItem>;
  readonly #states: GroupTable<Uint8Array>;
  readonly #promises: GroupTable<PromiseStatus>;
  readonly scopes = new KnownScopes();

  constructor({
    partitionId,
    rooms,
    reader,
    undo,
  }: {
    readonly partitionId: number;
    readonly rooms: CacheBudgets;
    readonly reader: KeyValueReader;
    readonly undo: UndoLog;
  }) {
    this.#partitionId = partitionId;
    this.#assert = rowAssertion(partitionId, "instance");
    this.#instances = new RowTable(instanceFormat(partitionId, rooms, this.scopes), reader, undo);
    this.#inboxes = new QueueTable(inboxFormat(partitionId, rooms), reader, undo);
    this.#states = new GroupTable(stateFormat(partitionId, rooms), reader, undo);
    this.#promises = new GroupTable(promiseFormat(partitionId, rooms), reader, undo);
  }

  /** Lets go of what was not used lately; between records. */
  trim(): void {
    this.#instances.trim();
    this.#inboxes.trim();
    this.#states.trim();
    this.#promises.trim();
  }

  get dirtyCount(): number {
    return (
      this.#instances.dirtyCount +
      this.#inboxes.dirtyCount +
      this.#states.dirtyCount +
      this.#promises.dirtyCount
    );
  }

  /** Moves all unwritten changes into the batch; `flushed` follows when it is written. */
  collect(batch: WriteBatch, mayNote: boolean): void {
    this.#instances.collect(batch);
    this.#inboxes.collect(batch);
    this.#states.collect(batch);
    this.#promises.collect(batch);
    if (mayNote) this.scopes.collect(batch, scopesKey(this.#partitionId));
  }

  /** Reads what an earlier process has found out. */
  async open(reader: KeyValueReader): Promise<void> {
    const scopes = await reader.get(scopesKey(this.#partitionId));
    if (scopes !== undefined) this.scopes.restore(scopes);
  }

  flushed(): void {
    this.#instances.flushed();
    this.#inboxes.flushed();
    this.#states.flushed();
    this.#promises.flushed();
  }

  lock(instance: string): InvocationId | undefined {
    return this.#instances.get(instance)?.owner;
  }

  setLock(instance: string, owner: InvocationId | undefined): void {
    const before = this.#instances.get(instance);
    const hasRows = before?.hasRows ?? false;
    if (owner === undefined) {
      const isEmpty = before === undefined || this.inboxHead(instance) === undefined;
      this.#assert(isEmpty, "no invocation waits for a key that is free", instance);
    }
    if (owner === undefined && !hasRows) {
      this.#instances.delete(instance);
      return;
    }
    // An invocation that finds the key locked queues behind the owner, so a free key has an empty
    // inbox.
    const hasInbox = before?.owner === undefined ? before?.hasInbox === true : before.hasInbox;
    this.#instances.put(instance, { owner, hasRows, hasInbox });
  }

  /** Brings keyed instances into memory, with one read for all that are not. */
  async load(instances: readonly string[]): Promise<void> {
    const missing = instances.filter((instance) => !this.#instances.isLoaded(instance));
    if (missing.length > 0) await this.#instances.loadMany([...new Set(missing)]);
  }

  isLoaded(instance: string): boolean {
    return this.#instances.isLoaded(instance);
  }

  /** Notes that rows are stored for an instance from now on. */
  #noteRows(instance: string): void {
    const facts = this.#instances.get(instance);
    if (facts?.hasRows !== true) {
      const { owner, hasInbox } = facts ?? { owner: undefined, hasInbox: false };
      this.#instances.put(instance, { owner, hasRows: true, hasInbox });
    }
  }

  /** Notes that an instance has no rows any more, so that keys do not outlive what they held. */
  #forgetRows(instance: string): void {
    const facts = this.#instances.get(instance);
    if (facts?.hasRows !== true) return;
    if (!this.#states.isEmpty(instance) || !this.#promises.isEmpty(instance)) return;
    if (facts.owner === undefined) this.#instances.delete(instance);
    else this.#instances.put(instance, { ...facts, hasRows: false });
  }

  /** Spares reading the rows of an instance that has none. */
  #knowEmpty(
    instance: string,
    table: { isLoaded(parent: string): boolean; markEmpty(parent: string): void },
  ): void {
    if (table.isLoaded(instance)) return;
    if (this.#instances.get(instance)?.hasRows !== true) table.markEmpty(instance);
  }

  #hasNoInbox(instance: string): boolean {
    return this.#instances.get(instance)?.hasInbox === false;
  }

  inbox(instance: string, countMax?: number): ReadonlyMap<number, InboxItem> {
    return this.#hasNoInbox(instance) ? EMPTY_INBOX : this.#inboxes.items(instance, countMax);
  }

  inboxHead(instance: string): QueuedItem | undefined {
    return this.#hasNoInbox(instance) ? undefined : this.#inboxes.head(instance);
  }

  addInboxItem(instance: string, sequence: number, item: InboxItem): void {
    const facts = this.#instances.get(instance);
    this.#assert(facts?.owner !== undefined, "who waits for a key waits for its owner", instance);
    if (facts?.hasInbox === false) {
      this.#inboxes.markEmpty(instance);
      this.#instances.put(instance, { ...facts, hasInbox: true });
    }
    this.#inboxes.add(instance, sequence, item);
  }

  removeInboxItem(instance: string, sequence: number): void {
    this.#inboxes.remove(instance, sequence);
  }

  stateValue(instance: string, key: string): Uint8Array | undefined {
    this.#knowEmpty(instance, this.#states);
    return this.#states.get(instance, key);
  }

  stateValues(instance: string): ReadonlyMap<string, Uint8Array> {
    this.#knowEmpty(instance, this.#states);
    return this.#states.entries(instance);
  }

  setStateValue(instance: string, key: string, value: Uint8Array | undefined): void {
    this.#knowEmpty(instance, this.#states);
    if (value === undefined) {
      this.#states.delete(instance, key);
      this.#forgetRows(instance);
      return;
    }
    this.#noteRows(instance);
    this.#states.set(instance, key, value);
  }

  clearState(instance: string): void {
    this.#knowEmpty(instance, this.#states);
    this.#states.clear(instance);
    this.#forgetRows(instance);
  }

  promise(instance: string, key: string): PromiseStatus | undefined {
    this.#knowEmpty(instance, this.#promises);
    return this.#promises.get(instance, key);
  }

  promises(instance: string): ReadonlyMap<string, PromiseStatus> {
    this.#knowEmpty(instance, this.#promises);
    return this.#promises.entries(instance);
  }

  setPromise(instance: string, key: string, promise: PromiseStatus): void {
    this.#knowEmpty(instance, this.#promises);
    this.#noteRows(instance);
    this.#promises.set(instance, key, promise);
  }

  clearPromises(instance: string): void {
    this.#knowEmpty(instance, this.#promises);
    this.#promises.clear(instance);
    this.#forgetRows(instance);
  }
}
