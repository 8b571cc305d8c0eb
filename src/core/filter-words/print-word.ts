const PLAIN = /^[^\s,"\\*…]+$/;

/**
 * Prints a word that finds exactly these texts: `service:Payments,"Order desk"`.
 *
 * @param name undefined: a text anywhere
 */
export function printWord(name: string | undefined, values: readonly string[]): string {
  const printed = values.map((value) => {
    if (name !== undefined && PLAIN.test(value)) return value;
    return `"${value.replaceAll(/["\\]/g, "\\$&")}"`;
  });
  return `${name === undefined ? "" : `${name}:`}${printed.join(",")}`;
}
