/**
 * Truncates a text that is meant only for display, and appends how much was cut.
 *
 * @param lengthMax UTF-16 units that are kept
 */
export function shortenText(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  // Drop a trailing half of a surrogate pair, which cannot be encoded as UTF-8.
  const kept = text.slice(0, lengthMax).replace(/[\uD800-\uDBFF]$/, "");
  return `${kept}… (${text.length - kept.length} more characters)`;
}
