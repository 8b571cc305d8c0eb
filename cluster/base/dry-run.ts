/** A request that asks for a dry run must never be carried out by something that has none. */

/** Such as `dry_run`, `dryRun`, `isDryRun`, `--dry-run` and the header `x-dry-run`. */
const WORD = /^[-_]{0,2}(?:(?:is|x|stet|x-stet|x-restate)[-_. ]?)?dry[-_. ]?run$/i;
/** These ask for the real thing, which every operation can do. */
const NO: ReadonlySet<unknown> = new Set([false, "false", null, undefined]);

/**
 * The name of a member that asks for a dry run in a way that the operation would not notice.
 * Deeper members are users' data, such as an input or state.
 *
 * @param members an object, or a list of such
 * @param own the one name that the operation understands here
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

/** @param way how the operation is asked for a dry run, if it has one */
export function explainStrayDryRun(operation: string, stray: string, way?: string): string {
  const reason =
    way === undefined
      ? `has no dry run. Leave out "${stray}" to carry it out`
      : `does not take "${stray}" like this. For a dry run, send ${way}`;
  return `Nothing was done: ${operation} ${reason}`;
}
