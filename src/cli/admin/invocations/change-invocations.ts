/** Commands that cancel, kill, purge, pause, resume and restart invocations. */

import type { Command } from "commander";
import { forEachLimited } from "#async/for-each-limited";
import { urlPath } from "#base/url-path";
import { findAnsweredCalls } from "#core/api-types/answered-calls";
import { OLD_RESULT_NOTICE } from "#core/api-types/reruns";
import type { InvocationView } from "#core/api-types/views";
import { type CommandRun, mutatingCommand, withAction } from "../../command.ts";
import type { OperatorError } from "../../operator/operator-error.ts";
import { parseCount } from "../../operator/operator-values.ts";
import { type ScopeOptions, tableWithScopes, withScopeOptions } from "../scope-option.ts";
import { runBulkOperation } from "./change-many.ts";
import { renderCountsByCause } from "./count-causes.ts";
import {
  ALREADY_RESTARTED,
  allRestartedError,
  readRestart,
  warnIfRestarted,
} from "./earlier-restarts.ts";
import {
  CANCEL_ACTION,
  confirmationPromptFor,
  formatInvocationCount,
  INVOCATION_ACTIONS,
  type InvocationAction,
  KILL_ACTION,
} from "./invocation-actions.ts";
import {
  filtersOfSelection,
  findSelectedInvocations,
  type InvocationSelection,
  isSingleId,
  noMatchError,
  parseSelection,
  type SelectedInvocation,
} from "./select-invocations.ts";

export interface ChangeInvocationsOptions extends ScopeOptions {
  readonly limit?: string;
  readonly perSecond: string;
  readonly kill?: true;
  readonly deployment?: string;
}

const QUERY = "ids, Service, Service/handler, Object/key, Object/key/handler, or filter words";
/**
 * Above this number of invocations, the server changes them in a rate-limited bulk operation,
 * unless `--limit` is given.
 */
const FEW_MAX = 500;
/**
 * Up to this many selected invocations are just listed. Above that, the command also summarizes
 * them by cause.
 */
const UNCOUNTED_MAX = 10;
/** Maximum number of concurrent requests. */
const CONCURRENCY = 32;

export function changeInvocationsCommands(): Command[] {
  return INVOCATION_ACTIONS.map((verb) => {
    const command = mutatingCommand(verb.name, verb.description)
      .argument("<query...>", QUERY)
      .option("--limit <count>", "at most this many instead of all")
      .option("--per-second <count>", `how fast more than ${FEW_MAX} are changed`, "1000");
    if (verb.alias !== undefined) command.alias(verb.alias);
    if (verb === CANCEL_ACTION)
      command.option("--kill", "end them with their calls and sends, without cleanup");
    if (verb.name === "restart-as-new")
      command.option("--deployment <id>", "run on this deployment; also latest, or keep");
    if (verb.name === "resume") {
      command.option("--deployment <id>", "continue on this deployment; also latest, or keep");
    }
    return withAction<ChangeInvocationsOptions>(withScopeOptions(command), (run) => {
      return change(run, run.options.kill === true ? KILL_ACTION : verb);
    });
  });
}

interface Outcome extends SelectedInvocation {
  readonly new_invocation_id?: string;
  readonly error?: string;
  readonly code?: string;
}

async function change(
  run: CommandRun<ChangeInvocationsOptions>,
  verb: InvocationAction,
): Promise<0 | 1> {
  const { options } = run;
  const given =
    options.limit === undefined ? undefined : parseCount(options.limit, { min: 1, name: "limit" });
  const limit = given ?? FEW_MAX + 1;
  const choice = await parseSelection(run);
  const find = (count: number) => findSelectedInvocations(run, { choice, verb, limit: count });
  const once = verb.name === "restart-as-new" && !isSingleId(choice);
  const matches = await find(limit);
  if (matches.length === 0) throw noMatchError(run, verb);
  const isMany = matches.length > FEW_MAX && !given;
  const chosen = once && !isMany ? await replaceRestarted(run, matches, { find, limit }) : matches;
  if (choice.kind === "query" && new Set(chosen.map(({ scope }) => scope)).size > 1) {
    run.note(`${choice.query} is in several scopes: --scope or --no-scope chooses one`);
  }
  if (isMany) return runBulkOperation(run, verb, choice);
  if (verb.name === "restart-as-new") await warnBeforeRestart(run, chosen, once);
  const found = verb.name === "restart-as-new" ? await withoutAnswered(run, chosen) : chosen;
  // Skip the counts by cause if --limit truncated the list, since they would include invocations
  // that are not changed.
  const isCounted = found.length > UNCOUNTED_MAX && chosen.length < limit;
  const causes = isCounted ? await renderCountsByCause(run, wordsOf(choice, verb, found)) : "";
  const list = () =>
    tableWithScopes(run, ["ID", "TARGET"], found, (each) => [each.id, each.target]) + causes;
  const prompt = confirmationPromptFor(verb, found.length);
  if (!(await run.agreeTo({ invocations: found }, list, prompt))) return 0;
  const outcomes = await applyToAll(run, verb, found, once);
  const failed = outcomes.filter((outcome) => outcome.error !== undefined);
  const isOvertaken = outcomes.every(({ code }) => code === ALREADY_RESTARTED);
  if (isOvertaken) throw allRestartedError();
  run.report({ invocations: outcomes }, () => describe(run, verb, outcomes));
  for (const { id, error } of failed) run.terminal.note(`${id}: ${error}`);
  const caution = once ? '. Filter by "failed", or the new invocations match too' : "";
  if (chosen.length === limit)
    run.note(`These were ${limit}; there may be more: run it again${caution}`);
  return failed.every(({ code }) => code === ALREADY_RESTARTED) ? 0 : 1;
}

