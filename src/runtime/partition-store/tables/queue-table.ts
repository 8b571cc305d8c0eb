import { type KeyValueReader, SCAN_LIMIT_MAX, type WriteBatch } from "#engine";
import type { CacheBudget } from "../cache/generational-cache.ts";
import { CacheMissSignal } from "../cache/miss.ts";
import {
  type CachedUnit,
  NEW_CACHED_UNIT_FLAGS,
  WriteBehindCache,
} from "../cache/write-behind-cache.ts";
import { concat, prefixEnd, readUint64, uint64Key } from "../keys.ts";
import type { RowAssertion } from "./row-assertion.ts";
import type { UndoLog } from "./undo-log.ts";

/** The key layout, codec and cache budget of one `QueueTable`. */
export interface QueueFormat<V> {
  readonly assert: RowAssertion;
  readonly budget: CacheBudget;
  /** Returns the prefix of all keys of one queue. */
  prefix(name: string): Uint8Array;
  encode(item: V): Uint8Array;
  decode(bytes: Uint8Array): V;
}

/** An item with its sequence number. */
export interface SequencedItem<V> {
  readonly sequence: number;
  readonly item: V;
}

interface FrontItem<V> extends SequencedItem<V> {
  isRemoved: boolean;
}

interface Queue<V> extends CachedUnit {
  /** The first items in order, including some that are marked as removed. */
  front: FrontItem<V>[];
  /** Index in `front` of the first item that is not removed. */
  first: number;
  /** The sequence number up to which all items of the queue are in memory, in `front`. */
  knownUpTo: number;
  /** Changes that wait to be written; undefined where an item was removed. */
  changed: Map<number, V | undefined>;
  /** Changes that are being written, or that were written during a read in flight. */
  written: Map<number, V | undefined>;
}

const QUEUE_WEIGHT = 256;
const ITEM_WEIGHT = 200;
const PAGE_ITEMS = 256;
/**
 * A newly added item stays in memory only while the queue has fewer than this many there. Otherwise
 * it is read back from the engine when its turn comes.
 */
const FRONT_MAX = 1_024;

/**
 * A cached table of queues ordered by sequence number, used for the inboxes of objects. The front
 * of each queue is in memory, so that an operation costs the same however long the queue is.
 */
export class QueueTable<V> {
  readonly #format: QueueFormat<V>;
  readonly #reader: KeyValueReader;
  readonly #undo: UndoLog;
  readonly #cache: WriteBehindCache<Queue<V>>;

  constructor(format: QueueFormat<V>, reader: KeyValueReader, undo: UndoLog) {
    this.#format = format;
    this.#reader = reader;
    this.#undo = undo;
    this.#cache = new WriteBehindCache(format.budget, format.assert);
  }

  trim(): void {
    this.#cache.trim();
  }

  get dirtyCount(): number {
    return this.#cache.dirtyCount;
  }

