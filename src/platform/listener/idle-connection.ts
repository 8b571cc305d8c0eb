/** A connection whose client has asked for nothing since its last answer. */
export interface IdleConnection {
  readonly idleMs: number;
  /** Closes it at once; what is written leaves first. */
  close(): void;
}

/** Clients send the next request within this time, or may wait for long. */
const IDLE_MS_MIN = 1_000;

/** Closes those that have been idle for longest, at most so many; tells how many. */
export function closeLongestIdle(idle: readonly IdleConnection[], countMax: number): number {
  const closed = idle
    .filter(({ idleMs }) => idleMs >= IDLE_MS_MIN)
    .sort((left, right) => right.idleMs - left.idleMs)
    .slice(0, countMax);
  for (const connection of closed) connection.close();
  return closed.length;
}
