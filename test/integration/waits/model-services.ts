/** The two examples of `docs/flow-control.md`, with a model that a test can hold up or break. */
import * as restate from "@restatedev/restate-sdk";
import { expect } from "vitest";
import { eventually } from "#fixtures/eventually";

export interface Question {
  readonly prompt: string;
  readonly maxTokens: number;
  /** Only for handlers that take a permit. */
  readonly tenant: string;
  readonly maxWait?: string;
}

interface Answer {
  readonly text: string;
  readonly usage: { readonly total: number };
}

/** A provider that writes down its requests. Each answer uses all tokens that were allowed. */
export class Model {
  /** The prompt of each request, in order of arrival. */
  readonly requests: string[] = [];
  /** Requests with these prompts fail. */
  readonly failing = new Set<string>();
  concurrencyMax = 0;
  readonly #held = new Map<string, PromiseWithResolvers<void>>();
  #concurrency = 0;

  /** Answers requests with this prompt only after `letGo`. */
  hold(prompt: string): void {
    this.#held.set(prompt, Promise.withResolvers());
  }

  letGo(prompt: string): void {
    this.#held.get(prompt)?.resolve();
  }

  countOf(prompt: string): number {
    return this.requests.filter((each) => each === prompt).length;
  }

  async whenAsked(prompt: string, count = 1): Promise<void> {
    await eventually(() => expect(this.countOf(prompt), prompt).toBeGreaterThanOrEqual(count));
  }

  async ask({ prompt, maxTokens }: Pick<Question, "prompt" | "maxTokens">): Promise<Answer> {
    this.requests.push(prompt);
    if (this.failing.has(prompt)) throw new Error("The model answers 500");
    this.concurrencyMax = Math.max(this.concurrencyMax, ++this.#concurrency);
    await this.#held.get(prompt)?.promise;
    this.#concurrency--;
    return { text: `about ${prompt}`, usage: { total: maxTokens } };
  }
}

const json = restate.serde.json as restate.Serde<unknown>;
const limits = { service: "stet.limits", inputSerde: json, outputSerde: json };

/**
 * The service `name`, whose calls count against `limit/TENANT`: `ask` by its metadata, and `step`
 * by a permit. `buy` has no limit but its scope. After a terminal error, a handler cleans up in a
 * step that asks the model "cleanup after CODE", and then fails with that error.
 */
export function modelService(name: string, limit: string, model: Model) {
  const metadata = {
    "stet.limit": `${limit}/{scope}`,
    "stet.cost": "tokens={$.maxTokens}",
    "stet.used": "tokens={$.usage.total}",
  };
  const ask = (context: restate.Context, question: Question) =>
    context.run("ask the model", () => model.ask(question));
  const step = async (context: restate.Context, question: Question) => {
    const { tenant, maxTokens, maxWait } = question;
    const wanted = { limit: `${limit}/${tenant}`, cost: { tokens: maxTokens }, max_wait: maxWait };
    const permit = await context.genericCall({ ...limits, method: "acquire", parameter: wanted });
    const answer = await ask(context, question);
    const used = { tokens: answer.usage.total };
    context.genericSend({ ...limits, method: "release", parameter: { permit, used } });
    return answer;
  };
  const withCleanup =
    (handler: (context: restate.Context, question: Question) => Promise<Answer>) =>
    async (context: restate.Context, question: Question): Promise<Answer> => {
      try {
        return await handler(context, question);
      } catch (error) {
        if (!(error instanceof restate.TerminalError)) throw error;
        const prompt = `cleanup after ${error.code}`;
        await context.run("clean up", () => model.ask({ prompt, maxTokens: 0 }));
        throw error;
      }
    };
  return restate.service({
    name,
    metadata: { "stet.scope": "confined" },
    handlers: {
      ask: restate.handlers.handler({ metadata }, withCleanup(ask)),
      step: withCleanup(step),
      buy: async (_context: restate.Context, _question: Question) => "bought",
    },
  });
}
