/** `stet state list`: lists objects by their indexed values. */
import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import {
  explainIncompleteList,
  type ListedObject,
  type ObjectListWithFields,
} from "#core/api-types/object-lists";
import { parseObjectFilters } from "#core/model/services/object-filters";
import { watchableCommand, withAction } from "../../command.ts";
import { usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { type ScopeOptions, scopeChoiceOf, withScopeOptions } from "../scope-option.ts";

interface ListOptions extends ScopeOptions {
  readonly where?: readonly string[];
  readonly sort?: string;
  readonly limit: string;
  readonly cursor?: string;
}

const PAGE_MAX = 1_000;

export function listObjectsCommand(): Command {
  const command = watchableCommand("list", "list objects by the values of their index")
    .alias("ls")
    .argument("<service>", "name of an object or workflow that has stet.index")
    .option(
      "--where <condition>",
      "such as status=open, size>=10 or title^=Re; may be repeated",
      (word: string, before: readonly string[] = []) => [...before, word],
    )
    .option("--sort <field>", "a field or key; with - before it, descending")
    .option("--limit <count>", "objects at most", "50")
    .option("--cursor <cursor>", "continue where an earlier list has ended");
  return withAction<ListOptions>(withScopeOptions(command), async (run) => {
    const { sort, where: words = [] } = run.options;
    const choice = scopeChoiceOf(run);
    const scope = choice === false ? "" : choice;
    const most = parseCount(run.options.limit, { min: 1, name: "limit" });
    const where = parseObjectFilters(words);
    if (typeof where === "string") throw usageError(where);
    const path = urlPath`/stet/object-lists/${run.parameters[0] ?? ""}`;
    const objects: ListedObject[] = [];
    const cursor = run.options.cursor ?? null;
    let list: ObjectListWithFields = { fields: [], objects, cursor, ...BUILT };
    do {
      const limit = Math.min(PAGE_MAX, most - objects.length);
      const body = { scope, where, sort, limit, cursor: list.cursor };
      const page = await run.client.call<ObjectListWithFields>(path, { method: "POST", body });
      objects.push(...page.objects);
      const building = list.building || page.building;
      list = { ...list, ...page, objects, building, complete: list.complete && page.complete };
    } while (list.cursor !== null && objects.length < most);
    const { fields } = list;
    // Print values as JSON, so that the string "7" differs from the number 7.
    const rows = objects.map(({ scope, key, values }) => [
      scope ?? undefined,
      key,
      ...fields.map((name) => JSON.stringify(values[name] ?? null)),
    ]);
    run.report(list, () => run.table(["SCOPE", "KEY", ...fields], rows));
    const reason = explainIncompleteList(list);
    if (reason !== undefined) run.note(reason);
    else if (list.building) run.note("The index is still being built, but this list is complete");
    if (list.cursor !== null) run.note(`For more, raise --limit, or add --cursor ${list.cursor}`);
    else if (objects.length === 0) run.note("No object matches");
  });
}

const BUILT = { building: false, complete: true };
