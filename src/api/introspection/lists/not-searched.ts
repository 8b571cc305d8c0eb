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
 * Refuses terms that need payloads if the index has none. `input:order` would find nothing although
 * the order exists. `-input:keep` would match everything, and commands cancel or purge whatever
 * matches.
 *
 * @throws QueryError
 */
export function refuseUnsearched(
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
