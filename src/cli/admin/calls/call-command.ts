import { randomUUID } from "node:crypto";
import type { Command } from "commander";
import type { CallBody, Called, InvocationOutcome } from "#console/api-types";
import { adminCommand, type Run, runs } from "../../command.ts";
import { OperatorError, usageError } from "../../operator/operator-error.ts";
import { readInput } from "../../read-input.ts";
import { readService } from "../registry.ts";
import { payloadFields, printPayload, readOutcome, resultOf, typedJson } from "./payloads.ts";

interface CallOptions {
  readonly file?: string;
  readonly send?: true;
  readonly delay?: string;
  readonly idempotencyKey?: string;
  readonly header?: readonly string[];
  readonly scope?: string;
}

const FIRST_LOOK_MS = 10;
const LOOK_MS_MAX = 1_000;

export function callCommand(): Command {
  const command = adminCommand("call", "call a handler, and print its result")
    .argument("<target>", "Service/handler, or Object/key/handler")
    .argument("[input]", "JSON")
    .option("--file <path>", "take the input from a file, as it is; - is the standard input")
    .option("--send", "print the id of the invocation, and do not wait for its result")
    .option("--delay <duration>", "let it start later, such as 10m; implies --send")
    .option("--idempotency-key <key>", "calls with the same key run once")
    .option("--scope <scope>", "scope of the call")
    .option("-H, --header <name:value>", "header for the handler; repeatable", add);
  return runs<CallOptions>(command, async (run) => {
    const isSent = run.options.send === true || run.options.delay !== undefined;
    const body = await bodyOf(run, isSent);
    const called = await run.client.call<Called>("/stet/invocations", { method: "POST", body });
    const { id } = called;
    if (!called.is_new) run.note(`${id} was there already: nothing new has started`);
    if (isSent) return void run.report(called, id);
    const outcome = await whenEnded(run, id);
    if (outcome.failure !== undefined) {
      const { code, message } = outcome.failure;
      const advice = `"stet invocations describe ${id}" shows its steps`;
      throw new OperatorError("REFUSED", `The handler has failed (${code}): ${message}`, {
        advice,
      });
    }
    const value = resultOf(outcome);
    return void run.report({ ...called, ...payloadFields("result", value) }, printPayload(value));
  });
}

function add(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

async function bodyOf(run: Run<CallOptions>, isSent: boolean): Promise<CallBody> {
  const { file, delay, idempotencyKey, scope, header = [] } = run.options;
  const [target = "", input] = run.parameters;
  // Keys may have slashes themselves.
  const [, service, key, handler] = /^([^/]+)(?:\/(.*))?\/([^/]+)$/s.exec(target) ?? [];
  if (service === undefined || handler === undefined) {
    throw usageError(`"${target}" names no handler: write Service/handler or Object/key/handler`);
  }
  if (input !== undefined && file !== undefined) throw usageError("Give an input or --file");
  const given = input === undefined ? undefined : typedJson("The input", input);
  const { handlers } = await readService(run.client, service);
  const isWorkflowRun = handlers.some(({ name, ty }) => name === handler && ty === "Workflow");
  // Without a key, the result may be forgotten before it is read.
  const ownKey = idempotencyKey ?? (isSent || isWorkflowRun ? undefined : randomUUID());
  const fields = {
    ...{ key, scope, delay, idempotency_key: ownKey, input: given },
    input_base64: file === undefined ? file : (await readInput(file)).toString("base64"),
  };
  const present = Object.entries(fields).filter(([, value]) => value !== undefined);
  const headers = Object.fromEntries(header.map(headerOf));
  return { service, handler, headers, ...Object.fromEntries(present) };
}

function headerOf(text: string): [string, string] {
  const [, name, value = ""] = /^([^:]+):(.*)$/s.exec(text) ?? [];
  if (name === undefined) throw usageError(`"${text}" is no header: write it as name:value`);
  return [name.trim(), value.trim()];
}

async function whenEnded(run: Run, id: string): Promise<InvocationOutcome> {
  let isTold = false;
  for (let pauseMs = FIRST_LOOK_MS; ; pauseMs = Math.min(2 * pauseMs, LOOK_MS_MAX)) {
    const outcome = await readOutcome(run.client, id);
    if (outcome.value_base64 !== undefined || outcome.failure !== undefined) return outcome;
    if (pauseMs === LOOK_MS_MAX && !isTold) {
      run.note(
        `Waiting for ${id}. It goes on after Ctrl-C; "stet invocations describe" tells more`,
      );
      isTold = true;
    }
    await run.environment.pause(pauseMs);
  }
}
