/** A simple diff of two texts: their lines, and how many they share at the start and at the end. */

export interface ChangedLines {
  readonly before: readonly string[];
  readonly after: readonly string[];
  /** The number of equal lines at the start of both texts. `sameLast` counts those at the end. */
  readonly sameFirst: number;
  readonly sameLast: number;
}

export function compareLines(old: string, next: string): ChangedLines {
  const [before, after] = [old.split("\n"), next.split("\n")];
  const shorter = Math.min(before.length, after.length);
  let sameFirst = 0;
  while (sameFirst < shorter && before[sameFirst] === after[sameFirst]) sameFirst += 1;
  let sameLast = 0;
  while (sameLast < shorter - sameFirst && before.at(-1 - sameLast) === after.at(-1 - sameLast)) {
    sameLast += 1;
  }
  return { before, after, sameFirst, sameLast };
}
