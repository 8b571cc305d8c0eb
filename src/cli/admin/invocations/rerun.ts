import type { Command } from "commander";
import { urlPath } from "#base/url-path";
import type { RerunBody, RerunReply } from "#core/api-types/views";
import { mutatingCommand, withAction } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { readInputArgument } from "../calls/given-payloads.ts";
import { parseJsonArgument, parseStepArgument } from "../calls/payloads.ts";
import { readService } from "../registry.ts";
import { appendScopeToName, type ScopeOptions, withScopeOptions } from "../scope-option.ts";
import { findInvocation, INVOCATION_ARGUMENT_HELP } from "./describe-invocation.ts";

interface RerunOptions {
  readonly input?: string;
  readonly file?: string;
  readonly contentType?: string;
  readonly step?: string;
  readonly result?: string;
  readonly fail?: string;
  readonly deployment?: string;
  readonly force?: true;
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
    .option("--force", "also if the state has changed since the kept steps used it");
  return withAction<RerunOptions & ScopeOptions>(withScopeOptions(command), async (run) => {
    const { input: text, file, contentType } = run.options;
    const steps = bodyOf(run.options);
    const { id, target, status, ...names } = await findInvocation(run, "changes");
    if (status !== "completed") {
      const advice = 'Wait for its end, or end it with "stet invocations cancel"';
      throw new OperatorError("INVOCATION_CONFLICT", `${id} has not ended`, { advice });
    }
    const service =
      file === undefined ? undefined : await readService(run.client, names.target_service_name);
    const handler = service?.handlers.find(({ name }) => name === names.target_handler_name);
    const body = { ...steps, ...(await readInputArgument({ text, file }, handler, contentType)) };
    const name = appendScopeToName(target, names.scope);
    const plan = () => `${name} runs again as a new invocation. ${describe(run.options)}`;
    if (!(await run.agreeTo({ id, ...body }, plan, `Run ${id} again?`))) return;
    const path = urlPath`/stet/invocations/${id}/rerun`;
    const made = await run.client.call<RerunReply>(path, { method: "POST", body });
    run.report({ id: made.id, restarted_from: id }, made.id);
  });
}

function bodyOf({ contentType, step, result, fail, deployment, force }: RerunOptions): RerunBody {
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
  };
}

function describe(options: RerunOptions): string {
  const input = (options.input ?? options.file) === undefined ? "the same" : "the new";
  return `It gets ${input} input. ${describeSteps(options)}`;
}

function describeSteps({ step, result, fail }: RerunOptions): string {
  if (step === undefined) return "All of its steps run again.";
  return (result ?? fail) === undefined
    ? `Step "${step}" and those after it run again.`
    : `Step "${step}" gets what you gave, and those after it run again.`;
}
