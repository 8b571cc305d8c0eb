// Asks a model with the API of OpenAI. Without OPENAI_API_KEY, a mock answers.
import OpenAI from "openai";
import { mockFetch } from "./mock-model.ts";

export interface Message {
  role: "user" | "assistant" | "system";
  content: string;
}

export interface Reply {
  /** The orders that the model wants to refund. */
  refunds: number[];
  tokens: number | undefined;
}

const ANSWER_TOKENS_MAX = 500;
const INSTRUCTIONS =
  "You help the support staff of a shop. Answer briefly, in plain text. " +
  "When you use the tool refund, say that a person has to approve it.";
const REFUND = {
  name: "refund",
  description: "Asks a person to approve the refund of an order",
  parameters: {
    type: "object",
    properties: { order: { type: "integer" } },
    required: ["order"],
  },
};

// Stet retries the step, and counts each request against the limit, so the client must not retry.
const mock = process.env.OPENAI_API_KEY ? {} : { apiKey: "mock", fetch: mockFetch };
const client = new OpenAI({ maxRetries: 0, ...mock });

/** Returns what a request reserves of the budget, until the model reports what it has used. */
export function estimateTokens(history: Message[]): number {
  return Math.ceil(JSON.stringify([INSTRUCTIONS, REFUND, history]).length / 3) + ANSWER_TOKENS_MAX;
}

export async function askModel(
  history: Message[],
  onText: (text: string) => void,
  signal: AbortSignal,
): Promise<Reply> {
  const stream = client.chat.completions.stream(
    {
      model: process.env.OPENAI_MODEL ?? "gpt-4.1-mini",
      messages: [{ role: "system", content: INSTRUCTIONS }, ...history],
      tools: [{ type: "function", function: REFUND }],
      max_completion_tokens: ANSWER_TOKENS_MAX,
      stream_options: { include_usage: true },
    },
    { signal },
  );
  for await (const { choices } of stream) {
    if (choices[0]?.delta.content) onText(choices[0].delta.content);
  }
  const { choices, usage } = await stream.finalChatCompletion();
  const calls = choices[0]?.message.tool_calls ?? [];
  const orders: unknown[] = calls.map(
    (call) => call.type === "function" && JSON.parse(call.function.arguments).order,
  );
  return { refunds: orders.filter((it) => typeof it === "number"), tokens: usage?.total_tokens };
}
