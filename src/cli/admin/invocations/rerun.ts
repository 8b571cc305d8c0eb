import type { Command } from "commander";
import type { Rerun, RerunBody } from "#console/api-types";
import { changingCommand, runs } from "../../command.ts";
import { usageError } from "../../operator/operator-error.ts";
import { stepOf, typedJson } from "../calls/payloads.ts";
import { findInvocation, SUBJECT } from "./describe-invocation.ts";

interface RerunOptions {
  readonly input?: string;
  readonly step?: string;
  readonly result?: string;
  readonly fail?: string;
  readonly deployment?: string;
}

export function rerunCommand(): Command {
  const command = changingCommand(
    "rerun",
    "run an ended invocation again: with another input, from a step, or with a result by hand",
  )
    .argument("<id>", SUBJECT)
    .option("--input <json>", "in place of the input that it had")
    .option("--step <step>", "name or number of the first step to run again; earlier ones are kept")
    .option("--result <json>", "that step does not run, but gets this result")
    .option("--fail <message>", "that step does not run, but fails")
    .option("--deployment <id>", "where it runs: keep, latest or an id (default: latest)");
  return runs<RerunOptions>(command, async (run) => {
    const body = bodyOf(run.options);
    const { id, target } = await findInvocation(run);
    const plan = () => `${target} runs again as a new invocation. ${describe(run.options)}`;
    if (!(await run.agreeTo({ id, ...body }, plan, `Run ${id} again?`))) return;
    const path = `/stet/invocations/${id}/rerun`;
    const made = await run.client.call<Rerun>(path, { method: "POST", body });
    run.report({ id: made.id, restarted_from: id }, made.id);
  });
}

function bodyOf({ input, step, result, fail, deployment }: RerunOptions): RerunBody {
  if (result !== undefined && fail !== undefined) throw usageError("Give --result or --fail");
  if (step === undefined && (result ?? fail) !== undefined) {
    throw usageError("Name the step that gets it, with --step");
  }
  return {
    ...(input !== undefined && { input: typedJson("--input", input) }),
    ...(step !== undefined && { step: stepOf(step) }),
    ...(result !== undefined && { value: typedJson("--result", result) }),
    ...(fail !== undefined && { failure: fail }),
    ...(deployment !== undefined && { deployment }),
  };
}

function describe({ step, result, fail }: RerunOptions): string {
  if (step === undefined) return "All of its steps run again.";
  return (result ?? fail) === undefined
    ? `Step "${step}" and those after it run again.`
    : `Step "${step}" gets what you gave, and those after it run again.`;
}
