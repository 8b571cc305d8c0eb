/** Turns a setting in which zero means "never" into a delay for a `Scheduler`. */
export function zeroAsInfinity(delayMs: number): number {
  return delayMs > 0 ? delayMs : Number.POSITIVE_INFINITY;
}
