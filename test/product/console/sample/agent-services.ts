/** An agent for several tenants. `Chat` uses the library, and `Research` generic calls. */
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import * as stet from "#libraries/handlers/index";

/** The link that approves, by the title of its approval. */
export const mailbox = new Map<string, string>();

const model = stet.limit("llm", { each: { budget: { tokens: 20_000, per: "month" } } });
const costing = (tokens: number) => ({
  limit: model,
  cost: { tokens: 500 },
  used: () => ({ tokens }),
});

function say(context: stet.ObjectContext, name: string, text: string, tokens: number) {
  const write = async ({ append }: stet.Draft<string>) => {
    for (const word of text.split(/(?= )/)) {
      append(word);
      await sleep(40);
    }
    return text;
  };
  return context.stream(`chat/${context.key}`).run(name, write, costing(tokens));
}

function ask(context: stet.ObjectContext, title: string, seconds: number) {
  return context.approval({
    title,
    choices: ["Approve", "Decline"],
    timeout: { seconds },
    send: ({ links }) => mailbox.set(title, links.Approve),
  });
}

const chat = stet.object({
  name: "Chat",
  handlers: {
    answer: async (context: stet.ObjectContext, text: string) => {
      context.set("title", text);
      await say(context, "ask the model", `Let me look at order ${context.key}.`, 312);
      await context.step("check the policy", () => "refundable", costing(84));
      const choice = await ask(context, `Refund order ${context.key}?`, 86_400);
      await ask(context, "Add a voucher?", 1);
      return say(context, "write the reply", `${choice}d: 80 €.`, 1_290);
    },
    greet: async (context: stet.ObjectContext) => {
      context.set("title", "Hello");
      return say(context, "ask the model", "Hello there.", 40);
    },
  },
});

const json = restate.serde.json as restate.Serde<unknown>;
const limits = { service: "stet.limits", inputSerde: json, outputSerde: json };

async function limited<T>(context: restate.Context, tokens: number, action: () => Promise<T>) {
  const parameter = { limit: `llm/${context.request().scope}`, cost: { tokens: 500 } };
  const permit = await context.genericCall({ ...limits, method: "acquire", parameter });
  const result = await action();
  context.genericSend({ ...limits, method: "release", parameter: { permit, used: { tokens } } });
  return result;
}

const research = restate.service({
  name: "Research",
  handlers: {
    // Both steps run under one permit, so the permit belongs to neither.
    compare: (context: restate.Context) =>
      limited(context, 2_400, () =>
        restate.RestatePromise.all([
          context.run("read the contract", () => sleep(120, "12 pages")),
          context.run("read the offer", () => sleep(200, "3 pages")),
        ]),
      ),
    summarize: (context: restate.Context) =>
      limited(context, 700, () => context.run("summarize", () => "It is cheaper.")),
  },
});

export const AGENT_SERVICES = [chat, research];
