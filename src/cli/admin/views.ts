/** `stet views`: console views that are saved under a name and shared by all users. */

import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import type { SavedView, SavedViewList } from "#core/api-types/saved-views";
import { parseFilter } from "#core/filter-words/index";
import {
  adminCommand,
  type CommandRun,
  commandGroup,
  mutatingCommand,
  withAction,
} from "../command.ts";
import { notFound, usageError } from "../operator/operator-error.ts";
import { parseCount } from "../operator/operator-values.ts";
import { joinFilterWords } from "./invocations/invocation-filter.ts";
import { listInvocationsByFilter } from "./invocations/list-by-words.ts";
import { printQuery } from "./sql-command.ts";

const PATH = "/stet/views";
/** Matches a filter word, including any quoted parts. */
const WORD = /(?:"(?:\\.|[^"\\])*"|\S)+/g;

export function viewsCommands(): Command {
  return commandGroup("views", "lists, queries and pages saved under a name for everyone", [
    listCommand(),
    saveCommand(),
    showCommand(),
    deleteCommand(),
  ]);
}

function listCommand(): Command {
  return withAction(adminCommand("list", "list the saved views").alias("ls"), async (run) => {
    const views = await listViews(run);
    run.report({ views }, () =>
      run.table(
        ["NAME", "SHOWS", "DESCRIPTION", "SAVED", "BY"],
        views.map(({ name, link, description, at, by }) => {
          const { words, sql } = contentOf(link);
          return [name, words || sql || `/ui/${link}`, description, run.times.at(at), by ?? ""];
        }),
      ),
    );
    if (views.length === 0) run.note("There are none: `stet views save` saves one");
  });
}

interface SaveOptions {
  readonly sql?: string;
  readonly link?: string;
  readonly description?: string;
  readonly replace?: true;
}

function saveCommand(): Command {
  const command = mutatingCommand("save", "save a filter, query or page, and print its link")
    .argument("<name>", "name of the view")
    .argument("[words...]", "filter words, as for `stet invocations list`")
    .option("--sql <query>", "save this query instead")
    .option("--link <url>", "save this page of the console instead")
    .option("--description <text>", "what it is for")
    .option("--replace", "replace a view of this name");
  return withAction<SaveOptions>(command, async (run) => {
    const [name = "", ...words] = run.parameters;
    const { description, replace, dryRun } = run.options;
    const link = linkOf(words, run.options);
    if (dryRun === true) {
      run.report({ name, link, dry_run: true }, `Would save /ui/${link} as ${name}`);
      return;
    }
    const body = { link, description, replace };
    const view = await run.client.call<SavedView>(pathOf(name), { method: "PUT", body });
    const url = addressOf(run, name);
    run.report({ ...view, url }, `Saved ${name} for everyone: ${url}`);
  });
}

function linkOf(words: readonly string[], { sql, link }: SaveOptions): string {
  if ([words[0], sql, link].filter((given) => given !== undefined).length !== 1) {
    throw usageError("Say what to save: filter words, or --sql, or --link");
  }
  if (link !== undefined) return link.replace(/^[^?]*?\/ui(?:\/|$)/, "");
  if (sql !== undefined) return `sql?${new URLSearchParams({ q: sql })}`;
  const show = joinFilterWords(words);
  const parsed = parseFilter(show);
  if (!parsed.ok) throw usageError(parsed.problem);
  return `invocations?${new URLSearchParams({ show })}`;
}

function showCommand(): Command {
  const command = adminCommand("show", "print the invocations or rows of a view, or else its link")
    .argument("<name>", "name of the view")
    .option("--limit <count>", "invocations at most", "100")
    .option("--jsonl", "print the rows of a query as a JSON object per line");
  return withAction<{ readonly limit: string; readonly jsonl?: true }>(command, async (run) => {
    const view = await requireView(run);
    const { words, sql } = contentOf(view.link);
    const url = addressOf(run, view.name);
    if (sql !== undefined) return printQuery(run, sql);
    if (words === undefined) return void run.report({ ...view, url }, url);
    const limit = parseCount(run.options.limit, { min: 1, name: "limit" });
    // Include completed invocations unless the view's filter names a state, as the console does.
    const options = { ...run.options, all: true } as const;
    return listInvocationsByFilter({ ...run, options, parameters: words.match(WORD) ?? [] }, limit);
  });
}

function deleteCommand(): Command {
  const command = mutatingCommand("delete", "delete a view, for everyone")
    .alias("rm")
    .argument("<name>", "name of the view");
  return withAction(command, async (run) => {
    const view = await requireView(run);
    const text = () => `${view.name}: /ui/${view.link}`;
    if (!(await run.agreeTo({ view }, text, "Delete this view for everyone?"))) return;
    await run.client.call(pathOf(view.name), { method: "DELETE" });
    run.report({ name: view.name }, `Deleted ${view.name}`);
  });
}

/**
 * Extracts the invocation filter or the SQL query from a link. Links to other pages have neither.
 */
function contentOf(link: string): { readonly words?: string; readonly sql?: string } {
  const { pathname, searchParams } = new URL(link, "http://console/");
  if (pathname === "/invocations") return { words: searchParams.get("show") ?? "" };
  const sql = pathname === "/sql" ? searchParams.get("q") : null;
  return sql === null ? {} : { sql };
}

async function listViews({ client }: CommandRun): Promise<readonly SavedView[]> {
  return (await client.call<SavedViewList>(PATH)).views;
}

async function requireView(run: CommandRun): Promise<SavedView> {
  const [name] = run.parameters;
  const view = (await listViews(run)).find((each) => each.name === name);
  if (view !== undefined) return view;
  throw notFound(`There is no view named ${name}`, "`stet views list` shows all");
}

function pathOf(name: string): string {
  return PATH + urlPath`/${name}`;
}

/** Returns the permanent URL of a view, which stays valid when the view is replaced. */
function addressOf({ client }: CommandRun, name: string): string {
  return client.url.replace(/\/$/, "") + urlPath`/ui/views/${name}`;
}
