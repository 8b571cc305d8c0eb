import type { InvocationTarget } from "#core/model/index";
import { padWithNoise } from "#fixtures/noise";
import type { Awaited, Handler, SimAttempt } from "./sim-attempt.ts";

/** A step of the program that an orchestrator runs. */
export type ProgramStep =
  | { readonly kind: "append"; readonly key: string }
  | { readonly kind: "fan"; readonly keys: readonly string[] }
  | { readonly kind: "send"; readonly key: string; readonly delayMs: number }
  | { readonly kind: "sleep"; readonly durationMs: number }
  | { readonly kind: "run" }
  /** A run that takes its time, and then fails until a moment. */
  | { readonly kind: "stuck"; readonly takesMs: number; readonly untilMs: number }
  | { readonly kind: "say"; readonly text: string }
  | { readonly kind: "awakeable"; readonly delayMs: number }
  | { readonly kind: "race"; readonly key: string; readonly durationMs: number }
  | { readonly kind: "child"; readonly program: readonly ProgramStep[] };

/** Input of an append. */
export interface AppendInput {
  readonly op: string;
  /** The handler must not start before. */
  readonly notBeforeMs?: number;
  readonly sleepMs?: number;
  readonly hasEffect?: boolean;
}

/** Says whose answer it is, since many ask the same handler of the same object. */
export interface AppendOutput {
  readonly op: string;
  readonly position: number;
}

/** The sizes of the values that a call of a burst writes, in this order. */
export interface SaveInput {
  readonly text: string;
  readonly stateBytes: number;
  readonly stepBytes: number;
  /** The input and the result of a call of another service, if it makes one. */
  readonly passedBytes: number | undefined;
}

const LIST = "list";

/** Handlers by `service/handler`. */
export const HANDLERS: ReadonlyMap<string, Handler> = new Map<string, Handler>([
  ["Ledger/append", append],
  ["Ledger/read", async (attempt) => (await attempt.get(LIST)) ?? []],
  ["Ledger/save", save],
  ["Program/run", (attempt, input) => runProgram(attempt, input as readonly ProgramStep[])],
  ["Resolver/resolve", resolve],
  ["Flow/run", runFlow],
  ["Flow/signal", signalFlow],
  ["Flow/peek", peekFlow],
]);

async function append(attempt: SimAttempt, input: unknown): Promise<AppendOutput> {
  const { op, notBeforeMs, sleepMs, hasEffect } = input as AppendInput;
  if (notBeforeMs !== undefined) attempt.ledger.checkDue(`The delayed ${op}`, notBeforeMs);
  const list = ((await attempt.get(LIST)) ?? []) as string[];
  if (hasEffect === true)
    await attempt.run("effect", () => attempt.deployment.random.nextBelow(1e9));
  if (sleepMs !== undefined) await attempt.value(await attempt.sleep(sleepMs));
  await attempt.set(LIST, [...list, op]);
  return { op, position: list.length };
}

/** Returns the sizes of the values that have come back to the handler. */
async function save(attempt: SimAttempt, input: unknown): Promise<readonly number[]> {
  const { text, stateBytes, stepBytes, passedBytes } = input as SaveInput;
  await attempt.set("text", padWithNoise("", stateBytes));
  const made = (await attempt.run("make", () => "m".repeat(stepBytes))) as string;
  if (passedBytes === undefined) return [text.length, made.length, 0];
  const say = { kind: "say", text: padWithNoise("", passedBytes) } as const;
  const [said] = (await runStep(attempt, { kind: "child", program: [say] }, "")) as [string];
  return [text.length, made.length, said.length];
}

async function runProgram(
  attempt: SimAttempt,
  program: readonly ProgramStep[],
): Promise<readonly unknown[]> {
  const results: unknown[] = [];
  for (const [index, step] of program.entries()) {
    results.push(await runStep(attempt, step, `${attempt.invocationId}:${index}`));
  }
  return results;
}

async function runStep(attempt: SimAttempt, step: ProgramStep, name: string): Promise<unknown> {
  switch (step.kind) {
    case "append":
      return attempt.value(await callAppend(attempt, step.key, name));
    case "fan":
      return fan(attempt, step.keys, name);
    case "send": {
      const { key, delayMs } = step;
      attempt.ledger.issue(name, key, attempt.invocationId);
      const input: AppendInput = { op: name };
      await attempt.send({ service: "Ledger", handler: "append", key }, input, delayMs);
      return undefined;
    }
    case "sleep":
      return attempt.value(await attempt.sleep(step.durationMs));
    case "run":
      return attempt.run("draw", () => attempt.deployment.random.nextBelow(1e9));
    case "stuck":
      return attempt.run("stuck", async () => {
        await attempt.deployment.pause(step.takesMs);
        if (attempt.ledger.nowMs() < step.untilMs) attempt.fail();
        return attempt.deployment.random.nextBelow(1e9);
      });
    case "say":
      return step.text;
    case "awakeable":
      return awaitAwakeable(attempt, step.delayMs, name);
    case "race": {
      const called = await callAppend(attempt, step.key, name);
      const slept = await attempt.sleep(step.durationMs);
      return (await attempt.await(called, slept)).kind;
    }
    case "child": {
      const target = { service: "Program", handler: "run" };
      return attempt.value(await attempt.call(target, step.program));
    }
  }
}

