// Serves the chat, and a handler for each client of a provider.
import Anthropic from "@anthropic-ai/sdk";
import * as restate from "@restatedev/restate-sdk";
import type { UIMessageChunk } from "ai";
import OpenAI from "openai";
import * as stet from "stet-library";
import { askModel, chat, limit } from "./chat.ts";

const client = { baseURL: `${process.env.MODEL_URL}`, apiKey: "mock", maxRetries: 0 };
const request = { model: "mock", messages: [{ role: "user" as const, content: "Hello" }] };
/** The mock refuses more often, so a step succeeds only if Stet takes a 429 for a back-off. */
const options = { limit, maxRetryAttempts: 2 };

const providers = stet.service({
  name: "Providers",
  scope: "none",
  handlers: {
    ai: async (context) => {
      const parts = [{ type: "text" as const, text: "Hello" }];
      const stream = context.stream<UIMessageChunk>("busy");
      await stream.run("ask", (it) => askModel([{ id: "1", role: "user", parts }], it), options);
    },
    openai: async (context) => {
      await context.step("ask", () => new OpenAI(client).chat.completions.create(request), options);
    },
    anthropic: async (context) => {
      const { messages } = new Anthropic(client);
      await context.step("ask", () => messages.create({ ...request, max_tokens: 9 }), options);
    },
  },
});

await restate.serve({ services: [chat, providers] });
