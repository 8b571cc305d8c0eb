const PLAIN = /^[^\s,"\\*…]+$/;

/**
 * Prints a filter word that matches these values literally: `service:Payments,"Order desk"`.
 *
 * @param name the field, or undefined for a bare search text
 */
export function printFilterWord(name: string | undefined, values: readonly string[]): string {
  const printed = values.map((value) => {
    if (name !== undefined && PLAIN.test(value)) return value;
    return `"${value.replaceAll(/["\\]/g, "\\$&")}"`;
  });
  return `${name === undefined ? "" : `${name}:`}${printed.join(",")}`;
}
