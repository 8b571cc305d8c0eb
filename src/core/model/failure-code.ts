const CODE_NAMES: ReadonlyMap<number, string> = new Map([
  [400, "Bad request"],
  [404, "Not found"],
  [409, "Aborted"],
  [410, "Gone"],
  [415, "Unsupported media type"],
  [470, "Not ready"],
  [500, "Internal"],
  [570, "Journal mismatch"],
  [571, "Protocol violation"],
  [572, "Unsupported feature"],
  [573, "Unsupported feature"],
]);

/** Formats a code as `500 Internal`, or as the number alone if it has no name. */
export function formatFailureCode(code: number): string {
  const name = CODE_NAMES.get(code);
  return name === undefined ? `${code}` : `${code} ${name}`;
}