async function fan(attempt: SimAttempt, keys: readonly string[], name: string): Promise<unknown> {
  const calls: Awaited[] = [];
  for (const [index, key] of keys.entries()) {
    calls.push(await callAppend(attempt, key, `${name}.${index}`));
  }
  const results: unknown[] = [];
  for (const call of calls) results.push(await attempt.value(call));
  return results;
}

function callAppend(attempt: SimAttempt, key: string, op: string): Promise<Awaited> {
  attempt.ledger.issue(op, key, attempt.invocationId);
  const input: AppendInput = { op, hasEffect: true };
  return attempt.call({ service: "Ledger", handler: "append", key }, input);
}

async function awaitAwakeable(
  attempt: SimAttempt,
  delayMs: number,
  name: string,
): Promise<unknown> {
  const { id, awaited } = attempt.awakeable();
  await attempt.send({ service: "Resolver", handler: "resolve" }, { id, value: name }, delayMs);
  const value = await attempt.value(awaited);
  if (value !== name) attempt.ledger.violate(`Awakeable ${name} was resolved with ${value}`);
  return value;
}

async function resolve(attempt: SimAttempt, input: unknown): Promise<void> {
  const { id, value } = input as { readonly id: string; readonly value: string };
  await attempt.resolveAwakeable(id, value);
}

async function runFlow(attempt: SimAttempt, input: unknown): Promise<unknown> {
  const { key } = input as { readonly key: string };
  const value = await attempt.value(await attempt.promise("p", "get"));
  attempt.ledger.notePromise(attempt.key, value);
  const called = await callAppend(attempt, key, `${attempt.invocationId}:flow`);
  await attempt.value(called);
  return value;
}

async function signalFlow(attempt: SimAttempt, input: unknown): Promise<boolean> {
  const { value } = input as { readonly value: string };
  const isFirst = await attempt.completePromise("p", value);
  if (isFirst) attempt.ledger.notePromise(attempt.key, value);
  return isFirst;
}

async function peekFlow(attempt: SimAttempt): Promise<unknown> {
  const value = await attempt.value(await attempt.promise("p", "peek"));
  if (value !== undefined) attempt.ledger.notePromise(attempt.key, value);
  return value ?? null;
}

/** Targets of all handlers, without key. */
const TARGETS: ReadonlyMap<string, InvocationTarget> = new Map(
  [
    target("virtual-object", "exclusive", "Ledger/append"),
    target("virtual-object", "shared", "Ledger/read"),
    target("virtual-object", "exclusive", "Ledger/save"),
    target("service", "shared", "Program/run"),
    target("service", "shared", "Resolver/resolve"),
    target("workflow", "workflow", "Flow/run"),
    target("workflow", "shared", "Flow/signal"),
    target("workflow", "shared", "Flow/peek"),
    target("service", "shared", "Bank/transfer"),
    target("virtual-object", "exclusive", "Account/add"),
  ].map((item) => [`${item.service}/${item.handler}`, item]),
);

function target(
  serviceType: InvocationTarget["serviceType"],
  handlerType: InvocationTarget["handlerType"],
  name: string,
): InvocationTarget {
  const [service = "", handler = ""] = name.split("/");
  return { serviceType, handlerType, service, handler, key: undefined, scope: undefined };
}

/** Target of a handler, with its key. */
export function targetOf(name: string, key?: string): InvocationTarget {
  const found = TARGETS.get(name);
  if (found === undefined) throw new Error(`No handler ${name}`);
  return { ...found, key };
}

/** Options that vary from seed to seed, in the words of the manifest. */
export interface ManifestChoices {
  readonly protocolMax: number;
  /** Of every service. */
  readonly options: Readonly<Record<string, number | boolean>>;
  readonly workflowCompletionRetentionMs: number;
}

const SERVICE_WORDS = {
  service: "SERVICE",
  "virtual-object": "VIRTUAL_OBJECT",
  workflow: "WORKFLOW",
} as const;

/** What the deployment answers when it is discovered. */
export function manifestOf(choices: ManifestChoices): unknown {
  const { protocolMax, options, workflowCompletionRetentionMs } = choices;
  const targets = [...TARGETS.values()];
  const names = [...new Set(targets.map(({ service }) => service))];
  return {
    protocolMode: "BIDI_STREAM",
    minProtocolVersion: 5,
    maxProtocolVersion: protocolMax,
    services: names.map((name) => {
      const own = targets.filter(({ service }) => service === name);
      const [{ serviceType } = { serviceType: "service" as const }] = own;
      return {
        name,
        ty: SERVICE_WORDS[serviceType],
        ...options,
        handlers: own.map(({ handler, handlerType }) => ({
          name: handler,
          ...(serviceType === "service" ? {} : { ty: handlerType.toUpperCase() }),
          ...(handlerType === "workflow"
            ? { workflowCompletionRetention: workflowCompletionRetentionMs }
            : {}),
        })),
      };
    }),
  };
}
