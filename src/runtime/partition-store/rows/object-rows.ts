import { compactBytes } from "#base/copy-bytes";
import type { InvocationId } from "#core/model/index";
import type { GroupedCallsOfKey } from "#core/state-machine/groups/group-row";
import type {
  InboxItem,
  ObjectTables,
  PromiseStatus,
  QueuedInboxItem,
} from "#core/state-machine/index";
import type { ObjectExpiryTimes } from "#core/state-machine/objects/catalogue";
import type { CurrentMetadata } from "../metadata/current-metadata.ts";
import { RowGroupTable } from "../tables/group-table.ts";
import { QueueTable } from "../tables/queue-table.ts";
import { type RowAssertion, rowAssertion } from "../tables/row-assertion.ts";
import { RowTable } from "../tables/row-table.ts";
import type { TableContext } from "../tables/table-registry.ts";
import { KnownScopes } from "./known-scopes.ts";
import {
  type InstanceMetadata,
  inboxFormat,
  instanceFormat,
  promiseFormat,
  stateFormat,
} from "./row-formats.ts";

const EMPTY_INBOX: ReadonlyMap<number, InboxItem> = new Map();
/** Bounds of the state keys that an instance's row lists. Each write of the state rewrites it. */
const LISTED_KEYS = { countMax: 16, charactersMax: 256 };
const UNLISTED: readonly string[] = [];
const UNUSED: InstanceMetadata = {
  owner: undefined,
  hasRows: false,
  stateKeys: UNLISTED,
  times: undefined,
  grouped: undefined,
  hasInbox: false,
};

/** The locks, inboxes, state and promises of objects and workflows. */
export class ObjectRows implements ObjectTables {
  readonly scopes: KnownScopes;
  readonly #metadata: CurrentMetadata;
  readonly #assert: RowAssertion;
  readonly #instances: RowTable<InstanceMetadata>;
  readonly #inboxes: QueueTable<InboxItem>;
  readonly #states: RowGroupTable<Uint8Array>;
  readonly #promises: RowGroupTable<PromiseStatus>;

