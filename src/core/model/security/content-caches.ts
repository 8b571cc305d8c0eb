/** Returns whether the encryption key of a scope was destroyed. */
export type IsScopeKeyDestroyed = (scope: string | undefined) => boolean;

/**
 * The registry of all caches on a node that keep decrypted contents beyond one request. They are
 * all dropped when the encryption key of a scope is destroyed. Create such a cache with `of`, or
 * clear it in an `onDrop` listener.
 */
export class DecryptedContentCaches {
  #byOwner = new WeakMap<object, Map<() => unknown, unknown>>();
  readonly #listeners = new Set<(isDestroyed: IsScopeKeyDestroyed) => void>();

  /**
   * Returns the owner's cache, creating it on first use and after all caches were dropped. Call
   * this before you read the data to cache: if an encryption key is destroyed during the read, the
   * data then lands in a discarded cache.
   */
  of<Cache>(owner: object, create: () => Cache): Cache {
    const caches = this.#byOwner.get(owner) ?? new Map<() => unknown, unknown>();
    this.#byOwner.set(owner, caches);
    if (!caches.has(create)) caches.set(create, create());
    return caches.get(create) as Cache;
  }

  /** Registers a listener for a cache that cannot simply be replaced. It is never removed. */
  onDrop(listener: (isDestroyed: IsScopeKeyDestroyed) => void): void {
    this.#listeners.add(listener);
  }

  drop(isDestroyed: IsScopeKeyDestroyed): void {
    this.#byOwner = new WeakMap();
    for (const listener of this.#listeners) listener(isDestroyed);
  }
}