/**
 * Replaces the matches that the server would refuse as restarted with further ones, so that a
 * repeated command with `--limit` reaches the rest.
 * @throws OperatorError if none is left
 */
async function replaceRestarted(
  run: CommandRun,
  first: readonly SelectedInvocation[],
  { find, limit }: { find(count: number): Promise<typeof first>; readonly limit: number },
): Promise<readonly SelectedInvocation[]> {
  const restarted = new Set<string>();
  for (let count = limit, matches = first; ; count *= 2, matches = await find(count)) {
    await forEachLimited(matches, CONCURRENCY, async ({ id }) => {
      if (!restarted.has(id) && (await readRestart(run, id)) !== undefined) restarted.add(id);
    });
    const rest = matches.filter(({ id }) => !restarted.has(id));
    if (rest.length < limit && matches.length === count) continue;
    if (rest.length === 0) throw allRestartedError();
    if (restarted.size > 0)
      run.note("Left out those that were restarted already. To repeat one, name only its id");
    return rest.slice(0, limit);
  }
}

async function warnBeforeRestart(
  run: CommandRun,
  chosen: readonly SelectedInvocation[],
  once: boolean,
): Promise<void> {
  if (await mayHaveIdempotencyKey(run, chosen)) run.terminal.note(`Warning: ${OLD_RESULT_NOTICE}`);
  if (!once) for (const { id } of chosen) await warnIfRestarted(run, id);
}

async function mayHaveIdempotencyKey(
  { client }: CommandRun,
  chosen: readonly SelectedInvocation[],
): Promise<boolean> {
  if (chosen.length > FEW_MAX) return true;
  const ids = chosen.map(({ id }) => `'${id}'`).join(", ");
  const rows = await client.rows(
    `SELECT id FROM sys_invocation_status WHERE id IN (${ids}) AND idempotency_key IS NOT NULL`,
  );
  return rows.length > 0;
}

/**
 * Leaves out debounced, batched or singleton calls that took their result from another selected
 * invocation. Restarting that invocation already repeats their work.
 */
async function withoutAnswered(
  run: CommandRun,
  chosen: readonly SelectedInvocation[],
): Promise<readonly SelectedInvocation[]> {
  const answered = await findAnsweredCalls(
    (id) => run.client.find<InvocationView>(urlPath`/stet/invocations/${id}`),
    chosen.map(({ id }) => id),
  );
  if (answered.size > 0)
    run.note(`Left out, since the run that has answered them is chosen too: ${answered.size}`);
  return chosen.filter(({ id }) => !answered.has(id));
}

/**
 * Converts a selection of invocations to list filter terms. A target `a/b` is ambiguous, so the
 * first matching invocation decides whether `b` is a handler or a key.
 */
function wordsOf(
  choice: InvocationSelection,
  verb: InvocationAction,
  [first]: readonly SelectedInvocation[],
): string {
  if (choice.kind === "words") return `${choice.show} ${verb.words}`;
  const meanings = filtersOfSelection(choice);
  return `${meanings.at(first?.target === choice.query ? 0 : -1)} ${verb.words}`;
}

function describe(
  run: CommandRun<ChangeInvocationsOptions>,
  verb: InvocationAction,
  outcomes: readonly Outcome[],
): string {
  const done = outcomes.filter((outcome) => outcome.error === undefined);
  const renewed = done.filter((outcome) => outcome.new_invocation_id !== undefined);
  const remark = verb.remark === undefined || done.length === 0 ? "" : `; ${verb.remark}`;
  const parts = [`${verb.done} ${formatInvocationCount(done.length)}${remark}`];
  if (renewed.length > 0) {
    const rows = renewed.map((each) => [each.id, each.new_invocation_id]);
    parts.push(run.table(["OLD ID", "NEW ID"], rows));
  }
  return parts.join("\n");
}

async function applyToAll(
  { client, options, terminal }: CommandRun<ChangeInvocationsOptions>,
  verb: InvocationAction,
  found: readonly SelectedInvocation[],
  once: boolean,
): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [...found];
  const query = { deployment: options.deployment, once: once ? "true" : undefined };
  let doneCount = 0;
  await forEachLimited(found, CONCURRENCY, async (chosen, position) => {
    const path = urlPath`/invocations/${chosen.id}/${verb.name}`;
    outcomes[position] = await client
      .call<object | undefined>(path, { method: "PATCH", query })
      .then((answer) => ({ ...chosen, ...answer }))
      .catch(({ message, code }: OperatorError) => ({ ...chosen, error: message, code }));
    terminal.status(`${++doneCount} of ${found.length}`);
  });
  terminal.status("");
  return outcomes;
}
