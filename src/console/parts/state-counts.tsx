import type { StateCounts } from "#core/api-types/lists";
import { INVOCATION_STATES } from "#core/filter-words/index";
import { linkTo } from "../frame/router.ts";
import { formatCount } from "../model/format.ts";
import { StateIcon } from "./state-icon.tsx";

interface StateCountListProps {
  readonly counts: StateCounts;
  /** The filter words that select the counted runs. */
  readonly words: string;
}

/** Shows the number of runs in each state, as links to those runs. */
export function StateCountList({ counts, words }: StateCountListProps) {
  return (
    <span class="counts">
      {INVOCATION_STATES.filter((state) => (counts[state] ?? 0) > 0).map((state) => (
        <a key={state} href={linkTo(["invocations"], { show: `${state} ${words}`.trim() })}>
          <StateIcon state={state} /> {formatCount(counts[state] ?? 0)} {state}
        </a>
      ))}
    </span>
  );
}
