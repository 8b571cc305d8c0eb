/**
 * Returns whether a JSON value is nested deeper than `levelsMax`. It does not recurse, so it can
 * guard code that does.
 */
export function isDeeperThan(value: unknown, levelsMax: number): boolean {
  let level: unknown[] = [value];
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > levelsMax) return true;
    level = level.flatMap((item) =>
      typeof item === "object" && item !== null
        ? Object.values(item).filter((child) => typeof child === "object" && child !== null)
        : [],
    );
  }
  return false;
}
