import type { Command } from "commander";
import { escapeLine } from "#base/display-text";
import { urlPath } from "#base/url-path";
import type { HeldResourceView, InvocationView } from "#core/api-types/views";
import { describeJournalSize } from "#core/journal/journal-size";
import { type CommandRun, watchableCommand, withAction } from "../../command.ts";
import { notFound, usageError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { formatPayload, payloadJsonFields } from "../calls/payloads.ts";
import { renderSlotHolders } from "../rules/print-holders.ts";
import {
  andScopeCondition,
  appendScopeToName,
  findScopesWithRows,
  missingScopeHint,
  type ScopeOptions,
  scopeChoiceOf,
  withScopeOptions,
} from "../scope-option.ts";
import { sqlLiteral } from "../sql-text.ts";
import { adviceOnFailures, withFailureOf } from "./advice.ts";
import { readRestart } from "./earlier-restarts.ts";
import { printFailedAttempts, readFailedAttempts } from "./failed-attempts.ts";
import { printFanOuts, readFanOuts } from "./fan-outs.ts";
import { sqlConditionOfTarget } from "./invocation-filter.ts";
import { INVOCATION_COLUMNS, type InvocationRow } from "./invocation-row.ts";
import { describeJournalRow, JOURNAL_COLUMNS, type JournalRow } from "./journal.ts";
import { readPayloads, withPayloads } from "./read-payloads.ts";
import { displayStateOfSqlStatus, explainInvocations } from "./reasons.ts";

export const INVOCATION_ARGUMENT_HELP =
  "id of the invocation, or a target such as Order/7 for its newest one";
const STEPS_SHOWN = 100;
/** The counts of a fan-out say more than the entries of its items. */
const STEPS_BESIDE_FAN_OUT = 10;
/** The verb that precedes a state in a sentence. All other states take `is`. */
const VERBS: Readonly<Record<string, string>> = {
  succeeded: "has",
  failed: "has",
  cancelled: "was",
  killed: "was",
};

export function describeInvocationCommand(): Command {
  const command = watchableCommand("describe", "show an invocation with its last steps")
    .alias("get")
    .argument("<id>", INVOCATION_ARGUMENT_HELP)
    .option("--payloads", "show its input and its result as well; --json has them anyway")
    .option("--no-payloads", "leave them out of --json");
  return withAction<ScopeOptions & { readonly payloads?: boolean }>(
    withScopeOptions(command),
    async (run) => {
      const found = await findInvocation(run);
      const view = await run.client.find<InvocationView>(urlPath`/stet/invocations/${found.id}`);
      // Show `expiry` as the caller of a handler that runs because its object has expired. The SQL
      // table reports `ingress` for it.
      const row = {
        ...found,
        ...(view?.came_by === "expiry" && { invoked_by: "expiry" }),
        superseded_by: view?.answered_by ? await readRestart(run, found.id) : view?.superseded_by,
      };
      const { holds = [], waiting_for = [], journal_length, journal_bytes } = view ?? {};
      const holders = waiting_for.flatMap((wait) =>
        wait.kind === "limit" ? (wait.holders ?? []).map((each) => [wait.path, each] as const) : [],
      );
      const steps = await readJournal(run, row.id, STEPS_SHOWN);
      const attempts = await readFailedAttempts(run, row.id, journal_length);
      const fanOuts = await readFanOuts(run.client, view);
      const { state = displayStateOfSqlStatus(row.status), reason } =
        (await explainInvocations([row], run)).get(row.id) ?? {};
      const payloads = run.options.payloads ? await readPayloads(run.client, row.id) : [];
      const fields = payloads.map(([name, bytes]) => payloadJsonFields(name, bytes));
      const described = Object.assign(
        {
          ...row,
          state,
          reason,
          holds,
          waiting_for,
          journal_length,
          journal_bytes,
          logs_url: view?.logs_url,
          journal: steps,
          failed_attempts: attempts,
          fan_outs: fanOuts,
        },
        ...fields,
      );
      const [json] = run.options.payloads ? [described] : await withPayloads(run, [described]);
      run.report(json, () =>
        [
          `${appendScopeToName(row.target, row.scope)} ${VERBS[state] ?? "is"} ${state}. ` +
            escapeLine(reason ?? ""),
          "",
          run.table(["FIELD", "VALUE"], fieldsOf(row, view, run)),
          // A table would wrap the link, and a terminal could then not open it.
          ...(view?.logs_url === undefined ? [] : ["", `Logs: ${escapeLine(view.logs_url)}`]),
          ...renderSlotHolders(holders, run),
          "",
          printSteps(fanOuts.length > 0 ? steps.slice(-STEPS_BESIDE_FAN_OUT) : steps, run),
          ...printFanOuts(fanOuts, run),
          ...printFailedAttempts(attempts, run),
          ...payloads.flatMap(([name, bytes]) => [
            "",
            `The ${name}:`,
            indent(formatPayload(bytes)),
          ]),
          ...(row.last_failure === undefined
            ? []
            : ["", "Last failure:", indent(row.last_failure)]),
          ...adviceOnFailures([withFailureOf(view, row)]),
        ].join("\n"),
      );
    },
  );
}

/** Indents users' text of several lines, so that none of them passes for a line of the command. */
function indent(text: string): string {
  return text.includes("\n") ? text.replace(/^(?=.)/gm, "  ") : text;
}

export function journalCommand(): Command {
  const command = watchableCommand("journal", "show the steps of an invocation")
    .argument("<id>", INVOCATION_ARGUMENT_HELP)
    .option("--limit <count>", "only this many, the last ones");
  return withAction<ScopeOptions & { readonly limit?: string }>(
    withScopeOptions(command),
    async (run) => {
      const { limit } = run.options;
      const { id } = await findInvocation(run);
      const max = limit === undefined ? undefined : parseCount(limit, { min: 1, name: "limit" });
      const steps = await readJournal(run, id, max);
      run.report({ journal: steps }, () => printSteps(steps, run));
    },
  );
}

/**
 * Finds an invocation by ID, or the newest invocation of a target. If the target exists in several
 * scopes and the user named none, a read-only command takes the newest and prints a note.
 * @throws OperatorError if nothing matches, or if the scope is ambiguous and `purpose` is `changes`
 */
export async function findInvocation(
  run: CommandRun<ScopeOptions>,
  purpose: "shows" | "changes" = "shows",
): Promise<InvocationRow> {
  const { client } = run;
  const [query = ""] = run.parameters;
  const [condition, choice] = [sqlConditionOfTarget(query), scopeChoiceOf(run)];
  const newest = async (where: string) => {
    const rows = await client.rows<InvocationRow>(
      `SELECT ${INVOCATION_COLUMNS} FROM sys_invocation WHERE ${where} ` +
        "ORDER BY created_at DESC LIMIT 1",
    );
    return rows[0];
  };
  const row = await newest(condition + andScopeCondition(choice));
  if (row === undefined) {
    const scopes =
      choice === undefined
        ? []
        : await findScopesWithRows(client, "sys_invocation_status", condition);
    const text = `There is no invocation ${appendScopeToName(query, choice)}`;
    throw notFound(text, missingScopeHint(scopes), "INVOCATION_NOT_FOUND");
  }
  if (choice !== undefined || row.id === query) return row;
  const own = row.scope === undefined ? "NULL" : sqlLiteral(row.scope);
  const other = await newest(`${condition} AND scope IS DISTINCT FROM ${own}`);
  if (other === undefined || other.scope === row.scope) return row;
  const text = `${query} has invocations ${describeScope(row)}, and also ${describeScope(other)}`;
  if (purpose === "changes") throw usageError(`${text}: add --scope or --no-scope, or give an id`);
  run.note(`${text}. This is the newest of all: choose with --scope or --no-scope`);
  return row;
}

function describeScope({ scope }: InvocationRow): string {
  return scope === undefined ? "outside scopes" : `in the scope ${scope}`;
}

async function readJournal(
  { client }: CommandRun,
  id: string,
  max: number | undefined,
): Promise<readonly JournalRow[]> {
  const rows = await client.rows<JournalRow>(
    `SELECT ${JOURNAL_COLUMNS} FROM sys_journal WHERE id = ${sqlLiteral(id)} ` +
      `ORDER BY index DESC${max === undefined ? "" : ` LIMIT ${max}`}`,
  );
  return rows.toReversed();
}

function printSteps(steps: readonly JournalRow[], { table, times }: CommandRun): string {
  return table(
    ["#", "STEP", "DETAILS", "WHEN"],
    steps.map((step) => [
      step.index,
      step.entry_type.replace(/^Command: /, "").replace(/^Notification: /, "→ "),
      describeJournalRow(step, times),
      times.at(step.appended_at),
    ]),
  );
}

function fieldsOf(
  row: InvocationRow & Pick<InvocationView, "superseded_by">,
  view: InvocationView | undefined,
  { times }: CommandRun,
): [string, string | number][] {
  const caller = row.invoked_by_target ?? row.invoked_by;
  const deployment = row.pinned_deployment_id ?? row.last_attempt_deployment_id;
  const fields = {
    id: row.id,
    "called by": row.invoked_by_id === undefined ? caller : `${caller}, ${row.invoked_by_id}`,
    created: `${row.created_at}, ${times.at(row.created_at)}`,
    "idempotency key": row.idempotency_key,
    scope: row.scope,
    "limit key": row.limit_key,
    holds: view?.holds?.map(describeHold).join(", ") || undefined,
    journal: view?.journal_length
      ? describeJournalSize(view.journal_length, view.journal_bytes)
      : undefined,
    deployment: row.pinned_deployment_id === undefined ? deployment : `${deployment}, to its end`,
    SDK: row.last_attempt_server,
    tries: row.retry_count,
    trace: row.trace_id,
    "restarted from": row.restarted_from,
    "restarted as": row.superseded_by,
    result: row.completion_result,
  };
  const all = Object.entries(fields);
  return all.filter((field): field is [string, string | number] => field[1] !== undefined);
}

const HOLDS = { key: "key", slot: "slot of", "until-end": "slot of", permit: "permit of" } as const;

function describeHold({ kind, name, lease_until }: HeldResourceView): string {
  const term = lease_until
    ? ` (leased until ${lease_until})`
    : kind === "until-end"
      ? " (until its end)"
      : "";
  return `${HOLDS[kind]} ${name}${term}`;
}
