import { plural } from "#base/plural";
import type { InvocationList } from "#core/api-types/lists";
import {
  INVOCATION_SORT_ORDERS,
  INVOCATION_STATES,
  type InvocationDisplayState,
  type InvocationSortOrder,
} from "#core/filter-words/index";
import { updateUrlQuery } from "../../frame/router.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import {
  filterAllowsState,
  type RunFilterWord,
  searchPatternsOf,
  withStateFilter,
} from "../../model/list-words.ts";
import { applyRunFilter } from "./filter-field.tsx";

interface HeadProps {
  readonly words: readonly RunFilterWord[];
  readonly answer: InvocationList | undefined;
}

/** The list's title, such as `12 failing runs contain sofa`, followed by the total count. */
export function ListTitle({ words, answer }: HeadProps) {
  // The counts say nothing about all runs until the index is built.
  if (answer?.indexing !== null) return <h1 class="soft">Runs</h1>;
  const { count, total } = answer;
  const [state, ...others] = INVOCATION_STATES.filter((each) => filterAllowsState(words, each));
  const [text, ...more] = searchPatternsOf(words);
  const hasOthers = words.some(({ term }) => term?.field !== "state" || others.length > 0);
  const verb = text === undefined || more.length > 0 ? hasOthers && "match" : "contain";
  return (
    <>
      <h1>
        {count === 0 ? "No" : formatCount(count)}{" "}
        {others.length === 0 && (
          <span class="toned" data-state={state}>
            {state}{" "}
          </span>
        )}
        {plural(count, "run")}{" "}
        {count === 1 && verb ? (verb === "match" ? "matches" : "contains") : verb}{" "}
        {verb === "contain" && (
          <mark class="users">{oneLine(text?.parts.join("*") ?? "", 60)}</mark>
        )}
      </h1>
      <span class="soft" role="status">
        {count !== total && `of ${formatCount(total)}`}
      </span>
    </>
  );
}

/** The display order of states: those that need attention come first. */
const ORDER: readonly InvocationDisplayState[] = [
  "failing",
  "paused",
  "failed",
  "queued",
  "waiting",
  "scheduled",
  "running",
  "succeeded",
  "cancelled",
  "killed",
];

/** Shows the number of runs in each state. Clicking a segment filters by its state. */
export function StateFilterBar({ words, answer }: HeadProps) {
  const counts = answer?.states ?? {};
  const states = ORDER.filter((state) => counts[state]);
  if (answer !== undefined && states.length === 0) return null;
  const most = Math.max(...Object.values(counts));
  const isOnly = (state: InvocationDisplayState) =>
    ORDER.every((each) => filterAllowsState(words, each) === (each === state));
  return (
    <div class="facets" role="group" aria-label="States">
      {states.map((state) => (
        <button
          type="button"
          key={state}
          class={filterAllowsState(words, state) ? "tinted" : "off"}
          data-state={state}
          aria-pressed={isOnly(state)}
          // Segments grow with the square root of their count, so that a few failures stay visible
          // beside a million successes.
          style={{ flexGrow: 10 * Math.sqrt((counts[state] ?? 0) / most) }}
          onClick={() => applyRunFilter(withStateFilter(words, isOnly(state) ? undefined : state))}
        >
          <b>{`${formatCount(counts[state] ?? 0)}${answer?.indexing ? "+" : ""}`}</b> {state}
        </button>
      ))}
    </div>
  );
}

const SORT_NAMES: Readonly<Record<InvocationSortOrder, string>> = {
  newest: "newest first",
  oldest: "oldest first",
  changed: "changed last",
  longest: "longest first",
  tries: "most attempts",
  journal: "largest journal",
};

export function SortSelect({ sort }: { readonly sort: string | undefined }) {
  return (
    <select
      class="order"
      aria-label="Order"
      value={sort ?? INVOCATION_SORT_ORDERS[0]}
      onChange={(event) => {
        const { value } = event.currentTarget;
        updateUrlQuery({
          sort: value === INVOCATION_SORT_ORDERS[0] ? undefined : value,
          at: undefined,
        });
      }}
    >
      {INVOCATION_SORT_ORDERS.map((each) => (
        <option key={each} value={each}>
          {SORT_NAMES[each]}
        </option>
      ))}
    </select>
  );
}
