/**
 * Returns the complete rows of a truncated response such as `{"rows":[{…},{…`.
 *
 * @param text may be cut off at any position
 */
export function parseTruncatedRows<Row>(text: string): readonly Row[] {
  const between = "},{";
  // Cut after the last complete row. If `},{` turns out to be inside a string or a nested value,
  // parsing fails, and the loop tries an earlier one.
  for (let at = text.lastIndexOf(between); at > 0; at = text.lastIndexOf(between, at - 1)) {
    try {
      return (JSON.parse(`${text.slice(0, at + 1)}]}`) as { readonly rows: readonly Row[] }).rows;
    } catch {}
  }
  return [];
}
