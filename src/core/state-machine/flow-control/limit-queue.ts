import { assert } from "#base/assert";
import { IndexedHeap } from "#base/heap";
import type { LimitWaiter } from "../partition-state.ts";

/** Waiters under one path: a scope, or a scope with one or two components of a limit key. */
interface Level {
  /** `scope`, `scope/l1` or `scope/l1/l2`; empty for the level above all scopes. */
  readonly path: string;
  readonly above: Level | undefined;
  /** Levels below that have waiters. */
  readonly below: Set<Level>;
  /** Waiters whose limit key ends at this level. */
  readonly waiters: IndexedHeap<LimitWaiter>;
  /** The child levels that have an eligible waiter and are not marked as full (`isParked`). */
  readonly open: IndexedHeap<Level>;
  /** The first eligible waiter at or below this level. */
  first: LimitWaiter | undefined;
  /**
   * True if searches skip this limit path: it was found full, and neither its slots nor the rules
   * have changed since.
   */
  isParked: boolean;
}

/**
 * Finds the next invocation to start among those that wait in order of arrival for concurrency
 * limits, without scanning those that cannot start.
 *
 * The levels of all paths form a tree, in which each level offers its first waiter to its parent. A
 * level that is found full is parked, and offers nothing until its slots or the rules change. Each
 * parking is paid for by the change that unparks it, so a search takes O(log n) amortised.
 *
 * The queue is derived from the rows of waiters. Its results depend only on those rows and on the
 * capacities, never on earlier queries.
 */
export class LimitQueue {
  readonly #top: Level = levelOf("", undefined);
  readonly #levels = new Map<string, Level>();
  readonly #parked = new Set<Level>();

  add(scope: string, waiter: LimitWaiter): void {
    let level = this.#levelOf(scope, this.#top);
    for (const path of pathsBelow(scope, waiter.limitKey)) level = this.#levelOf(path, level);
    level.waiters.add(waiter);
    refresh(level);
  }

  /** Removes a waiter, which must be the same object that was added. */
  delete(scope: string, waiter: LimitWaiter): void {
    const path = pathsBelow(scope, waiter.limitKey).at(-1) ?? scope;
    let level = this.#levels.get(path);
    assert(level !== undefined, "a waiter is removed where it was added");
    level.waiters.delete(waiter);
    refresh(level);
    while (level.above !== undefined && level.waiters.size === 0 && level.below.size === 0) {
      this.#levels.delete(level.path);
      this.#parked.delete(level);
      level.above.below.delete(level);
      level = level.above;
    }
  }

  /**
   * Returns true if any invocation waits under a limit path. For such a path, `reopen` must be
   * called whenever its slots in use change.
   */
  hasLevel(path: string): boolean {
    return this.#levels.has(path);
  }

  /** Includes a full limit path in searches again, after its slots in use have changed. */
  reopen(path: string): void {
    const level = this.#levels.get(path);
    if (level !== undefined) this.#unpark(level);
  }

  /** Includes all full limit paths in searches again, after the rules have changed. */
  reopenAll(): void {
    for (const level of this.#parked) this.#unpark(level);
  }

  /**
   * Returns the first waiter that has capacity on all its levels, in one scope or in all.
   *
   * @param hasCapacity returns whether a path has a free slot
   */
  first(
    hasCapacity: (path: string) => boolean,
    scope: string | undefined,
  ): LimitWaiter | undefined {
    if (scope === undefined) return this.#settle(this.#top, hasCapacity);
    const level = this.#levels.get(scope);
    if (level === undefined || level.isParked || !hasCapacity(scope)) return undefined;
    return this.#settle(level, hasCapacity);
  }

  /**
   * Parks full levels below `level` until its first waiter can start, and returns that waiter.
   * `level` itself must have capacity.
   */
  #settle(level: Level, hasCapacity: (path: string) => boolean): LimitWaiter | undefined {
    for (;;) {
      const open = level.open.first;
      // The first waiter is not from a child path, so it waits at this path itself.
      if (open === undefined || open.first !== level.first) return level.first;
      if (!hasCapacity(open.path)) {
        this.#park(open);
        continue;
      }
      const offered = open.first;
      if (this.#settle(open, hasCapacity) === offered) return offered;
    }
  }

  #park(level: Level): void {
    level.isParked = true;
    this.#parked.add(level);
    const { above } = level;
    assert(above !== undefined, "the level above all scopes has no limit");
    above.open.delete(level);
    refresh(above);
  }

  #unpark(level: Level): void {
    if (!level.isParked) return;
    level.isParked = false;
    this.#parked.delete(level);
    const above = level.above as Level;
    if (level.first !== undefined) above.open.add(level);
    refresh(above);
  }

  #levelOf(path: string, above: Level): Level {
    const present = this.#levels.get(path);
    if (present !== undefined) return present;
    const level = levelOf(path, above);
    this.#levels.set(path, level);
    above.below.add(level);
    return level;
  }
}

function levelOf(path: string, above: Level | undefined): Level {
  return {
    path,
    above,
    below: new Set(),
    waiters: new IndexedHeap(isBefore),
    open: new IndexedHeap((left, right) =>
      isBefore(left.first as LimitWaiter, right.first as LimitWaiter),
    ),
    first: undefined,
    isParked: false,
  };
}

/** Recomputes the first waiter of a level, and of the levels above it. */
function refresh(from: Level): void {
  for (let level: Level | undefined = from; level !== undefined; level = level.above) {
    const own = level.waiters.first;
    const below = level.open.first?.first;
    const first = own === undefined || (below !== undefined && isBefore(below, own)) ? below : own;
    if (first === level.first) return;
    const { above, isParked } = level;
    above?.open.delete(level);
    level.first = first;
    if (above !== undefined && !isParked && first !== undefined) above.open.add(level);
  }
}

function pathsBelow(scope: string, limitKey: string | undefined): readonly string[] {
  const paths: string[] = [];
  if (limitKey === undefined) return paths;
  for (const component of limitKey.split("/")) paths.push(`${paths.at(-1) ?? scope}/${component}`);
  return paths;
}

/**
 * Orders waiters. Those that hold the lock of an object key go first. The rest follow in the order
 * in which they could first have started, even if they have suspended and queued again since.
 */
function isBefore(left: LimitWaiter, right: LimitWaiter): boolean {
  if (left.holdsLock !== right.holdsLock) return left.holdsLock;
  if (left.readySinceMs !== right.readySinceMs) return left.readySinceMs < right.readySinceMs;
  if (left.incarnation !== right.incarnation) return left.incarnation < right.incarnation;
  return left.sequence < right.sequence;
}
