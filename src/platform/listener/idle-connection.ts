/** A connection that has had no request since its last response. */
export interface IdleConnection {
  readonly idleMs: number;
  /** Closes the connection now. Data that was already written is sent first. */
  close(): void;
}

/** Connections idle for less than this are not closed, since their next request may be imminent. */
const IDLE_MS_MIN = 1_000;

/** Closes up to `countMax` connections, longest idle first. Returns how many it closed. */
export function closeLongestIdle(idle: readonly IdleConnection[], countMax: number): number {
  const closed = idle
    .filter(({ idleMs }) => idleMs >= IDLE_MS_MIN)
    .sort((left, right) => right.idleMs - left.idleMs)
    .slice(0, countMax);
  for (const connection of closed) connection.close();
  return closed.length;
}
