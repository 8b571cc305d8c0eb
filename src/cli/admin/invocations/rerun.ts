import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import { findKeptKeyProblem, KILLED_SENDS_NOTICE, OLD_RESULT_NOTICE } from "#core/api-types/reruns";
import type { RerunBody, RerunReply } from "#core/api-types/views";
import { formatFailure, KILLED } from "#core/model/index";
import { mutatingCommand, withAction } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { readInputArgument } from "../calls/given-payloads.ts";
import { parseJsonArgument, parseStepArgument } from "../calls/payloads.ts";
import { readService } from "../registry.ts";
import { appendScopeToName, type ScopeOptions, withScopeOptions } from "../scope-option.ts";
import { findInvocation, INVOCATION_ARGUMENT_HELP } from "./describe-invocation.ts";
import { warnIfRestarted } from "./earlier-restarts.ts";
import type { InvocationRow } from "./invocation-row.ts";

interface RerunOptions {
  readonly input?: string;
  readonly file?: string;
  readonly contentType?: string;
  readonly step?: string;
  readonly result?: string;
  readonly fail?: string;
  readonly deployment?: string;
  readonly force?: true;
  readonly keepKey?: true;
}

export function rerunCommand(): Command {
  const command = mutatingCommand(
    "rerun",
    "run an ended invocation again: with another input, from a step, or with a result by hand",
  )
    .argument("<id>", INVOCATION_ARGUMENT_HELP)
    .option("--input <json>", "in place of the input that it had")
    .option("--file <path>", "take that input from a file; - is the standard input")
    .option("--content-type <type>", "of that input (default: what the handler takes)")
    .option("--step <step>", "name or number of the first step to run again; earlier ones are kept")
    .option("--result <json>", "that step does not run, but gets this result")
    .option("--fail <message>", "that step does not run, but fails")
    .option("--deployment <id>", "where it runs: keep, latest or an id (default: latest)")
    .option("--keep-key", "replace a failed call under its idempotency key, as for any workflow")
    .option("--force", "also if the state has changed since the kept steps used it");
  return withAction<RerunOptions & ScopeOptions>(withScopeOptions(command), async (run) => {
    const { input: text, file, contentType } = run.options;
    const steps = bodyOf(run.options);
    const row = await findInvocation(run, "changes");
    const { id, target, status, ...names } = row;
    if (status !== "completed") {
      const advice = 'Wait for its end, or end it with "stet invocations cancel"';
      throw new OperatorError("INVOCATION_CONFLICT", `${id} has not ended`, { advice });
    }
    const keepsKey = run.options.keepKey === true || row.target_service_ty === "workflow";
    if (keepsKey) requireReplaceable(row);
    else if (row.idempotency_key !== undefined) run.terminal.note(`Warning: ${OLD_RESULT_NOTICE}`);
    if (row.completion_failure === formatFailure(KILLED))
      run.terminal.note(`Warning: ${KILLED_SENDS_NOTICE}`);
    await warnIfRestarted(run, id);
    if (keepsKey)
      run.show("If the failed run has an onFailure that has not ended, it still follows.");
    const service =
      file === undefined ? undefined : await readService(run.client, names.target_service_name);
    const handler = service?.handlers.find(({ name }) => name === names.target_handler_name);
    const body = { ...steps, ...(await readInputArgument({ text, file }, handler, contentType)) };
    const name = appendScopeToName(target, names.scope);
    const how = keepsKey ? "under its key, and replaces the failed run" : "as a new invocation";
    const plan = () => `${name} runs again ${how}. ${describe(run.options)}`;
    if (!(await run.agreeTo({ id, ...body }, plan, `Run ${id} again?`))) return;
    const path = urlPath`/stet/invocations/${id}/rerun`;
    const made = await run.client.call<RerunReply>(path, { method: "POST", body });
    run.report({ id: made.id, restarted_from: id }, made.id);
  });
}

function requireReplaceable(row: InvocationRow): void {
  const problem = findKeptKeyProblem({
    isOfWorkflow: row.target_service_ty === "workflow",
    hasIdempotencyKey: row.idempotency_key !== undefined,
    hasSucceeded: row.completion_result === "success",
  });
  if (problem === undefined) return;
  const text = `${row.id} cannot run again under its key. ${problem}`;
  throw new OperatorError("RESTART_NOT_SUPPORTED", text, { advice: "Call it with a new key" });
}

function bodyOf(options: RerunOptions): RerunBody {
  const { contentType, step, result, fail, deployment, force, keepKey } = options;
  if (result !== undefined && fail !== undefined) throw usageError("Give --result or --fail");
  if (step === undefined && (result ?? fail) !== undefined) {
    throw usageError("Name the step that gets it, with --step");
  }
  return {
    ...(contentType !== undefined && { content_type: contentType }),
    ...(step !== undefined && { step: parseStepArgument(step) }),
    ...(result !== undefined && { value: parseJsonArgument("--result", result) }),
    ...(fail !== undefined && { failure: fail }),
    ...(deployment !== undefined && { deployment }),
    ...(force && { force }),
    ...(keepKey && { keep_key: keepKey }),
  };
}

function describe(options: RerunOptions): string {
  const input = (options.input ?? options.file) === undefined ? "the same" : "the new";
  return `It gets ${input} input. ${describeSteps(options)}`;
}

function describeSteps({ step, result, fail }: RerunOptions): string {
  if (step === undefined)
    return "All of its steps run again. Random values, such as the keys of payments, are new.";
  return (result ?? fail) === undefined
    ? `Step "${step}" and those after it run again.`
    : `Step "${step}" gets what you gave, and those after it run again.`;
}
