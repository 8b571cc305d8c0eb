/** Lists invocations by filter words, in the same syntax as the console. */

import type { InvocationList, ListedInvocation } from "#core/api-types/lists";
import { type InvocationSortOrder, parseFilter, printFilterWord } from "#core/filter-words/index";
import { describeJournalSize } from "#core/journal/journal-size";
import type { CommandRun } from "../../command.ts";
import { usageError } from "../../operator/operator-error.ts";
import {
  type ScopeOptions,
  scopeChoiceOf,
  scopeFilterWords,
  tableWithScopes,
} from "../scope-option.ts";
import { filtersOfTarget, joinFilterWords } from "./invocation-filter.ts";
import { fetchInvocationPage } from "./list-page.ts";
import { formatTarget } from "./print-about.ts";
import { withPayloads } from "./read-payloads.ts";

export interface ListOptions extends ScopeOptions {
  readonly service?: readonly string[];
  readonly handler?: readonly string[];
  readonly key?: readonly string[];
  readonly deployment?: readonly string[];
  readonly dp?: readonly string[];
  readonly status?: readonly string[];
  readonly completionResult?: "success" | "failure";
  readonly all?: true;
  readonly virtualObjectsOnly?: true;
  readonly zombie?: true;
  readonly oldestFirst?: true;
  readonly sort?: InvocationSortOrder;
  readonly limit: string;
  readonly payloads?: boolean;
}

const PAGE_MAX = 500;
/** The note for an empty list that excludes completed invocations. */
export const NONE_UNFINISHED_NOTE = "None is under way: --all also shows those that have ended";
const FAILURES = ["failed", "cancelled", "killed"];

/** Prints the invocations that match all filter words and options. */
export async function listInvocationsByFilter(
  run: CommandRun<ListOptions>,
  limit: number,
): Promise<0> {
  const { options } = run;
  const sort = options.sort ?? (options.oldestFirst === true ? "oldest" : "newest");
  const invocations: ListedInvocation[] = [];
  let page: InvocationList | undefined;
  let show = "";
  for (const words of meaningsOf(run.parameters)) {
    show = filterOf(run, words);
    do {
      const rest = Math.min(PAGE_MAX, limit - invocations.length);
      const after = page?.next_page ?? undefined;
      page = await fetchInvocationPage(run, { show, sort, after, limit: rest });
      invocations.push(...page.invocations);
    } while (page.next_page !== null && invocations.length < limit);
    if (invocations.length > 0) break;
  }
  const { count = 0, next_page = null } = page ?? {};
  const listed = await withPayloads(run, invocations);
  const showsJournal = sort === "journal";
  const columns = [
    "ID",
    "TARGET",
    "STATUS",
    "CREATED",
    ...(showsJournal ? ["JOURNAL"] : []),
    "WHY",
  ];
  run.report({ invocations: listed, count, has_more: next_page !== null }, () =>
    tableWithScopes(run, columns, invocations, (each) => [
      each.id,
      formatTarget(each),
      each.state,
      run.times.at(each.created_at),
      ...(showsJournal ? [describeJournalSize(each.journal_length, each.journal_bytes)] : []),
      each.sentence,
    ]),
  );
  const sortWord = run.parameters.find((word) => word.startsWith("sort="));
  if (sortWord !== undefined)
    run.note(
      `"${sortWord}" is a text to search for. To sort, write --${sortWord.replace("=", " ")}`,
    );
  else if (invocations.length === 0 && show.endsWith(" unfinished")) run.note(NONE_UNFINISHED_NOTE);
  if (page?.search_notice !== undefined) run.note(page.search_notice);
  if (next_page !== null) run.note(`These are ${invocations.length} of ${count}: add --limit`);
  return 0;
}

/**
 * Returns the filters to try in order, until one matches. A single argument is tried as search text
 * first, and then as a target such as `Order/7`.
 */
function meaningsOf(parameters: readonly string[]): readonly string[] {
  const words = joinFilterWords(parameters);
  const [only = ""] = parameters;
  const parsed = parseFilter(words);
  const isText = parsed.ok && parameters.length === 1 && parsed.terms[0]?.field === "text";
  return isText && !only.startsWith("-") ? [words, ...filtersOfTarget(only)] : [words];
}

/**
 * Combines filter words and options into one filter. The filter excludes completed invocations,
 * unless the user named a state or gave `--all`.
 */
function filterOf({ options }: CommandRun<ListOptions>, given: string): string {
  if (options.zombie === true || options.virtualObjectsOnly === true) {
    throw usageError("--zombie and --virtual-objects-only do not go with filter words or --sort");
  }
  const { service, handler, key, deployment = [], dp = [], status, completionResult } = options;
  const results = completionResult === "success" ? ["succeeded"] : FAILURES;
  const named: Readonly<Record<string, readonly string[] | undefined>> = {
    service,
    handler,
    key,
    deployment: [...deployment, ...dp],
    state: status,
  };
  const words = [given, ...scopeFilterWords(scopeChoiceOf({ options }))];
  for (const [name, values = []] of Object.entries(named)) {
    if (values.length > 0) words.push(printFilterWord(name, values));
  }
  if (completionResult !== undefined) words.push(printFilterWord("state", results));
  const parsed = parseFilter(words.join(" "));
  if (!parsed.ok) throw usageError(parsed.problem);
  const hasState = parsed.terms.some(({ field }) => field === "state");
  return [...words, hasState || options.all === true ? "" : "unfinished"].join(" ").trim();
}
