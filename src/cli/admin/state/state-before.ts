import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import type { PastStateValue, StateHistory } from "#core/api-types/views";
import { adminCommand, withAction } from "../../command.ts";
import { findInvocation, INVOCATION_ARGUMENT_HELP } from "../invocations/describe-invocation.ts";
import { fetchInvocationPage } from "../invocations/list-page.ts";
import { withScopeOptions } from "../scope-option.ts";

/** Maximum bytes shown of each value, in tables and in JSON output. */
const PREVIEW_BYTES = { table: 1_000, json: 1024 * 1024 } as const;
const SOURCES: Readonly<Record<PastStateValue["source"], string>> = {
  read: "read by it",
  earlier: "left by",
  later: "read later by",
  now: "as it is now",
  unknown: "not in the journals that were read",
};

export function stateHistoryCommand(): Command {
  const command = adminCommand(
    "before",
    "show the state of a key before an invocation, and what that made of it",
  ).argument("<id>", INVOCATION_ARGUMENT_HELP);
  return withAction(withScopeOptions(command), async (run) => {
    const { id } = await findInvocation(run);
    // Wait for the SQL index, which the server needs to find the key's other invocations.
    await fetchInvocationPage(run, { limit: 1 });
    const query = { preview: PREVIEW_BYTES[run.options.json === true ? "json" : "table"] };
    const history = await run.client.call<StateHistory>(urlPath`/stet/invocations/${id}/state`, {
      query,
    });
    const { before, changes } = history;
    const rows = before.map(({ name, value, source, invocation }) => {
      const last = changes.findLast((change) => change.name === name || change.name === null);
      return [
        name,
        source === "unknown" ? "(unknown)" : print(value),
        last === undefined ? "(not written)" : print(last.value),
        `${SOURCES[source]} ${source === "read" ? "" : (invocation ?? "")}`.trim(),
      ];
    });
    run.report({ id, ...history }, () =>
      rows.length === 0
        ? "No value is known"
        : run.table(["KEY", "BEFORE", "AFTER", "KNOWN AS"], rows),
    );
    if (history.is_cut) run.note("There are more values or changes than are shown");
    if (before.some(({ source }) => source !== "read" && source !== "unknown")) {
      run.note("Only values that it has read are certain: changes by operators are in no journal");
    }
  });
}

function print(value: PastStateValue["value"]): string {
  if (value === null) return "(not set)";
  return `${value.is_text ? "" : "hex:"}${value.text}${value.is_whole ? "" : "…"}`;
}
