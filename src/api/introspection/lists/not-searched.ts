/** The reasons that a client gets when the index has no inputs and results to search. */
import type { InvocationList } from "#core/api-types/lists";
import { type FilterTerm, isPayloadField } from "#core/filter-words/index";
import { QueryError } from "../query-error.ts";

const REASONS = {
  encrypted: "inputs and results are encrypted, and stay out of the index",
  disabled: "this node keeps inputs and results out of its index (admin.disable-payload-search)",
} as const;

export type NoPayloadSearchReason = keyof typeof REASONS;

/**
 * Refuses filter terms that search inputs or results if the SQL index does not store those. The
 * answer would be wrong: `input:order` would match nothing, and `-input:keep` would match
 * everything, which a command might then cancel or purge. A `contains:` that is not negated is
 * allowed, since it also searches ids, keys and errors.
 * @throws QueryError
 */
export function refuseUnindexedPayloadTerms(
  terms: readonly FilterTerm[],
  why: NoPayloadSearchReason | undefined,
): void {
  if (why === undefined) return;
  const term = terms.find(
    ({ field, isNot }) => isPayloadField(field) && (isNot || field !== "contains"),
  );
  if (term === undefined) return;
  const minus = term.isNot ? "-" : "";
  throw new QueryError(
    "QUERY_INVALID",
    `"${minus}${term.field}:" cannot be used, because ${REASONS[why]}. ` +
      `Use other words, such as ${minus}key: or ${minus}error:`,
  );
}

export function payloadSearchInfo(
  terms: readonly FilterTerm[],
  why: NoPayloadSearchReason | undefined,
): Pick<InvocationList, "searches_payloads" | "search_notice"> {
  if (why === undefined) return { searches_payloads: true };
  if (!terms.some(({ field }) => field === "contains")) return { searches_payloads: false };
  const search_notice = `Only ids, keys and errors were searched: ${REASONS[why]}.`;
  return { searches_payloads: false, search_notice };
}
