/** Whether the key of a scope was destroyed. */
export type IsDestroyed = (scope: string | undefined) => boolean;

/**
 * Everything on a node that keeps opened contents beyond one request. It is all dropped when the
 * key of a scope is destroyed: keep such a cache here with `of`, or empty it in `onDrop`.
 */
export class ContentCaches {
  #byOwner = new WeakMap<object, Map<() => unknown, unknown>>();
  readonly #listeners = new Set<(isDestroyed: IsDestroyed) => void>();

  /**
   * The cache that `create` makes for an owner, once until the next drop. Get it before reading
   * what goes into it: a read that a drop overtakes then fills a cache that nobody uses any more.
   */
  of<Cache>(owner: object, create: () => Cache): Cache {
    const caches = this.#byOwner.get(owner) ?? new Map<() => unknown, unknown>();
    this.#byOwner.set(owner, caches);
    if (!caches.has(create)) caches.set(create, create());
    return caches.get(create) as Cache;
  }

  /** For what cannot just be replaced. It is called for as long as the node runs. */
  onDrop(listener: (isDestroyed: IsDestroyed) => void): void {
    this.#listeners.add(listener);
  }

  drop(isDestroyed: IsDestroyed): void {
    this.#byOwner = new WeakMap();
    for (const listener of this.#listeners) listener(isDestroyed);
  }
}
