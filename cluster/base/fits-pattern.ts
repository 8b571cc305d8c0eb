/**
 * Whether a name matches a pattern in which `*` stands for any characters. Unlike a regular
 * expression, this does not backtrack, so a crafted name cannot make it slow.
 */
export function matchesWildcard(pattern: string, name: string): boolean {
  const parts = pattern.split("*");
  const first = parts.shift() ?? "";
  const last = parts.pop();
  if (last === undefined) return first === name;
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - last.length >= at && name.endsWith(last);
}
