/** `stet resolve` and `stet reject`: give an invocation what it waits for. */
import type { Command } from "commander";
import type { CompleteBody, Completed } from "#console/api-types";
import { parseAwakeableId } from "#model";
import { changingCommand, type Run, runs } from "../../command.ts";
import { notFound, usageError } from "../../operator/operator-error.ts";
import { literal } from "../sql-text.ts";
import { stepOf, typedJson } from "./payloads.ts";

type CompleteRun = Run<{ readonly scope?: string; readonly step?: string }>;

const WHAT = "Workflow/key/promise, the id of an awakeable, or of an invocation that waits for one";

export function resolveCommand(): Command {
  const command = completingCommand(
    "resolve",
    "give a promise, an awakeable or a failing step its value",
  ).argument("<value>", "JSON; null if there is none");
  return runs(command, (run) => {
    return complete(run, "Resolve", { value: typedJson("The value", run.parameters[1] ?? "") });
  });
}

export function rejectCommand(): Command {
  const command = completingCommand(
    "reject",
    "let a promise, an awakeable or a step fail for good",
  ).argument("[reason]", "message of the error that the handler gets", "rejected by an operator");
  return runs(command, (run) => complete(run, "Reject", { failure: run.parameters[1] ?? "" }));
}

function completingCommand(name: string, description: string): Command {
  return changingCommand(name, description)
    .argument("<what>", WHAT)
    .option("--scope <scope>", "scope of the workflow")
    .option(
      "--step <step>",
      "name or number of a step of that invocation, which is not tried again",
    );
}

async function complete(run: CompleteRun, verb: string, result: CompleteBody): Promise<undefined> {
  const [what = ""] = run.parameters;
  const { id, ...named } = await find(run, what);
  const body = { ...named, ...result };
  const { step } = run.options;
  const subject = step === undefined ? what : `Step "${step}"`;
  const plan = () =>
    subject === id ? `This is for what ${id} waits for` : `${subject} belongs to ${id}`;
  if (!(await run.agreeTo({ id, ...body }, plan, `${verb} it? This cannot be undone.`))) return;
  const path = `/stet/invocations/${id}/complete`;
  const { completed } = await run.client.call<Completed>(path, { method: "POST", body });
  const [kind, name] = Object.entries(completed)[0] ?? [];
  const done = result.failure === undefined ? "resolved" : "rejected";
  run.report({ id, completed }, `The ${kind} ${name} is ${done}`);
}

async function find(run: CompleteRun, what: string): Promise<CompleteBody & { id: string }> {
  const { scope, step } = run.options;
  if (/^inv_\w+$/.test(what))
    return { id: what, ...(step !== undefined && { step: stepOf(step) }) };
  if (step !== undefined) throw usageError(`--step needs the id of an invocation, not "${what}"`);
  const [, service, key = "", promise = ""] = /^([^/]+)\/(.+)\/([^/]+)$/s.exec(what) ?? [];
  if (service === undefined) {
    const parsed = parseAwakeableId(what);
    if (!parsed.ok) throw usageError(`"${what}" is not ${WHAT}`);
    return { id: parsed.value.invocationId, awakeable: what };
  }
  const [row] = await run.client.rows<{ readonly id: string }>(
    `SELECT id FROM sys_invocation WHERE target_service_name = ${literal(service)} ` +
      `AND target_service_key = ${literal(key)} AND status <> 'completed' ` +
      `AND scope ${scope === undefined ? "IS NULL" : `= ${literal(scope)}`} ` +
      "ORDER BY created_at LIMIT 1",
  );
  if (row !== undefined) return { id: row.id, promise };
  throw notFound(`Nothing of ${service}/${key} is under way`, undefined, "INVOCATION_NOT_FOUND");
}
