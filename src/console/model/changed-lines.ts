/** Two texts side by side: which lines of each are not in both. */

export interface ChangedLines {
  readonly before: readonly string[];
  readonly after: readonly string[];
  /** Lines at the start, and at the end, that both have. */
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
