/**
 * Checks that the import can parse all rows of a running Restate. It uses the same parsers as the
 * copy, and discards the results.
 */
import { UNREADABLE_VALUE_ADVICE, UnreadableValue } from "./columns.ts";
import { parseJournalEntryRow, SELECT_JOURNAL_ENTRIES } from "./journals.ts";
import { formatTruncatedList, LISTED_ROWS_MAX } from "./progress.ts";
import { parsePromiseRow, parseStateRow, SELECT_PROMISES, SELECT_STATE } from "./read-retained.ts";
import {
  type InvocationStatusRow,
  parseInvocationOutcome,
  parseInvocationRow,
  SELECT_INVOCATION_STATUS,
} from "./status-row.ts";
import type { ImportContext } from "./stop-source.ts";

/**
 * Parses all of Restate's rows without copying them. Returns one message that lists the unreadable
 * values, or an empty list if there are none.
 */
export async function findUnreadableValues({
  source,
  file,
}: ImportContext): Promise<readonly string[]> {
  const problems: string[] = [];
  let count = 0;
  const check = <Row>(query: string, read: (row: Row) => unknown) =>
    source.stream<Row>(query, (page) => {
      for (const row of page) {
        try {
          read(row);
        } catch (error) {
          if (!(error instanceof UnreadableValue)) throw error;
          if (++count <= LISTED_ROWS_MAX) problems.push(error.message);
        }
      }
    });
  await check<InvocationStatusRow>(SELECT_INVOCATION_STATUS, (row) => {
    parseInvocationRow(row, file);
    if (row.status === "completed") parseInvocationOutcome(row);
  });
  await check(SELECT_JOURNAL_ENTRIES, parseJournalEntryRow);
  await check(SELECT_STATE, parseStateRow);
  await check(SELECT_PROMISES, parsePromiseRow);
  return count === 0 ? [] : [`${formatTruncatedList(problems, count)}. ${UNREADABLE_VALUE_ADVICE}`];
}
