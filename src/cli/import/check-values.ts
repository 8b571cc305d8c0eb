/**
 * Checks that the import can parse all rows of a running Restate. It uses the same parsers as the
 * copy, and discards the results.
 */
import { UNREADABLE_VALUE_ADVICE, UnreadableValue } from "./columns.ts";
import { entryOf, SELECT_ENTRIES } from "./journals.ts";
import { formatList, NAMED_MAX } from "./progress.ts";
import { promiseOf, SELECT_PROMISES, SELECT_STATE, stateOf } from "./read-retained.ts";
import { endOf, invocationOf, SELECT_STATUS, type StatusRow } from "./status-row.ts";
import type { ImportContext } from "./stop-source.ts";

/**
 * Parses all of Restate's rows as a trial. Returns one message that lists the unreadable values, or
 * an empty list if there are none.
 */
export async function checkValues({ source, file }: ImportContext): Promise<readonly string[]> {
  const problems: string[] = [];
  let count = 0;
  const check = <Row>(query: string, read: (row: Row) => unknown) =>
    source.stream<Row>(query, (page) => {
      for (const row of page) {
        try {
          read(row);
        } catch (error) {
          if (!(error instanceof UnreadableValue)) throw error;
          if (++count <= NAMED_MAX) problems.push(error.message);
        }
      }
    });
  await check<StatusRow>(SELECT_STATUS, (row) => {
    invocationOf(row, file);
    if (row.status === "completed") endOf(row);
  });
  await check(SELECT_ENTRIES, entryOf);
  await check(SELECT_STATE, stateOf);
  await check(SELECT_PROMISES, promiseOf);
  return count === 0 ? [] : [`${formatList(problems, count)}. ${UNREADABLE_VALUE_ADVICE}`];
}
