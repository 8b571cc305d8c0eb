import type { Command } from "commander";
import type { ListedInvocation } from "#core/api-types/lists";
import { printFilterWord } from "#core/filter-words/index";
import { type CommandRun, watchableCommand, withAction } from "../command.ts";
import { parseCount } from "../operator/operator-values.ts";
import { fetchInvocationPage } from "./invocations/list-page.ts";
import { formatInputSummary, shorten } from "./invocations/print-about.ts";
import { withPayloads } from "./invocations/read-payloads.ts";
import { displayStateOfSqlStatus, fetchStateExplanations } from "./invocations/reasons.ts";
import { deploymentAddressOf, readDeployments, readServices } from "./registry.ts";
import { tableWithScopes } from "./scope-option.ts";
import { sqlLiteral, sqlOneOf } from "./sql-text.ts";

interface SearchResult {
  readonly kind: string;
  readonly id: string;
  readonly what: string;
  readonly state?: string;
  readonly scope?: string | undefined;
}

const COLUMNS = ["id", "target", "idempotency_key", "last_failure", "completion_failure"];
const PAGE_MAX = 500;

export function searchCommand(): Command {
  const command = watchableCommand("search", "find invocations, services and deployments by a text")
    .argument("<text>", "part of an input, result, id, name, key or error")
    .option("--limit <count>", "invocations at most", "50")
    .option("--no-payloads", "leave inputs and results out of --json");
  return withAction<{ readonly limit: string; readonly payloads: boolean }>(
    command,
    async (run) => {
      const [text = ""] = run.parameters;
      const limit = parseCount(run.options.limit, { min: 1, name: "limit" });
      const listed = await searchPayloads(run, text, limit);
      const holds = [
        ...COLUMNS.map((column) => `strpos(${column}, ${sqlLiteral(text)}) > 0`),
        ...(listed.size === 0 ? [] : [sqlOneOf("id", [...listed.keys()])]),
      ].join(" OR ");
      const [services, deployments, invocations] = await Promise.all([
        readServices(run.client),
        readDeployments(run.client),
        run.client.rows<Record<"id" | "target" | "status", string> & Pick<SearchResult, "scope">>(
          `SELECT id, target, status, scope FROM sys_invocation WHERE ${holds} ` +
            `ORDER BY created_at DESC LIMIT ${limit}`,
        ),
      ]);
      const named = services.flatMap(({ name, handlers }): SearchResult[] => {
        const paths = [name, ...handlers.map((handler) => `${name}/${handler.name}`)];
        const matching = paths.filter((path) => path.includes(text));
        return matching.map((path) => ({
          kind: path === name ? "service" : "handler",
          id: path,
          what: "",
        }));
      });
      const foundDeployments = deployments
        .map(
          (each): SearchResult => ({
            kind: "deployment",
            id: each.id,
            what: deploymentAddressOf(each),
          }),
        )
        .filter(({ id, what }) => id.includes(text) || what.includes(text));
      const unlisted = invocations.map(({ id }) => id).filter((id) => !listed.has(id));
      const explained = await fetchStateExplanations(unlisted, run);
      const called = invocations.map(({ id, target, status, scope }): SearchResult => {
        const { about, found: match } = listed.get(id) ?? {};
        const { state = displayStateOfSqlStatus(status) } =
          listed.get(id) ?? explained.get(id) ?? {};
        const details = { state, scope, about, match };
        return { kind: "invocation", id, what: `${target}, ${status}`, ...details };
      });
      const found = [...named, ...foundDeployments, ...(await withPayloads(run, called))];
      const cellsOf = ({ kind, id, what, state }: SearchResult) => {
        const row = listed.get(id);
        // In the table, replace the SQL status at the end of `what` by the state that the console
        // shows. The JSON output keeps the SQL status.
        const shown = state === undefined ? what : what.replace(/[\w-]+$/, state);
        if (row === undefined) return [kind, id, shown, ...(listed.size === 0 ? [] : ["", ""])];
        const match = row.found ? `${row.found.in}: ${shorten(row.found.text)}` : (row.error ?? "");
        return [kind, id, shown, formatInputSummary(row), match];
      };
      const headers = ["KIND", "ID", "WHAT", ...(listed.size === 0 ? [] : ["ABOUT", "FOUND IN"])];
      run.report({ found }, () => tableWithScopes(run, headers, found, cellsOf));
      if (found.length === 0) run.note(`Nothing has "${text}"`);
    },
  );
}

/**
 * Returns the newest invocations whose input, result, key or error contains the text, in a map
 * keyed by ID.
 */
async function searchPayloads(run: CommandRun, text: string, limit: number) {
  const found = new Map<string, ListedInvocation>();
  const show = printFilterWord("contains", [text]);
  for (let after: string | undefined; ;) {
    const rest = Math.min(PAGE_MAX, limit - found.size);
    const page = await fetchInvocationPage(run, { show, about: true, after, limit: rest });
    for (const row of page.invocations) found.set(row.id, row);
    after = page.next_page ?? undefined;
    if (after !== undefined && found.size < limit) continue;
    if (after !== undefined) run.note(`${page.count} invocations have it: add --limit to see more`);
    if (page.search_notice !== undefined) run.note(page.search_notice);
    return found;
  }
}
