/** A metric that counts events and never decreases. */
export interface Counter {
  /** @param count the increment; default 1 */
  add(count?: number): void;
}

/** A metric whose value can go up and down. */
export interface Gauge {
  set(value: number): void;
  add(difference: number): void;
}

/**
 * A metric that reports the quantiles, sum and count of observed values. Durations are in seconds.
 */
export interface Summary {
  observe(value: number): void;
}
