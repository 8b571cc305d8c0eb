// The agent of agent.js in a service of stet-library, where the model's tools may run in parallel.
import { openai } from "@ai-sdk/openai";
import { durableCalls } from "@restatedev/vercel-ai-middleware";
import { generateText, stepCountIs, wrapLanguageModel } from "ai";
import * as stet from "stet-library";
import { post, shopTools } from "./shop.js";

async function answer(context, question) {
  const tools = shopTools(context);
  // Steps of the library can run beside those of the SDK, which the tool `refund` takes.
  tools.find_order.execute = ({ order }) => context.step("find", () => post("find", { order }));
  const { text } = await generateText({
    model: wrapLanguageModel({ model: openai("gpt-5-mini"), middleware: durableCalls(context) }),
    tools,
    prompt: question,
    stopWhen: stepCountIs(10),
  });
  return text;
}

export const support = stet.service({ name: "Support", scope: "none", handlers: { answer } });
