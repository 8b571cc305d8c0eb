/**
 * Whether a name matches a pattern in which `*` stands for any characters. Unlike a regular
 * expression, this does not backtrack, so a crafted name cannot make it slow.
 */
export function matchesWildcard(pattern: string, name: string): boolean {
  // A scan checks each row against each of a token's patterns, so the pattern is not split.
  let star = pattern.indexOf("*");
  if (star < 0) return pattern === name;
  if (!name.startsWith(pattern.slice(0, star))) return false;
  let at = star;
  for (;;) {
    const next = pattern.indexOf("*", star + 1);
    if (next < 0) break;
    const part = pattern.slice(star + 1, next);
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
    star = next;
  }
  const last = pattern.slice(star + 1);
  return name.length - last.length >= at && name.endsWith(last);
}
