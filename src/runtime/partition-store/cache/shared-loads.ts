/** A read of many rows that is in flight. */
export interface InFlightLoad {
  /** True if the rows were changed during the read, so that its result is stale. */
  readonly isOvertaken: boolean;
}

/**
 * Deduplicates reads in flight by name, so that all callers that need the same rows share one read.
 */
export class LoadDeduplicator {
  readonly #loads = new Map<string, { isOvertaken: boolean; done: Promise<void> }>();

  /**
   * Runs `read`, or joins the read in flight for this name.
   * @param read must cache its result unless `isOvertaken` marks it as stale; callers then get
   *   another cache miss
   */
  share(name: string, read: (load: InFlightLoad) => Promise<void>): Promise<void> {
    const present = this.#loads.get(name);
    if (present !== undefined && !present.isOvertaken) return present.done;
    const load = { isOvertaken: false, done: Promise.resolve() };
    this.#loads.set(name, load);
    load.done = read(load).finally(() => {
      if (this.#loads.get(name) === load) this.#loads.delete(name);
    });
    return load.done;
  }

  /** Marks the read in flight for this name as stale, since its rows are being changed. */
  overtake(name: string): void {
    if (this.#loads.size === 0) return;
    const load = this.#loads.get(name);
    if (load !== undefined) load.isOvertaken = true;
  }
}
