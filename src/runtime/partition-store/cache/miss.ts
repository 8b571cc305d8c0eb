/** Data that is not in memory, and has to be loaded before a record can be applied. */
export interface MissingRows {
  load(): Promise<void>;
}

/**
 * Thrown by the tables when a row is not in memory. Private to the store and the processor: the
 * record is undone, the row is loaded, and the record is applied again.
 */
export class CacheMissSignal {
  readonly missing: MissingRows;

  constructor(missing: MissingRows) {
    this.missing = missing;
  }
}
