/**
 * Detects a dry-run flag that an operation would ignore, so that the request is refused instead of
 * being carried out for real.
 */

/**
 * Matches names such as `dry_run`, `dryRun`, `isDryRun`, `--dry-run` and the header `x-dry-run`.
 */
const WORD = /^[-_]{0,2}(?:(?:is|x|stet|x-stet|x-restate)[-_. ]?)?dry[-_. ]?run$/i;
/** Values of a dry-run flag that mean "no dry run". Every operation accepts them. */
const NO: ReadonlySet<unknown> = new Set([false, "false", null, undefined]);

/**
 * Returns the name of a request field that asks for a dry run but that the operation would ignore.
 * Nested fields are not checked: they are users' data, such as an input or state.
 * @param members an object, or a list of objects
 * @param own the name of the operation's own dry-run field, if it has one
 */
export function findIgnoredDryRunFlag(members: unknown, own?: string): string | undefined {
  for (const item of Array.isArray(members) ? members : [members]) {
    if (typeof item !== "object" || item === null || Array.isArray(item)) continue;
    const stray = Object.keys(item).find(
      (name) => name !== own && WORD.test(name) && !NO.has(item[name]),
    );
    if (stray !== undefined) return stray;
  }
  return undefined;
}

/**
 * Builds the error message for a request with a dry-run flag that the operation does not support.
 * @param way how to request a dry run of this operation, if it has one
 */
export function explainIgnoredDryRunFlag(operation: string, stray: string, way?: string): string {
  const reason =
    way === undefined
      ? `has no dry run. Leave out "${stray}" to carry it out`
      : `does not take "${stray}" like this. For a dry run, send ${way}`;
  return `Nothing was done: ${operation} ${reason}`;
}
