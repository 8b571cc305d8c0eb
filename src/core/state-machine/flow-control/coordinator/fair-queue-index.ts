import { IndexedHeap } from "#base/heap";
import {
  blockRowName,
  type FairQueueNode,
  type FairQueueOrder,
  isTagBlock,
  type LevelBlock,
  lackedResourceOf,
} from "../limit-tables.ts";
import { hasLevelBit, levelsOf } from "../tickets.ts";
import {
  isRefusableQueue,
  limitPathOfQueueNode,
  PATH_END_MARK,
  parseQueueTag,
  parseTicketClass,
} from "./queue-names.ts";

interface Entry {
  readonly name: string;
  readonly above: Entry | undefined;
  /**
   * The limit path that this node of the fair queueing tree stands for. Undefined for the root, and
   * for the end-of-path marker (`=`) and the queues below it.
   */
  readonly path: string | undefined;
  /**
   * The names of the blocks (markers of exhausted capacity) that would keep this entry from being
   * served.
   */
  readonly blockNames: readonly string[];
  /** The stored row of this tree node. Undefined while only its descendants have a row. */
  row: FairQueueNode | undefined;
  childCount: number;
  /** The children that have a waiting ticket which is not blocked. */
  open: IndexedHeap<Entry> | undefined;
  isOpen: boolean;
}

interface Due {
  readonly name: string;
  readonly dueMs: number;
}

/**
 * An in-memory index of the fair queueing nodes and blocks, which finds the next ticket in O(log
 * keys). Each node keeps its eligible children in a heap ordered by virtual time, so following the
 * first child from the root leads to the next queue.
 *
 * The index has an entry for each node, and none for tickets. Rows may be set in any order.
 */
