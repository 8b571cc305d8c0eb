/** A read of many rows that is under way. */
export interface Load {
  /** Its rows were changed without being read: what it finds does not hold. */
  readonly isOvertaken: boolean;
}

/** Reads that are under way, one for each name: all who need the same rows wait for one read. */
export class SharedLoads {
  readonly #loads = new Map<string, { isOvertaken: boolean; done: Promise<void> }>();

  /** @param read keeps what it finds, unless it was overtaken; those that need it then ask again */
  share(name: string, read: (load: Load) => Promise<void>): Promise<void> {
    const present = this.#loads.get(name);
    if (present !== undefined && !present.isOvertaken) return present.done;
    const load = { isOvertaken: false, done: Promise.resolve() };
    this.#loads.set(name, load);
    load.done = read(load).finally(() => {
      if (this.#loads.get(name) === load) this.#loads.delete(name);
    });
    return load.done;
  }

  /** Rows of this name change although they were not read. */
  overtake(name: string): void {
    if (this.#loads.size === 0) return;
    const load = this.#loads.get(name);
    if (load !== undefined) load.isOvertaken = true;
  }
}
