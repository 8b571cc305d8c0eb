/** The handlers of `limits.test.ts`, written with the official SDK. */

import { readFileSync } from "node:fs";
import * as restate from "@restatedev/restate-sdk";
import { perFile } from "#fixtures/per-file";

/** What the handlers have done, in order. Replays add nothing. */
export const ledger = perFile<string[]>([]);
export const countOf = (name: string): number => ledger.filter((each) => each === name).length;

const gates = perFile(new Map<string, PromiseWithResolvers<void>>());

/** A handler that awaits a gate runs until the test opens it. */
export function gate(name: string): PromiseWithResolvers<void> {
  const known = gates.get(name) ?? Promise.withResolvers<void>();
  gates.set(name, known);
  return known;
}

/** What a handler does, as its input says. */
export interface Plan {
  readonly note?: string;
  readonly gate?: string;
  readonly sleeps?: boolean;
  readonly permit?: string;
  /** Calls this handler, such as `Plain/follow`, with the plan `next`. */
  readonly call?: string;
  /** Sends to this handler, and then attaches to the invocation. */
  readonly attach?: string;
  readonly key?: string;
  readonly scope?: string;
  readonly next?: Plan;
  /** The limit of the services that read it from their input. */
  readonly limit?: string;
}

const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
/** Unless Stet asks them, these handlers keep their slots for longer than any test. */
const options = { inactivityTimeout: { hours: 1 } };

function acquire(context: restate.Context, limit: string) {
  const parameter = { limit };
  return context.genericCall({ service: "stet.limits", method: "acquire", parameter, ...json });
}

async function follow(context: restate.Context, plan: Plan): Promise<void> {
  const { note, gate: gateName, call, attach, key, scope, next = {} } = plan;
  if (note !== undefined) await context.run("note", () => void ledger.push(note));
  if (gateName !== undefined) await context.run("work", () => gate(gateName).promise);
  if (plan.sleeps === true) await context.sleep({ hours: 1 });
  if (plan.permit !== undefined) await acquire(context, plan.permit);
  const [service = "", method = ""] = (call ?? attach)?.split("/") ?? [];
  const request = {
    service,
    method,
    parameter: next,
    ...json,
    ...(key && { key }),
    ...(scope && { scope }),
  };
  if (call !== undefined) await context.genericCall(request);
  if (attach !== undefined) await context.attach(await context.genericSend(request).invocationId);
}

const LIMITED = { "stet.limit": "slots/{$.limit}" };
const follower = (name: string, metadata = {}) =>
  restate.service({ name, metadata, options, handlers: { follow } });

/** The function that the manual tells users to copy. */
const manual = readFileSync(new URL("../../../docs/built-in-services.md", import.meta.url), "utf8");
const printed = /^function withResponse.*?^}/ms.exec(manual)?.[0];
const withResponse = new Function(`return ${printed}`)() as (error: object) => Error;

export interface Question {
  readonly limit: string;
  /** The error of the provider's client, beside its message. */
  readonly error: object;
  readonly attempts: number;
}

function askModel(context: restate.Context, { limit, error, attempts }: Question) {
  const ask = () => {
    ledger.push(`request to ${limit}`);
    throw withResponse({ message: "Rate limit reached", ...error });
  };
  return context.run("ask", ask, { maxRetryAttempts: attempts });
}

const model = restate.service({
  name: "Model",
  handlers: {
    ask: restate.handlers.handler({ metadata: { "stet.limit": "model/{$.limit}" } }, askModel),
    askWithPermit: async (context: restate.Context, question: Question) => {
      await acquire(context, `model/${question.limit}`);
      await askModel(context, question);
    },
  },
});

export const awakeables = perFile<string[]>([]);
const approval = restate.service({
  name: "Approval",
  metadata: { "stet.rate": "1/1d" },
  options,
  handlers: {
    wait: async (context: restate.Context) => {
      const { id, promise } = context.awakeable<string>();
      await context.run("note", () => void awakeables.push(id));
      return promise;
    },
  },
});

export const SERVICES = [
  follower("Plain"),
  follower("Limited", LIMITED),
  follower("Single", { "stet.singleton": "join" }),
  follower("Debounced", { ...LIMITED, "stet.debounce": "quiet=10ms" }),
  restate.object({ name: "Keyed", options, handlers: { follow } }),
  model,
  approval,
];

/** Their deployment offers only protocol 6, in which handlers do not say what they await. */
export const OLD_SERVICES = [follower("Old", LIMITED)];

export const pricedServices = (cost: string) => [follower("Priced", { "stet.cost": cost })];

const retryPolicy = { initialInterval: 500, maxInterval: 500, maxAttempts: 1_000 };
const outsideSteps = (name: string, more: object) => {
  const work = async () => {
    ledger.push(name);
    await gate(name).promise;
  };
  return restate.service({ name, ...more, handlers: { work } });
};

/** They work outside a step, so the SDK sends nothing until they end. */
export const SLOW_SERVICES = [outsideSteps("Slow", { metadata: { "stet.rate": "10/100ms" } })];
export const PROXIED_SERVICES = ["Down", "Flaky"].map((name) =>
  outsideSteps(name, { options: { retryPolicy } }),
);