export class FairQueueIndex implements FairQueueOrder {
  readonly #entries = new Map<string, Entry>();
  /**
   * The tree nodes of each limit path. A path has one node for each class of tickets (priority and
   * kind of capacity).
   */
  readonly #byPath = new Map<string, Entry[]>();
  /**
   * The side queues, which hold tickets that were moved aside to let others pass. Keyed by the name
   * of the shortage marker (`LevelBlock`) that would stop them.
   */
  readonly #byTag = new Map<string, Set<Entry>>();
  /**
   * For each limit path, the names of its shortage markers (`LevelBlock`) that stop only certain
   * side queues, not the whole path.
   */
  readonly #tagBlocks = new Map<string, Set<string>>();
  /** Heaps of queues, oldest first. A queue is listed under each key that `ageKeysOf` returns. */
  readonly #byAge = new Map<string, IndexedHeap<Entry>>();
  readonly #blocked = new Set<string>();
  readonly #dues = new Map<string, Due>();
  readonly #byDue = new IndexedHeap<Due>((left, right) =>
    left.dueMs === right.dueMs ? left.name < right.name : left.dueMs < right.dueMs,
  );

  get firstDue(): Due | undefined {
    return this.#byDue.first;
  }

  nextQueue(root: string): string | undefined {
    let entry = this.#entries.get(root);
    while (entry !== undefined && entry.row?.lane === undefined) entry = entry.open?.first;
    return entry?.name;
  }

  upcomingQueues(root: string, countMax: number): readonly string[] {
    const queues: string[] = [];
    const visit = (entry: Entry, most: number): void => {
      if (entry.row?.lane !== undefined) queues.push(entry.name);
      for (const child of inOrder(entry.open?.items ?? [])) {
        if (queues.length >= most) return;
        visit(child, most);
      }
    };
    for (const ofClass of this.#byPath.get(root) ?? []) visit(ofClass, queues.length + countMax);
    return queues;
  }

  waitingAt(path: string): number {
    let count = 0;
    for (const { row } of this.#byPath.get(path) ?? []) count += row?.waiting ?? 0;
    return count;
  }

  oldestQueue(path: string): string | undefined {
    return this.#byAge.get(path)?.first?.name;
  }

  oldestDeferred(path: string): string | undefined {
    return this.#byAge.get(blockRowName(path, DEFERRED))?.first?.name;
  }

  tagBlocksAt(path: string): readonly string[] {
    return [...(this.#tagBlocks.get(path) ?? [])];
  }

  hasTaggedQueue(name: string): boolean {
    return this.#byTag.has(name);
  }

  setNode(name: string, row: FairQueueNode | undefined): void {
    const entry = this.#entryOf(name);
    const before = entry.row;
    const changesAge = before?.lane?.sinceMs !== row?.lane?.sinceMs;
    const moves =
      entry.isOpen && (before?.turn !== row?.turn || before?.sequence !== row?.sequence);
    if (moves) entry.above?.open?.delete(entry);
    if (changesAge) this.#forgetAge(entry);
    entry.row = row;
    if (changesAge && row !== undefined) this.#noteAge(entry);
    if (moves && row !== undefined) entry.above?.open?.add(entry);
    if (before?.lane?.dueMs !== row?.lane?.dueMs) this.#setDue(name, row?.lane?.dueMs);
    this.#refresh(entry);
    if (row === undefined) this.#prune(entry);
  }

  setBlock(name: string, block: LevelBlock | undefined, before: LevelBlock | undefined): void {
    if (block === undefined) this.#blocked.delete(name);
    else this.#blocked.add(name);
    this.#setDue(name, block?.untilMs);
    const changed = block === undefined || before === undefined ? (block ?? before) : undefined;
    if (changed === undefined || lackedResourceOf(changed) === "work") return;
    const hasTag = isTagBlock(changed);
    if (hasTag) setMember(this.#tagBlocks, changed.path, name, block !== undefined);
    const entries = hasTag ? this.#byTag.get(name) : this.#byPath.get(changed.path);
    for (const entry of entries ?? []) this.#refresh(entry);
  }

  /**
   * Adds an entry to its parent's heap or removes it, and propagates the change to its ancestors.
   */
  #refresh(from: Entry): void {
    for (let entry = from; entry.above !== undefined; entry = entry.above) {
      const { row, open, blockNames, above } = entry;
      const hasOffer = row !== undefined && (row.lane !== undefined || (open?.size ?? 0) > 0);
      const isOpen = hasOffer && !blockNames.some((name) => this.#blocked.has(name));
      if (isOpen === entry.isOpen) return;
      entry.isOpen = isOpen;
      above.open ??= new IndexedHeap(isBefore);
      if (isOpen) above.open.add(entry);
      else above.open.delete(entry);
    }
  }

  #entryOf(name: string): Entry {
    const known = this.#entries.get(name);
    if (known !== undefined) return known;
    const end = name.lastIndexOf("/");
    const above = end < 0 ? undefined : this.#entryOf(name.slice(0, end));
    const components = name.split("/");
    const path =
      above === undefined || components.includes(PATH_END_MARK)
        ? undefined
        : limitPathOfQueueNode(name);
    const blockNames = path === undefined ? tagBlocksOf(name) : blockNamesOf(path, components);
    const entry = { name, above, path, blockNames, ...WITHOUT_ROW };
    if (path === undefined)
      for (const each of blockNames) setMember(this.#byTag, each, entry, true);
    if (above !== undefined) above.childCount++;
    if (path !== undefined) this.#byPath.set(path, [...(this.#byPath.get(path) ?? []), entry]);
    this.#entries.set(name, entry);
    return entry;
  }

  #prune(entry: Entry): void {
    const { name, above, path, row, childCount } = entry;
    if (row !== undefined || childCount > 0) return;
    this.#entries.delete(name);
    if (path !== undefined) {
      const others = this.#byPath.get(path)?.filter((each) => each !== entry) ?? [];
      if (others.length === 0) this.#byPath.delete(path);
      else this.#byPath.set(path, others);
    } else {
      for (const each of entry.blockNames) setMember(this.#byTag, each, entry, false);
    }
    if (above === undefined) return;
    above.childCount--;
    this.#prune(above);
  }

  #noteAge(queue: Entry): void {
    for (const path of ageKeysOf(queue.name)) {
      const queues = this.#byAge.get(path) ?? new IndexedHeap(isOlder);
      this.#byAge.set(path, queues);
      queues.add(queue);
    }
  }

  #forgetAge(queue: Entry): void {
    for (const path of ageKeysOf(queue.name)) {
      const queues = this.#byAge.get(path);
      queues?.delete(queue);
      if (queues?.size === 0) this.#byAge.delete(path);
    }
  }

  #setDue(name: string, dueMs: number | undefined): void {
    const before = this.#dues.get(name);
    if (before !== undefined) this.#byDue.delete(before);
    this.#dues.delete(name);
    if (dueMs === undefined) return;
    const due = { name, dueMs };
    this.#dues.set(name, due);
    this.#byDue.add(due);
  }
}

const WITHOUT_ROW = { row: undefined, childCount: 0, open: undefined, isOpen: false };

const DEFERRED = "deferred";

/**
 * Returns the keys under which `#byAge` lists a queue, so that the oldest ticket can be found. If
 * its tickets may be refused, the keys include each prefix of its limit path. If they cost more
 * than a budget has left, the keys include one for that budget.
 */
function ageKeysOf(queue: string): readonly string[] {
  const tag = parseQueueTag(queue);
  return [
    ...(isRefusableQueue(queue) ? levelsOf(limitPathOfQueueNode(queue)) : []),
    ...(tag?.unit === undefined ? [] : [blockRowName(tag.path, DEFERRED)]),
  ];
}

function setMember<T>(sets: Map<string, Set<T>>, key: string, item: T, isMember: boolean): void {
  const members = sets.get(key) ?? new Set<T>();
  if (isMember) sets.set(key, members.add(item));
  else if (members.delete(item) && members.size === 0) sets.delete(key);
}

function tagBlocksOf(name: string): readonly string[] {
  const tag = parseQueueTag(name);
  return tag === undefined ? [] : [blockRowName(tag.path, tag.tag)];
}

function blockNamesOf(path: string, components: readonly string[]): readonly string[] {
  const { slotLevels, needsUnits, needsBudget } = parseTicketClass(components[1] ?? "");
  return [
    ...(hasLevelBit(slotLevels, components.length - 2) ? [blockRowName(path, "slots")] : []),
    ...(needsUnits ? [blockRowName(path, "units")] : []),
    ...(needsBudget ? [blockRowName(path, "budget")] : []),
  ];
}

/** Iterates lazily over the items of a heap in sorted order, without changing the heap. */
function* inOrder(items: readonly Entry[]): Iterable<Entry> {
  if (items.length < 2) return yield* items;
  const next = new IndexedHeap<number>((left, right) =>
    isBefore(items[left] as Entry, items[right] as Entry),
  );
  for (next.add(0); next.first !== undefined;) {
    const at = next.first;
    next.removeAt(0);
    yield items[at] as Entry;
    for (const below of [2 * at + 1, 2 * at + 2]) if (below < items.length) next.add(below);
  }
}

function isBefore(left: Entry, right: Entry): boolean {
  const one = left.row as FairQueueNode;
  const other = right.row as FairQueueNode;
  return one.turn === other.turn ? one.sequence < other.sequence : one.turn < other.turn;
}

function isOlder(left: Entry, right: Entry): boolean {
  const difference = (left.row?.lane?.sinceMs ?? 0) - (right.row?.lane?.sinceMs ?? 0);
  return difference === 0 ? left.name < right.name : difference < 0;
}
