/** Summarizes by cause the invocations that a command is about to change. */

import type { InvocationList, InvocationSummary, ProblemCause } from "#core/api-types/lists";
import { INVOCATION_STATES } from "#core/filter-words/index";
import type { CommandRun } from "../../command.ts";

/**
 * Maximum number of causes per state, since each costs a query. The remaining invocations are
 * counted by state only.
 */
const CAUSES_MAX = 30;

/**
 * Returns a table that counts the matching invocations by cause. Returns an empty string with
 * `--json`, or while the node's index is not ready. It also does so if the user has agreed already:
 * on a busy cluster the counts take many seconds, in which the chosen calls would go on.
 */
export async function renderCountsByCause(run: CommandRun, show: string): Promise<string> {
  const { client, options, terminal } = run;
  if (options.json === true || (run.isAgreed && options.dryRun !== true)) return "";
  const summary = await client.find<InvocationSummary>("/stet/summary");
  if (summary?.indexing !== null) return "";
  const count = async (words: string): Promise<number> => {
    const query = { show: `${show} ${words}`, limit: 1 };
    return (await client.call<InvocationList>("/stet/invocations", { query })).count;
  };
  const rows: (readonly [count: number, state: string, target: string, cause: string])[] = [];
  for (const state of INVOCATION_STATES.filter((each) => (summary.counts[each] ?? 0) > 0)) {
    terminal.status(`Counting those that are ${state}`);
    let rest = await count(state);
    for (const cause of summary.causes.filter((it) => it.state === state).slice(0, CAUSES_MAX)) {
      const found = rest > 0 ? Math.min(rest, await count(cause.show)) : 0;
      if (found > 0) rows.push([found, state, targetOf(cause), reasonOf(cause)]);
      rest -= found;
    }
    if (rest > 0) rows.push([rest, state, "", ""]);
  }
  terminal.status("");
  const sorted = rows.sort(([left], [right]) => right - left);
  return `\n\n${run.table(["COUNT", "STATUS", "TARGET", "CAUSE"], sorted)}`;
}

function targetOf({ service, key, handler }: ProblemCause): string {
  return `${service}/${key ?? handler ?? "*"}`;
}

function reasonOf({ state, step, message, handler }: ProblemCause): string {
  if (state === "queued") return `behind ${handler ?? "the holder of the key"}`;
  return [step, message].filter((part) => part !== null).join(": ");
}