  /** Declares that an uncached queue has no stored items, which saves reads. */
  markEmpty(name: string): void {
    if (this.#cache.get(name) === undefined) this.#add(name).knownUpTo = Number.POSITIVE_INFINITY;
  }

  /** First item; throws `CacheMissSignal` if it is not in memory. */
  head(name: string): SequencedItem<V> | undefined {
    const queue = this.#queue(name);
    const head = queue.front[queue.first];
    if (head === undefined && !isWhole(queue)) this.#miss(name);
    return head;
  }

  /**
   * All items in their order, or the first ones; throws `CacheMissSignal` if one is not in memory.
   */
  items(name: string, countMax = Number.POSITIVE_INFINITY): ReadonlyMap<number, V> {
    const queue = this.#queue(name);
    const items = new Map<number, V>();
    for (const { sequence, item, isRemoved } of queue.front) {
      if (!isRemoved && items.set(sequence, item).size >= countMax) return items;
    }
    if (!isWhole(queue)) this.#miss(name);
    return items;
  }

  add(name: string, sequence: number, item: V): void {
    const queue = this.#queue(name);
    const { front, changed, knownUpTo } = queue;
    this.#cache.markDirty(queue);
    changed.set(sequence, item);
    const isKept = isWhole(queue) && front.length - queue.first < FRONT_MAX;
    if (isKept) this.#keep(queue, sequence, item);
    else if (isWhole(queue)) queue.knownUpTo = sequence - 1;
    this.#undo.push(() => {
      changed.delete(sequence);
      queue.knownUpTo = knownUpTo;
      if (!isKept) return;
      front.pop();
      this.#cache.grow(queue, -ITEM_WEIGHT);
    });
  }

  #keep(queue: Queue<V>, sequence: number, item: V): void {
    queue.front.push({ sequence, item, isRemoved: false });
    this.#cache.grow(queue, ITEM_WEIGHT);
  }

  remove(name: string, sequence: number): void {
    const queue = this.#queue(name);
    const { front, changed, first } = queue;
    this.#cache.markDirty(queue);
    // An item that is added and removed between two writes is never written.
    const added = changed.get(sequence);
    if (added === undefined) changed.set(sequence, undefined);
    else changed.delete(sequence);
    const frontItem = findFrontItem(queue, sequence);
    if (frontItem !== undefined) frontItem.isRemoved = true;
    while (front[queue.first]?.isRemoved === true) queue.first++;
    this.#undo.push(() => {
      if (added === undefined) changed.delete(sequence);
      else changed.set(sequence, added);
      if (frontItem !== undefined) frontItem.isRemoved = false;
      queue.first = first;
    });
  }

  collect(batch: WriteBatch): void {
    for (const queue of this.#cache.collect()) {
      const prefix = this.#format.prefix(queue.name);
      for (const [sequence, item] of queue.changed) {
        const key = concat(prefix, uint64Key(sequence));
        if (item === undefined) batch.delete(key);
        else batch.put(key, this.#format.encode(item));
      }
      // Keep the changes of all writes while a read is in flight, since that read may not see them.
      const isRead = queue.readCount > 0;
      queue.written = isRead ? new Map([...queue.written, ...queue.changed]) : queue.changed;
      queue.changed = new Map();
      this.#forgetRemoved(queue);
    }
  }

  flushed(): void {
    for (const queue of this.#cache.flushed()) {
      if (queue.readCount === 0) queue.written = new Map();
    }
  }

  #queue(name: string): Queue<V> {
    return this.#cache.get(name) ?? this.#add(name);
  }

  #add(name: string): Queue<V> {
    return this.#cache.add({
      ...NEW_CACHED_UNIT_FLAGS,
      name,
      weight: QUEUE_WEIGHT,
      front: [],
      first: 0,
      knownUpTo: 0,
      changed: new Map(),
      written: new Map(),
    });
  }

  #forgetRemoved(queue: Queue<V>): void {
    if (queue.first === 0) return;
    this.#cache.grow(queue, -queue.first * ITEM_WEIGHT);
    queue.front.splice(0, queue.first);
    queue.first = 0;
  }

  #miss(name: string): never {
    throw new CacheMissSignal({ load: () => this.#load(name) });
  }

  /** Reads the next page of items. Pages grow with the number of items in memory. */
  #load(name: string): Promise<void> {
    const queue = this.#queue(name);
    return this.#cache.read(queue, () => this.#loadNext(queue));
  }

  async #loadNext(queue: Queue<V>): Promise<void> {
    const from = queue.knownUpTo;
    if (isWhole(queue)) return;
    const prefix = this.#format.prefix(queue.name);
    const range = { start: concat(prefix, uint64Key(from + 1)), end: prefixEnd(prefix) };
    const limit = Math.min(Math.max(PAGE_ITEMS, queue.front.length), SCAN_LIMIT_MAX);
    const page = await this.#reader.scan(range, { limit });
    // A concurrent read has already loaded these items.
    if (queue.knownUpTo !== from) return;
    const { changed, written } = queue;
    let last = from;
    for (const { key, value } of page) {
      last = readUint64(key, key.length - 8);
      const isRemoved = [changed, written].some((rows) => rows.has(last) && !rows.get(last));
      if (!isRemoved) this.#keep(queue, last, this.#format.decode(value));
    }
    queue.knownUpTo = last;
    if (page.length === limit) return;
    // The engine has no more items, so append those that are only in memory. Sort them, since
    // undoing a log record may have reordered the map.
    const unread = [...new Map([...written, ...changed])].filter(([sequence]) => sequence > last);
    for (const [sequence, item] of unread.sort(([left], [right]) => left - right)) {
      if (item !== undefined) this.#keep(queue, sequence, item);
    }
    queue.knownUpTo = Number.POSITIVE_INFINITY;
  }
}

function isWhole({ knownUpTo }: Queue<unknown>): boolean {
  return knownUpTo === Number.POSITIVE_INFINITY;
}

/** Finds an item by binary search. Returns undefined if it is not in memory. */
function findFrontItem<V>({ front, first }: Queue<V>, sequence: number): FrontItem<V> | undefined {
  let [low, high] = [first, front.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((front[middle] as FrontItem<V>).sequence < sequence) low = middle + 1;
    else high = middle;
  }
  const found = front[low];
  return found?.sequence === sequence ? found : undefined;
}