  constructor({ partitionId, budgets, reader, undo, metadata, tables }: TableContext) {
    this.#metadata = metadata;
    this.#assert = rowAssertion(partitionId, "instance");
    this.scopes = new KnownScopes(partitionId);
    const instances = instanceFormat(partitionId, budgets, this.scopes);
    this.#instances = tables.add(new RowTable(instances, reader, undo));
    this.#inboxes = tables.add(new QueueTable(inboxFormat(partitionId, budgets), reader, undo));
    this.#states = tables.add(new RowGroupTable(stateFormat(partitionId, budgets), reader, undo));
    this.#promises = tables.add(
      new RowGroupTable(promiseFormat(partitionId, budgets), reader, undo),
    );
    // Register the list of scopes last, since flushing the instance rows may add scopes to it.
    tables.add(this.scopes);
  }

  expect(instances: readonly string[]): void {
    this.#instances.require(instances);
  }

  lock(instance: string): InvocationId | undefined {
    return this.#instances.get(instance)?.owner;
  }

  setLock(instance: string, owner: InvocationId | undefined): void {
    const before = this.#instances.get(instance);
    const { hasRows, stateKeys, times, grouped } = before ?? UNUSED;
    if (owner === undefined) {
      const isEmpty = before === undefined || this.inboxHead(instance) === undefined;
      this.#assert(isEmpty, "no invocation waits for a key that is free", instance);
    }
    if (owner === undefined && !hasRows && grouped === undefined) {
      this.#instances.delete(instance);
      return;
    }
    // An invocation that finds the key locked queues behind the owner, so a free key has an empty
    // inbox.
    const hasInbox = before?.owner === undefined ? before?.hasInbox === true : before.hasInbox;
    this.#instances.put(instance, { owner, hasRows, stateKeys, times, grouped, hasInbox });
  }

  groupedCalls(instance: string): GroupedCallsOfKey | undefined {
    return this.#instances.get(instance)?.grouped;
  }

  setGroupedCalls(instance: string, grouped: GroupedCallsOfKey | undefined): void {
    this.#putOrDelete(instance, { ...(this.#instances.get(instance) ?? UNUSED), grouped });
  }

  #putOrDelete(instance: string, metadata: InstanceMetadata): void {
    const isUsed =
      metadata.hasRows || metadata.owner !== undefined || metadata.grouped !== undefined;
    if (isUsed) this.#instances.put(instance, metadata);
    else this.#instances.delete(instance);
  }

  /** Loads the instances that are not in memory, with one read. */
  preload(instances: readonly string[]): Promise<void> {
    return this.#instances.loadMissing(instances);
  }

  isLoaded(instance: string): boolean {
    return this.#instances.isLoaded(instance);
  }

  /**
   * Records in the instance's row that it has state or promises.
   * @param stateKey the key that is being set, or undefined for a promise
   */
  #noteRows(instance: string, stateKey: string | undefined): void {
    const metadata = this.#instances.get(instance) ?? UNUSED;
    const { owner, hasRows, stateKeys, grouped, hasInbox } = metadata;
    if (!hasRows) {
      const row = { owner, hasRows: true, stateKeys, times: undefined, grouped, hasInbox };
      this.#instances.put(instance, row);
    } else if (stateKeys.length > 0 && (stateKey === undefined || !stateKeys.includes(stateKey))) {
      const listed = stateKey === undefined ? UNLISTED : listOf([...stateKeys, stateKey]);
      this.#instances.put(instance, { ...metadata, stateKeys: listed });
    }
  }

  /**
   * Clears `hasRows` if the instance has lost its last row, so that unused keys do not stay in the
   * store.
   * @param removed the state keys that were just deleted
   */
  #forgetRows(instance: string, removed: readonly string[]): void {
    const metadata = this.#instances.get(instance);
    if (metadata?.hasRows !== true) return;
    if (metadata.stateKeys.length > 0) {
      const stateKeys = metadata.stateKeys.filter((key) => !removed.includes(key));
      if (stateKeys.length > 0) {
        this.#instances.put(instance, { ...metadata, stateKeys });
        return;
      }
    } else if (!this.#states.isEmpty(instance) || !this.#promises.isEmpty(instance)) return;
    const empty = { hasRows: false, stateKeys: UNLISTED, times: undefined };
    this.#putOrDelete(instance, { ...metadata, ...empty });
  }

  #listedKeys(instance: string): readonly string[] {
    return this.#instances.get(instance)?.stateKeys ?? UNLISTED;
  }

  areRowsKnown(instance: string): boolean {
    return !this.hasRows(instance) || this.#listedKeys(instance).length > 0;
  }

  listStateKeys(instance: string, wereRowsKnown: boolean): void {
    if (this.areRowsKnown(instance)) return;
    const stateKeys = this.findKeysToList(instance, wereRowsKnown);
    if (stateKeys.length === 0) return;
    this.#instances.put(instance, { ...(this.#instances.get(instance) ?? UNUSED), stateKeys });
  }

  /** Returns the keys that `listStateKeys` would list for an instance whose rows are not known. */
  findKeysToList(instance: string, wereRowsKnown: boolean): readonly string[] {
    // If the current record has added the first promise, that is in memory.
    const mayHavePromises = !wereRowsKnown || this.#promises.isLoaded(instance);
    const keys = this.#states.keysUpTo(instance, LISTED_KEYS.countMax);
    if (keys === undefined || (mayHavePromises && !this.#promises.isEmpty(instance))) {
      return UNLISTED;
    }
    return listOf(keys);
  }

  /** Tries to learn with one scan that none of these instances has promises. */
  preloadPromises(instances: readonly string[]): Promise<void> {
    return this.#promises.loadIfAllEmpty(instances);
  }

  /**
   * If an instance is known to have no state or promises, marks it as empty in the table's cache,
   * which saves a read.
   */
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

  inboxHead(instance: string): QueuedInboxItem | undefined {
    return this.#hasNoInbox(instance) ? undefined : this.#inboxes.head(instance);
  }

  addInboxItem(instance: string, sequence: number, item: InboxItem): void {
    this.#metadata.assertNewest(sequence);
    const metadata = this.#instances.get(instance);
    this.#assert(
      metadata?.owner !== undefined,
      "who waits for a key waits for its owner",
      instance,
    );
    if (metadata?.hasInbox === false) {
      this.#inboxes.markEmpty(instance);
      this.#instances.put(instance, { ...metadata, hasInbox: true });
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
      this.#forgetRows(instance, [key]);
      return;
    }
    this.#noteRows(instance, key);
    this.#states.set(instance, key, compactBytes(value));
  }

  clearState(instance: string): void {
    this.#knowEmpty(instance, this.#states);
    const listed = this.#listedKeys(instance);
    if (listed.length === 0) this.#states.clear(instance);
    for (const key of listed) this.#states.delete(instance, key);
    this.#forgetRows(instance, listed);
  }

  hasState(instance: string): boolean {
    return this.areRowsKnown(instance) ? this.hasRows(instance) : !this.#states.isEmpty(instance);
  }

  hasRows(instance: string): boolean {
    return this.#instances.get(instance)?.hasRows === true;
  }

  times(instance: string): ObjectExpiryTimes | undefined {
    return this.#instances.get(instance)?.times;
  }

  setTimes(instance: string, times: ObjectExpiryTimes | undefined): void {
    const metadata = this.#instances.get(instance);
    if (metadata?.hasRows === true) this.#instances.put(instance, { ...metadata, times });
  }

  release(instance: string): void {
    this.#instances.release(instance);
    this.#states.release(instance);
    this.#promises.release(instance);
  }

  /** Throws `CacheMissSignal` until everything that `clearState` will need is in memory. */
  expectClear(instance: string): void {
    if (this.areRowsKnown(instance)) return;
    this.#states.expectClear(instance);
    this.#promises.isEmpty(instance);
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
    this.#noteRows(instance, undefined);
    const { result } = promise;
    const kept =
      result?.kind === "success" ? { ...result, value: compactBytes(result.value) } : result;
    this.#promises.set(instance, key, { ...promise, result: kept });
  }

  clearPromises(instance: string): void {
    this.#knowEmpty(instance, this.#promises);
    this.#promises.clear(instance);
    this.#forgetRows(instance, []);
  }
}

/** Returns state keys as an instance's row lists them: not at all if they exceed the bounds. */
function listOf(keys: string[]): readonly string[] {
  const { countMax, charactersMax } = LISTED_KEYS;
  return keys.length > countMax || keys.join("").length > charactersMax ? UNLISTED : keys.sort();
}
