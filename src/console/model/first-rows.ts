/**
 * Rows of the beginning of an answer, `{"rows":[{…},{…`, as far as they are whole.
 *
 * @param text was cut anywhere
 */
export function firstRows<Row>(text: string): readonly Row[] {
  const between = "},{";
  // It may stand in a text of a user, or within a value: then this is no JSON.
  for (let at = text.lastIndexOf(between); at > 0; at = text.lastIndexOf(between, at - 1)) {
    try {
      return (JSON.parse(`${text.slice(0, at + 1)}]}`) as { readonly rows: readonly Row[] }).rows;
    } catch {}
  }
  return [];
}
