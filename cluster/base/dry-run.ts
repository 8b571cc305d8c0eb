/**
 * Ensures that a request for a dry run is never carried out by an operation that has no dry run.
 */

/**
 * Matches names such as `dry_run`, `dryRun`, `isDryRun`, `--dry-run` and the header `x-dry-run`.
 */
const WORD = /^[-_]{0,2}(?:(?:is|x|stet|x-stet|x-restate)[-_. ]?)?dry[-_. ]?run$/i;
/** Values that request a real run, which every operation supports. */
const NO: ReadonlySet<unknown> = new Set([false, "false", null, undefined]);

/**
 * Returns the name of a member that requests a dry run in a way that the operation would not
 * notice. Nested members are not checked: they are users' data, such as an input or state.
 * @param members an object, or a list of objects
 * @param own the only name that the operation understands here
 */
export function findStrayDryRun(members: unknown, own?: string): string | undefined {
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
 * Builds the error message for a dry-run member that the operation does not understand.
 * @param way how to request a dry run of this operation, if it has one
 */
export function explainStrayDryRun(operation: string, stray: string, way?: string): string {
  const reason =
    way === undefined
      ? `has no dry run. Leave out "${stray}" to carry it out`
      : `does not take "${stray}" like this. For a dry run, send ${way}`;
  return `Nothing was done: ${operation} ${reason}`;
}
